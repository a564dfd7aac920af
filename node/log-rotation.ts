import { appendFileSync, closeSync, openSync, readSync, statSync, truncateSync } from 'node:fs';
import { copyFile, readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { reasonOf } from '../base/errors.ts';
import type { Clock, Logger } from '../base/ports.ts';
import { LOG_BYTES_MAX } from './files.ts';

const LOOK_MS = 60_000;

/** What LevelDB says about its own work: a few hundred MB per TB logged, of use to nobody by then. */
const LEVELDB_LOGS = ['acceptor', 'state'].map((database) => join(database, 'LOG'));

/**
 * Looks at the logs of a node while it runs: whoever writes them has them open, mysqld included, and is not asked to open another one.
 * `store`: where binlogsvr has its databases.
 */
export function rotateLogs(folder: string, clock: Clock, log: Logger, store: string | null = null): void {
  clock.after(LOOK_MS, async () => {
    try {
      const logs = (await readdir(folder)).filter((name) => name.endsWith('.log'));
      for (const name of logs) await rotateLog(join(folder, name), LOG_BYTES_MAX);
      if (store !== null) for (const name of LEVELDB_LOGS) emptyLog(join(store, name), LOG_BYTES_MAX);
    } catch (error) {
      log.warn('logs not begun anew', { folder, reason: reasonOf(error) });
    }
    rotateLogs(folder, clock, log, store);
  });
}

/** What a log beyond `bytesMax` holds goes to `.1`, and it begins anew: it is appended to, so who writes need not know. */
export async function rotateLog(path: string, bytesMax: number): Promise<void> {
  if (statSync(path).size <= bytesMax) return;
  const kept = `${path}.1`;
  await copyFile(path, kept);
  // The little that came meanwhile, and then at once:
  appendFileSync(kept, readFrom(path, statSync(kept).size));
  truncateSync(path, 0);
}

/** For one that is not appended to: its writer goes on where it was, behind a hole, so that only what is on disk tells how much it is. */
export function emptyLog(path: string, bytesMax: number): void {
  const onDisk = (statSync(path, { throwIfNoEntry: false })?.blocks ?? 0) * 512;
  if (onDisk > bytesMax) truncateSync(path, 0);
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
