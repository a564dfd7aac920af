// Deletes the files that a node can do without when its disk is full.

import { glob, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { MYSQLD_START_BYTES, RESERVE_BYTES_MAX, STORE_START_BYTES } from '../../base/disk-budget.ts';
import { PhxError } from '../../base/errors.ts';
import { hasFreeDisk, isOnSameDisk } from '../../base/system/disk-space.ts';
import { exists } from '../../base/system/durable-file.ts';
import { FileLock } from '../../base/system/file-lock.ts';
import { releaseBallast } from '../../binlogsvr/core/store/ballast.ts';
import { deleteMysqldFilesIfFull, deleteSpareFiles } from '../../mysqld/host/files/dispensable-files.ts';
import { nodePaths } from '../../mysqld/host/files/node-paths.ts';
import { readLivePids } from '../../observe/pids/pids-file.ts';
import { DirLock } from '../process/dir-lock.ts';

/** Deletes rotated log files, and the copy of a backup that was killed. A running backup locks its folder. */
export async function deleteLeftovers(dataDir: string): Promise<void> {
  for await (const name of glob('log/*.log.1', { cwd: dataDir })) await rm(join(dataDir, name), { force: true });
  const folder = join(dataDir, 'backup-copy');
  if (!(await exists(join(folder, 'data')))) return;
  await using lock = await FileLock.tryAcquire(folder);
  if (lock !== null) await rm(join(folder, 'data'), { recursive: true, force: true });
}

/**
 * Takes the lock of `dir`, and makes room for its nodes to start. On a full disk even the lock fails, but with another
 * error than while somebody holds it, who may be in another container. @throws PhxError DIR_IN_USE
 */
export async function lockAndMakeRoom(dir: string, holder: () => number | null, nodeDirs = [dir]): Promise<DirLock> {
  const lock = await DirLock.take(dir, holder).catch((error: unknown) => {
    if (error instanceof PhxError) throw error;
    return null;
  });
  // Whatever makes this fail is reported when the node uses those files.
  for (const each of nodeDirs) await makeRoomToStart(each).catch(() => {});
  return lock ?? DirLock.take(dir, holder);
}

async function makeRoomToStart(dataDir: string): Promise<void> {
  const { supervisor, mysqld } = readLivePids(dataDir);
  if (supervisor !== null || mysqld !== null) return;
  const paths = nodePaths(dataDir);
  const store = join(dataDir, 'store');
  if (!(await hasFreeDisk(dataDir, RESERVE_BYTES_MAX))) await deleteLeftovers(dataDir);
  if (!(await hasFreeDisk(store, MYSQLD_START_BYTES))) await releaseBallast(store);
  await deleteMysqldFilesIfFull(paths);
  const isStuck = !(await hasFreeDisk(store, STORE_START_BYTES));
  if (isStuck && (await isOnSameDisk(store, paths.datadir))) await deleteSpareFiles(paths);
}
