// Installs other MySQL versions for tests.

import { execFile, spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { MysqlInstall } from '../../base/mysql-install.ts';
import { defaultCacheDir } from '../../config/install/cache-dir.ts';
import { probeFolder } from '../../config/install/mysqld-probe.ts';

const INSTALL_MS_MAX = 300_000;

/** Returns why no other MySQL version can be installed here, or '' if one can. */
export const noOtherMysql = (): string =>
  spawnSync('micromamba', ['--version']).status === 0
    ? ''
    : 'other MySQL versions come by micromamba, which is missing';

/** Installs conda-forge's build of a MySQL `version`, such as `8.4.2`, into the cache, unless it is there. */
export async function otherMysql(version: string): Promise<MysqlInstall & { root: string }> {
  const root = join(defaultCacheDir(process.env), `conda-mysql-${version}`);
  // micromamba deletes the folder before it downloads, even while other tests use it or the network is down.
  const installed = await probeFolder(root, 'env').catch(() => null);
  if (installed !== null) return { ...installed, root };
  const packages = ['mysql-server', 'mysql-client'].map((name) => `${name}=${version}`);
  const channel = ['--override-channels', '--channel', 'conda-forge'];
  await promisify(execFile)('micromamba', ['create', '--yes', '--quiet', '--prefix', root, ...channel, ...packages], {
    timeout: INSTALL_MS_MAX,
  });
  return { ...(await probeFolder(root, 'env')), root };
}
