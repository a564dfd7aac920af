import { stat } from 'node:fs/promises';
import { delimiter, join } from 'node:path';
import { PhxError, reasonOf } from '../../base/errors.ts';
import { type MysqlInstall, untestedSeriesWarning } from '../../base/mysql-install.ts';
import { provisionFromApt } from './apt-mysql.ts';
import { defaultCacheDir } from './cache-dir.ts';
import { isExecutable, probeBinary, probeFolder } from './mysqld-probe.ts';

// This file finds a suitable MySQL server on this machine, or downloads one.

export type FindMysqldOptions = Readonly<{
  /** Where downloads are kept. The default is PHXSQL_CACHE, XDG_CACHE_HOME/phxsql or ~/.cache/phxsql. */
  cacheDir?: string;
  env: NodeJS.ProcessEnv;
  /** Shows a line to the person who is waiting. */
  progress(line: string): void;
  signal?: AbortSignal;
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
  const untested = untestedSeriesWarning(install.version);
  if (untested !== null) options.progress(`warning: ${untested} Set PHXSQL_MYSQLD to use another mysqld.`);
  return install;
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
      skipped.push(error.message);
      options.progress(`skipping a mysqld: cannot ${error.message}`);
    }
  }
  const cacheDir = options.cacheDir ?? defaultCacheDir(options.env);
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

async function probeNamed(named: string): Promise<MysqlInstall> {
  const found = await stat(named).catch((cause: unknown) => {
    throw new PhxError('MYSQL_UNSUITABLE', `use PHXSQL_MYSQLD=${named}: ${reasonOf(cause)}`, {
      cause,
      hint: 'Set PHXSQL_MYSQLD to a mysqld binary or to an unpacked MySQL folder, or unset it.',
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
