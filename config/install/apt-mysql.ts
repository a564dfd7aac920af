import { readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { PhxError } from '../../base/errors.ts';
import type { MysqlInstall } from '../../base/mysql-install.ts';
import { type UnpackOptions, unpackFromApt } from './apt-unpack.ts';
import { debianArch, probeFolder } from './mysqld-probe.ts';

// This file provides a MySQL server from Debian's packages, unpacked in the user's cache.

const PACKAGES = ['mysql-server-core', 'mysql-client-core'];
/** The space needed for 66 MB of packages, 60 MB of package lists and 410 MB of unpacked files. */
const PROVISION_BYTES_MIN = 900 * 1024 * 1024;

/** Only these tools are kept. The other programs, Perl, the manuals and the locales are removed. */
const TOOLS_KEPT: ReadonlySet<string> = new Set([
  ...[
    'mysql',
    'mysqladmin',
    'mysqlbinlog',
    'mysqlcheck',
    'mysqldump',
    'mysqlimport',
    'mysqlslap',
    'mysql_tzinfo_to_sql',
    'ibd2sdi',
    'innochecksum',
  ],
]);
const FOLDERS_DROPPED = ['doc', 'man', 'perl', 'perl5', 'locale', 'lintian', 'bug', 'info'].map((name) =>
  join('usr', 'share', name),
);

/** Provides Debian's MySQL in cacheDir/mysql-<version>-<arch>. apt-unpack.ts describes the cache and the errors. */
export async function provisionFromApt(options: UnpackOptions): Promise<MysqlInstall> {
  const { cacheDir, progress } = options;
  const arch = debianArch(options.arch).debian;
  return unpackFromApt(
    {
      what: 'MySQL 8.0.26 or newer',
      packages: PACKAGES,
      bytesMin: PROVISION_BYTES_MIN,
      find: () => findCached(cacheDir, arch, progress),
      complete: async (unpacked) => {
        await prune(unpacked);
        const { version } = await probeFolder(unpacked, 'cache').catch((cause: unknown) => {
          // The probe's hints are for a server that the user has installed, and do not help with a download.
          throw cause instanceof PhxError ? new PhxError(cause.code, cause.message, { cause }) : cause;
        });
        return `mysql-${version}-${arch}`;
      },
    },
    options,
  );
}

/** Returns the newest usable server in the cache. A damaged one is skipped, and a later download replaces it. */
export async function findCached(
  cacheDir: string,
  arch: string,
  progress: (line: string) => void,
): Promise<MysqlInstall | null> {
  const names = await readdir(cacheDir).catch(() => []);
  const trees = names.filter((name) => name.startsWith('mysql-') && name.endsWith(`-${arch}`));
  trees.sort((a, b) => b.localeCompare(a, 'en', { numeric: true }));
  for (const tree of trees) {
    try {
      return await probeFolder(join(cacheDir, tree), 'cache');
    } catch (error) {
      if (!(error instanceof PhxError) || error.code !== 'MYSQL_UNSUITABLE') throw error;
      progress(`skipping a cached MySQL: ${error.message}`);
    }
  }
  return null;
}

async function prune(root: string): Promise<void> {
  const bin = join(root, 'usr', 'bin');
  for (const name of await readdir(bin).catch(() => [])) {
    if (!TOOLS_KEPT.has(name)) await rm(join(bin, name), { recursive: true, force: true });
  }
  for (const folder of FOLDERS_DROPPED) await rm(join(root, folder), { recursive: true, force: true });
}
