/** Makes room on a full disk, where neither mysqld nor binlogsvr would start and so nothing could purge. */
import { glob, rm } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { MYSQLD_START_BYTES, RESERVE_BYTES_MAX } from '../../../base/disk-budget.ts';
import { hasFreeDisk } from '../../../base/system/disk-space.ts';
import { readBinlogIndex } from './binlog-files.ts';
import type { NodePaths } from './node-paths.ts';

/** The newest file may have just begun, and recovery then compares the one before it with the log. */
const BINLOGS_KEPT = 2;
const MADE_AT_START = ['ibtmp1', '[#]innodb_temp/*.ibt', '[#]innodb_redo/*_tmp'];

/**
 * mysqld must not be running. This writes nothing. Recovery removes the names of binlogs from their index
 * (agent/recovery/deleted-binlog.ts), and always begins a new relay log.
 */
export async function deleteMysqldFilesIfFull({ datadir, binlogIndex, relayIndex, tmpDir }: NodePaths): Promise<void> {
  if (await hasFreeDisk(datadir, RESERVE_BYTES_MAX)) return;
  const remove = (name: string): Promise<void> => rm(join(datadir, name), { force: true });
  const binlogs = await namesIn(binlogIndex);
  // After somebody has deleted files, mysqld may have used a name twice.
  for (const name of new Set(binlogs).difference(new Set(binlogs.slice(-BINLOGS_KEPT)))) await remove(name);
  for await (const name of glob('*', { cwd: tmpDir })) await rm(join(tmpDir, name), { recursive: true, force: true });
  if (await hasFreeDisk(datadir, 2 * MYSQLD_START_BYTES)) return;
  for (const name of await namesIn(relayIndex)) await remove(name);
}

/** mysqld creates these again, but until then the store can use their space to open and purge the log. */
export async function deleteSpareFiles({ datadir }: NodePaths): Promise<void> {
  for await (const name of glob(MADE_AT_START, { cwd: datadir })) await rm(join(datadir, name), { force: true });
}

const namesIn = async (index: string): Promise<readonly string[]> =>
  (await readBinlogIndex(index)).lines.map((line) => basename(line));
