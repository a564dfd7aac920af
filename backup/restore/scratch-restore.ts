/** Restores into a scratch directory, for work that only reads the result. */
import { mkdir, mkdtemp, rm } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { PhxError, reasonOf } from '../../base/errors.ts';
import type { MysqlInstall } from '../../base/mysql-install.ts';
import type { OfflineServer } from '../../mysqld/host/offline/offline-server.ts';
import type { Replayed } from '../archive/replay.ts';
import type { TableName } from '../archive/table-names.ts';
import type { Watched } from '../progress.ts';
import { startScratchServer } from '../scratch-server.ts';
import { type RestorePlan, restoredSettings } from './plan.ts';
import { type RebuildOptions, rebuildData } from './rebuild.ts';
import { type RebuiltTables, rebuildTables } from './rebuild-tables.ts';

/** `work` gets a private server with the restored data, which is removed afterwards. */
export async function withScratchRestore<T>(
  plan: RestorePlan,
  install: MysqlInstall,
  scratchDir: string,
  watched: RebuildOptions,
  work: (server: OfflineServer, replayed: Replayed) => Promise<T>,
): Promise<T> {
  const rebuild = (datadir: string): Promise<Replayed> => rebuildData(plan, install, datadir, watched);
  return await withScratchServer(plan, install, scratchDir, rebuild, work);
}

/** The same for work that reads only `tables`. Other tables may be missing or out of date. */
export async function withScratchTables<T>(
  plan: RestorePlan,
  tables: readonly TableName[],
  install: MysqlInstall,
  scratchDir: string,
  watched: Watched,
  work: (server: OfflineServer, rebuilt: RebuiltTables) => Promise<T>,
): Promise<T> {
  const rebuild = (datadir: string): Promise<RebuiltTables> => rebuildTables(plan, tables, install, datadir, watched);
  return await withScratchServer(plan, install, scratchDir, rebuild, work);
}

async function withScratchServer<Rebuilt, T>(
  plan: RestorePlan,
  install: MysqlInstall,
  scratchDir: string,
  rebuild: (datadir: string) => Promise<Rebuilt>,
  work: (server: OfflineServer, rebuilt: Rebuilt) => Promise<T>,
): Promise<T> {
  const scratch = await mkdir(scratchDir, { recursive: true })
    .then(() => mkdtemp(resolve(scratchDir, 'phxsql-verify-')))
    .catch((cause: unknown) => {
      throw new PhxError('STORE_IO', `Cannot use the scratch directory ${scratchDir}: ${reasonOf(cause)}`, { cause });
    });
  try {
    const datadir = join(scratch, 'data');
    const rebuilt = await rebuild(datadir);
    const server = await startScratchServer({ ...restoredSettings(plan), install, datadir }, 'unlogged', true);
    return await work(server, rebuilt).finally(() => server.kill());
  } finally {
    await rm(scratch, { recursive: true, force: true });
  }
}
