/** The file operations behind agent/recovery/unsynced-master.ts. */

import { open, readdir, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { isMissing, removeDurably, syncDirectory, writeDurably } from '../../../base/system/durable-file.ts';
import { binlogPath } from '../../../mysqld/datadir/binlog-index.ts';
import { readBinlogIndex } from '../../../mysqld/host/files/binlog-files.ts';
import type { NodePaths } from '../../../mysqld/host/files/node-paths.ts';
import { writeServerUuid } from './server-uuid.ts';

export type UnsyncedPaths = Pick<NodePaths, 'datadir' | 'binlogIndex' | 'autoCnf' | 'unsynced'>;

export const BINLOG_FILE = /^binlog\.\d+$/;
const DISCARDED = '.discarded';
const MARKER_TEXT =
  'This server ran as a master that did not sync its binlog or its redo log.\n' +
  'Do not start mysqld on this directory with the binlog files in place: it may count lost transactions as executed.\n';

/** The steps are named so that tests can stop after each of them. */
export type DiscardStep = 'uuid' | 'index' | 'files' | 'done';

export function markUnsynced({ unsynced }: UnsyncedPaths): Promise<void> {
  return writeDurably(unsynced, MARKER_TEXT);
}

/** Syncs the file that mysqld is writing. mysqld syncs the older ones itself, when it closes them. */
export async function syncNewestBinlog({ binlogIndex }: UnsyncedPaths): Promise<void> {
  const index = await readBinlogIndex(binlogIndex);
  const newest = index.lines.at(-1);
  if (newest === undefined) return;
  const file = await open(binlogPath(index, newest), 'r');
  try {
    await file.datasync();
  } finally {
    await file.close();
  }
}

/**
 * Leaves the data directory without a binlog; mysqld must be dead. The marker goes last and every step can be repeated,
 * so the next recovery finishes what a crash interrupted. The files are only renamed here, because deleting many
 * gigabytes takes seconds.
 */
export async function discardBinlog(
  { datadir, binlogIndex, autoCnf, unsynced }: UnsyncedPaths,
  serverUuid: string | null,
  afterStep?: (step: DiscardStep) => void,
): Promise<void> {
  if (serverUuid !== null) await writeServerUuid(autoCnf, serverUuid);
  afterStep?.('uuid');

  await writeDurably(binlogIndex, '', 0o640);
  await rm(`${binlogIndex}_crash_safe`, { force: true });
  afterStep?.('index');

  for (const name of await readdir(datadir)) {
    if (BINLOG_FILE.test(name)) await rename(join(datadir, name), join(datadir, `${name}${DISCARDED}`));
  }
  await syncDirectory(datadir);
  afterStep?.('files');

  await removeDurably(unsynced);
  afterStep?.('done');
}

/** Deletes the files that `discardBinlog` renamed. mysqld may run meanwhile. */
export async function deleteDiscarded({ datadir }: UnsyncedPaths): Promise<void> {
  const names = await readdir(datadir).catch((error: unknown) => {
    if (isMissing(error)) return [];
    throw error;
  });
  for (const name of names) {
    const isDiscarded = name.endsWith(DISCARDED) && BINLOG_FILE.test(name.slice(0, -DISCARDED.length));
    if (isDiscarded) await rm(join(datadir, name), { force: true });
  }
}
