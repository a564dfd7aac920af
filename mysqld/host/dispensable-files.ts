/** Makes room on a full disk, where neither mysqld nor binlogsvr would start and so nothing could purge. */
import { rm } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { isFull } from '../../base/disk-budget.ts';
import { freeDiskBytes } from '../../base/system/disk-space.ts';
import { readBinlogIndex } from './binlog-files.ts';
import type { NodePaths } from './node-paths.ts';

/** The newest file may have just begun, and recovery then compares the one before it with the log. */
const FILES_KEPT = 2;

/** It writes nothing. Recovery removes the names from the index (agent/recovery/deleted-binlog.ts). */
export async function deleteOldBinlogsIfFull({ datadir, binlogIndex }: NodePaths): Promise<void> {
  if (!isFull(await freeDiskBytes(datadir))) return;
  const { lines } = await readBinlogIndex(binlogIndex);
  const names = lines.map((line) => basename(line));
  // After somebody has deleted files, mysqld may have used a name twice.
  const old = new Set(names).difference(new Set(names.slice(-FILES_KEPT)));
  for (const name of old) await rm(join(datadir, name), { force: true });
}
