import { reasonOf } from '../base/errors.ts';
import { farBehindWarning, isOlder, untestedSeriesWarning } from '../base/mysql-install.ts';
import { probeBinary } from '../config/install/mysqld-probe.ts';

/**
 *   node deploy/image-mysql.ts MYSQLD SERIES TARBALL
 *
 * A step of deploy/Dockerfile. It says which MySQL the image gets, and ends the build if that one is unsuitable.
 */

/**
 * The versions that Debian and conda-forge had at this release of PhxSQL, and that volumes may therefore have seen.
 * Debian keeps only one version, so a later build may find an older one at conda-forge.
 */
const BUILT_BEFORE: readonly string[] = ['8.0.33', '8.4.2', '9.7.4'];
const REMEDY = "Name a newer archive of Oracle's in PHXSQL_MYSQL_TARBALL (docs/DOCKER.md).";

/** Returns the lines for the build's log. `tarball` is '' if the user has named none. @throws Error */
export function judgeImageMysql(version: string, series: string, tarball: string): readonly string[] {
  const isOfSeries = (each: string): boolean => each.startsWith(`${series}.`);
  if (!isOfSeries(version)) {
    throw new Error(
      `The build has found MySQL ${version}, but PHXSQL_MYSQL_SERIES is ${series}. Read docs/UPGRADE.md before you change the series of existing data.`,
    );
  }
  const before = BUILT_BEFORE.find(isOfSeries);
  if (tarball === '' && before !== undefined && isOlder(version, before)) {
    throw new Error(`The build has found only MySQL ${version}, but earlier images have ${before}. ${REMEDY}`);
  }
  const [untested, behind] = [untestedSeriesWarning(version), farBehindWarning(version)];
  return [
    `The image gets MySQL ${version}${tarball === '' ? '' : ` from ${tarball}`}.`,
    ...(untested === null ? [] : [`warning: ${untested}`]),
    ...(behind === null ? [] : [`warning: ${behind} ${REMEDY}`]),
  ];
}

if (import.meta.main) {
  const [mysqld = '', series = '', tarball = ''] = process.argv.slice(2);
  try {
    const { version } = await probeBinary(mysqld, 'path');
    console.log(judgeImageMysql(version, series, tarball).join('\n'));
  } catch (error) {
    process.stderr.write(`image: ${reasonOf(error)}\n`);
    process.exit(1);
  }
}
