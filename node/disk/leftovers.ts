// Deletes the files that a node can do without when its disk is full.

import { glob, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { MYSQLD_START_BYTES, RESERVE_BYTES_MAX, STORE_START_BYTES } from '../../base/disk-budget.ts';
import { freeDiskBytes, isOnSameDisk } from '../../base/system/disk-space.ts';
import { exists } from '../../base/system/durable-file.ts';
import { FileLock } from '../../base/system/file-lock.ts';
import { releaseBallast } from '../../binlogsvr/store/ballast.ts';
import { deleteMysqldFilesIfFull, deleteSpareFiles } from '../../mysqld/host/dispensable-files.ts';
import { nodePaths } from '../../mysqld/host/node-paths.ts';
import { readLivePids } from '../process/pids-file.ts';

/** Deletes rotated log files, and the copy of a backup that was killed. A running backup locks its folder. */
export async function deleteLeftovers(dataDir: string): Promise<void> {
  for await (const name of glob('log/*.log.1', { cwd: dataDir })) await rm(join(dataDir, name), { force: true });
  const folder = join(dataDir, 'backup-copy');
  if (!(await exists(join(folder, 'data')))) return;
  await using lock = await FileLock.tryAcquire(folder);
  if (lock !== null) await rm(join(folder, 'data'), { recursive: true, force: true });
}

/** This runs before the node takes its lock, because even that needs some space. */
export async function makeRoomToStart(dataDir: string): Promise<void> {
  const { supervisor, mysqld } = readLivePids(dataDir);
  if (supervisor !== null || mysqld !== null) return;
  const paths = nodePaths(dataDir);
  const store = join(dataDir, 'store');
  if ((await freeDiskBytes(dataDir)) < RESERVE_BYTES_MAX) await deleteLeftovers(dataDir);
  if ((await freeDiskBytes(store)) < MYSQLD_START_BYTES) await releaseBallast(store);
  await deleteMysqldFilesIfFull(paths);
  const isStuck = (await freeDiskBytes(store)) < STORE_START_BYTES;
  if (isStuck && (await isOnSameDisk(store, paths.datadir))) await deleteSpareFiles(paths);
}
