/**
 * A MySQL server that can be run. config/install/mysql-provision.ts finds it, and the agent runs it. An unpacked server
 * runs through its own dynamic loader, so each program is an argv prefix rather than a path.
 */
export type MysqlInstall = Readonly<{
  source: 'env' | 'path' | 'cache';
  /** `8.0.36`, `9.7.4`: numbers only, without the vendor's suffix. */
  version: string;
  /** argv prefix of mysqld. */
  command: readonly string[];
  /** Options that tell a relocated mysqld where its own files are. They follow --defaults-file, which must be first. */
  baseArgs: readonly string[];
  /** argv prefix of the `mysql` command line client, if one came along. */
  client: readonly string[] | null;
  mysqlbinlog: readonly string[] | null;
  pluginDir: string;
  /** The folder of its error messages. Earlier releases did not record it. */
  messagesDir?: string | undefined;
  /** The folder of an unpacked server, or null for one that is installed in the system. */
  root: string | null;
}>;

/**
 * The numbers of a version such as `8.0.36`, to be compared with `atLeast`. After 9.7, MySQL numbers its releases by
 * year and month (26.7.0, 26.10.0). Those compare in the same way, and each month is a release series of its own.
 */
export type MysqlVersion = readonly [major: number, minor: number, patch: number];

/**
 * The oldest supported version. It is the first with the source/replica names for semi-sync and replication options.
 */
export const MYSQL_VERSION_MIN: MysqlVersion = [8, 0, 26];

export function parseMysqlVersion(text: string): MysqlVersion | null {
  const match = /^(\d{1,3})\.(\d{1,3})\.(\d{1,3})/.exec(text);
  return match === null ? null : [Number(match[1]), Number(match[2]), Number(match[3])];
}

export function atLeast(version: MysqlVersion, wanted: MysqlVersion): boolean {
  for (let i = 0; i < 3; i += 1) {
    const difference = (version[i] as number) - (wanted[i] as number);
    if (difference !== 0) return difference > 0;
  }
  return true;
}

/** Compares two versions such as `8.4.2`. It returns false if either cannot be read. */
export function isOlder(version: string, than: string): boolean {
  const [ours, theirs] = [parseMysqlVersion(version), parseMysqlVersion(than)];
  return ours !== null && theirs !== null && !atLeast(ours, theirs);
}

/** The release series that the test suite has been run with, oldest first. */
export const TESTED_MYSQL_SERIES: readonly string[] = ['8.0', '8.4', '9.7'];

/** The newest release of each tested series that is known to this release of PhxSQL. */
const NEWEST_KNOWN: readonly MysqlVersion[] = [
  [8, 0, 46],
  [8, 4, 13],
  [9, 7, 4],
];
/** A series needs about a year for this many patch releases. */
const PATCHES_FAR_BEHIND = 5;

/** A warning for a MySQL version that is far behind its series, or null for any other. */
export function farBehindWarning(version: string): string | null {
  const [major, minor, patch = 0] = parseMysqlVersion(version) ?? [];
  const newest = NEWEST_KNOWN.find((known) => known[0] === major && known[1] === minor);
  if (newest === undefined || newest[2] - patch < PATCHES_FAR_BEHIND) return null;
  return `MySQL ${version} is far behind its series, and lacks the security fixes of the releases up to ${newest.join('.')}.`;
}

/** A warning for a MySQL version of a series that we have not tested, or null for a tested one. */
export function untestedSeriesWarning(version: string): string | null {
  const series = parseMysqlVersion(version)?.slice(0, 2).join('.');
  if (series === undefined || TESTED_MYSQL_SERIES.includes(series)) return null;
  return `PhxSQL has not been tested with MySQL ${series} (found ${version}). The tested series are ${TESTED_MYSQL_SERIES.join(', ')}.`;
}
