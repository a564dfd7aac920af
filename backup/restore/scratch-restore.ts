/** Restores into a scratch directory, for work that only reads the result. */
import { mkdir, mkdtemp, rm } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { PhxError, reasonOf } from '../../base/errors.ts';
import type { MysqlInstall } from '../../base/mysql-install.ts';
import type { OfflineServer } from '../../mysqld/host/offline-server.ts';
import type { Replayed } from '../archive/replay.ts';
import type { Watched } from '../progress.ts';
import { startScratchServer } from '../scratch-server.ts';
import type { RestorePlan } from './plan.ts';
import { rebuildData } from './rebuild.ts';

/** `work` gets a private server with the restored data, which is removed afterwards. */
export async function withScratchRestore<T>(
  plan: RestorePlan,
  install: MysqlInstall,
  scratchDir: string,
  watched: Watched,
  work: (server: OfflineServer, replayed: Replayed) => Promise<T>,
): Promise<T> {
  const scratch = await mkdir(scratchDir, { recursive: true })
    .then(() => mkdtemp(resolve(scratchDir, 'phxsql-verify-')))
    .catch((cause: unknown) => {
      throw new PhxError('STORE_IO', `Cannot use the scratch directory ${scratchDir}: ${reasonOf(cause)}`, { cause });
    });
  try {
    const datadir = join(scratch, 'data');
    const replayed = await rebuildData(plan, install, datadir, watched);
    const server = await startScratchServer(
      { install, datadir, settings: plan.backup.manifest.settings },
      'unlogged',
      true,
    );
    return await work(server, replayed).finally(() => server.kill());
  } finally {
    await rm(scratch, { recursive: true, force: true });
  }
}
