import { appendFileSync, closeSync, openSync, readSync, statSync, truncateSync } from 'node:fs';
import { copyFile, readdir, stat, truncate } from 'node:fs/promises';
import { join } from 'node:path';
import { runTask } from '../base/background.ts';
import type { Clock, Logger } from '../base/ports.ts';
import { LOG_BYTES_MAX } from './files.ts';

// This file limits the size of a running node's log files.

const LOOK_MS = 60_000;

/** LevelDB's own log grows by a few hundred MB per TB of binlog, and its old lines are of no use. */
const LEVELDB_LOGS = ['acceptor', 'state'].map((database) => join(database, 'LOG'));

/**
 * Rotates a running node's logs once a minute. The writers, mysqld included, keep their files open and are never asked
 * to reopen them. `store` is the folder of binlogsvr's databases.
 */
export function rotateLogs(folder: string, clock: Clock, log: Logger, store: string | null = null): void {
  clock.after(LOOK_MS, async () => {
    await runTask({ clock, log }, 'log_rotation', async () => {
      const logs = (await readdir(folder)).filter((name) => name.endsWith('.log'));
      for (const name of logs) await rotateLog(join(folder, name), LOG_BYTES_MAX);
      if (store !== null) for (const name of LEVELDB_LOGS) await emptyLog(join(store, name), LOG_BYTES_MAX);
    });
    rotateLogs(folder, clock, log, store);
  });
}

/** Copies a log that exceeds `bytesMax` to `.1` and truncates it. Its writer appends, so it need not know. */
export async function rotateLog(path: string, bytesMax: number): Promise<void> {
  if (statSync(path).size <= bytesMax) return;
  const kept = `${path}.1`;
  await copyFile(path, kept);
  // Copy what was written during the copy, and truncate right afterwards.
  appendFileSync(kept, readFrom(path, statSync(kept).size));
  truncateSync(path, 0);
}

/**
 * For a log whose writer does not append. It continues at its old offset and leaves a hole, so the size on disk counts
 * and not the length. Nothing here blocks, because the supervisor must go on while the store's disk hangs.
 */
export async function emptyLog(path: string, bytesMax: number): Promise<void> {
  const onDisk = ((await stat(path).catch(() => null))?.blocks ?? 0) * 512;
  if (onDisk > bytesMax) await truncate(path, 0);
}

function readFrom(path: string, start: number): Buffer {
  const file = openSync(path, 'r');
  try {
    const rest = Buffer.alloc(Math.max(0, statSync(path).size - start));
    return rest.subarray(0, readSync(file, rest, 0, rest.length, start));
  } finally {
    closeSync(file);
  }
}
