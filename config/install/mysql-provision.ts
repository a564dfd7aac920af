import { readFile, stat } from 'node:fs/promises';
import { delimiter, join } from 'node:path';
import { PhxError, reasonOf } from '../../base/errors.ts';
import { type MysqlInstall, untestedSeriesWarning } from '../../base/mysql-install.ts';
import { shellWord } from '../../base/text/wording.ts';
import { seriesOf } from '../../mysql/series.ts';
import { seriesOfFile } from '../../mysqld/host/files/file-header.ts';
import { findCached, provisionFromApt } from './apt-mysql.ts';
import { defaultCacheDir } from './cache-dir.ts';
import { debianArch, isExecutable, probeBinary, probeFolder } from './mysqld-probe.ts';

// This file finds a suitable MySQL server on this machine, or downloads one.

export type FindMysqldOptions = Readonly<{
  /** Where downloads are kept. The default is PHXSQL_CACHE, XDG_CACHE_HOME/phxsql or ~/.cache/phxsql. */
  cacheDir?: string;
  env: NodeJS.ProcessEnv;
  /** Shows a line to the person who is waiting. */
  progress(line: string): void;
  signal?: AbortSignal;
  /** The server that was last started on the existing data. It may have been too old to open that. */
  previous?: MysqlInstall | null;
  /** The data directories that the server will open. */
  datadirs?: readonly string[];
  /** With false, only a server that is on this machine already is found. */
  download?: boolean;
}>;

/** Folders where servers are installed although they are not in an ordinary user's PATH. */
const SERVER_FOLDERS = ['/usr/sbin', '/usr/local/sbin', '/usr/local/mysql/bin', '/usr/libexec'];

const INSTALL_HINT =
  'Install MySQL 8.0.26 or newer: `apt install mysql-server-core-8.0` on Ubuntu, `dnf install mysql-server` on Fedora ' +
  'and RHEL, or the generic Linux tarball elsewhere. Then set PHXSQL_MYSQLD to its mysqld or to the unpacked folder.';

/**
 * Finds the MySQL server to run, in this order:
 *
 *   1. The one that PHXSQL_MYSQLD names. If it is unsuitable, that is an error.
 *   2. The first suitable mysqld in the PATH or in the usual server folders. Others are skipped, with the reason.
 *   3. Debian's packages, downloaded once and unpacked into the user's cache. Nothing in the system changes.
 *
 * Throws MYSQL_UNSUITABLE, DISK_TOO_SMALL, UNAVAILABLE (the download failed and can be repeated) or CANCELLED.
 */
export async function findMysqld(options: FindMysqldOptions): Promise<MysqlInstall> {
  const install = await searchMysqld(options);
  requireChosenUpgrade(options, install);
  const untested = untestedSeriesWarning(install.version);
  if (untested !== null) options.progress(`warning: ${untested} Set PHXSQL_MYSQLD to use another mysqld.`);
  return install;
}

/** A newer series upgrades the data for good, so it must not take the place of another server unasked. */
function requireChosenUpgrade({ previous = null, datadirs = [] }: FindMysqldOptions, found: MysqlInstall): void {
  if (previous === null || found.source !== 'cache' || previous.source === 'cache') return;
  const series = seriesOf(found.version);
  const ofData = datadirs.flatMap((datadir) => seriesOfFile(join(datadir, 'mysql.ibd')) ?? []);
  if (seriesOf(previous.version) === series || (ofData.length > 0 && ofData.every((each) => each === series))) return;
  const before = `${previous.command.at(-1)}, which is MySQL ${previous.version}`;
  throw new PhxError(
    'MYSQL_UNSUITABLE',
    `The last start used ${before}, but only Debian's ${found.version} was found now.`,
    {
      hint: `Install that server again, or name it with PHXSQL_MYSQLD. An upgrade cannot be undone, and cannot skip a long-term series (docs/UPGRADE.md). To upgrade to the one that was found, set PHXSQL_MYSQLD=${shellWord(found.root ?? '')}.`,
    },
  );
}

/** Returns the server that a node or a cluster has recorded in `file`, or null if it has none. */
export async function recordedMysqld(file: string): Promise<MysqlInstall | null> {
  return await readFile(file, 'utf8')
    .then(JSON.parse)
    .catch(() => null);
}

async function searchMysqld(options: FindMysqldOptions): Promise<MysqlInstall> {
  const named = options.env['PHXSQL_MYSQLD'];
  if (named !== undefined && named !== '') return probeNamed(named);
  const skipped: string[] = [];
  for (const path of await candidates(options.env['PATH'] ?? '')) {
    try {
      return await probeBinary(path, 'path');
    } catch (error) {
      if (!(error instanceof PhxError) || error.code !== 'MYSQL_UNSUITABLE') throw error;
      if (options.previous?.command.at(-1) === path) throw error;
      skipped.push(error.message);
      options.progress(`warning: skipping a mysqld: ${error.message}`);
    }
  }
  const cacheDir = options.cacheDir ?? defaultCacheDir(options.env);
  const { previous } = options;
  if (
    previous?.source === 'cache' &&
    previous.root !== null &&
    (await stat(previous.root).then(Boolean, () => false))
  ) {
    const newest = await findCached(cacheDir, debianArch().debian, options.progress);
    return newest !== null && seriesOf(newest.version) === seriesOf(previous.version)
      ? newest
      : probeFolder(previous.root, 'cache');
  }
  if (options.download === false) {
    const cached = await findCached(cacheDir, debianArch().debian, options.progress);
    if (cached === null) throw new PhxError('MYSQL_UNSUITABLE', 'this machine has no mysqld');
    return cached;
  }
  try {
    return await provisionFromApt({ ...options, cacheDir });
  } catch (error) {
    if (!(error instanceof PhxError) || error.code !== 'MYSQL_UNSUITABLE') throw error;
    const tried = skipped.length === 0 ? 'no mysqld in PATH' : skipped.join('; ');
    throw new PhxError('MYSQL_UNSUITABLE', `find MySQL: ${tried}; ${error.message}`, {
      cause: error,
      hint: error.hint ?? INSTALL_HINT,
    });
  }
}

/** `given` says how the path was given, for messages. */
export async function probeNamed(named: string, given = 'PHXSQL_MYSQLD='): Promise<MysqlInstall> {
  const found = await stat(named).catch((cause: unknown) => {
    throw new PhxError('MYSQL_UNSUITABLE', `Cannot use ${given}${named}: ${reasonOf(cause)}`, {
      cause,
      hint: 'Name a mysqld binary, or an unpacked MySQL folder.',
    });
  });
  return found.isDirectory() ? probeFolder(named, 'env') : probeBinary(named, 'env');
}

async function candidates(path: string): Promise<readonly string[]> {
  const folders = [...path.split(delimiter).filter((folder) => folder.startsWith('/')), ...SERVER_FOLDERS];
  const found: string[] = [];
  for (const folder of new Set(folders)) {
    const mysqld = join(folder, 'mysqld');
    if (await isExecutable(mysqld)) found.push(mysqld);
  }
  return found;
}
