// Tests the data disk with a write, and reads how much it has written, which tells a busy disk from one that hangs.

import { randomBytes } from 'node:crypto';
import { constants, rename, writeFile } from 'node:fs';
import { readFile, stat } from 'node:fs/promises';

/** No file system can compress it away. */
const BLOCK = randomBytes(4096);
const SYNCED = { flag: constants.O_WRONLY | constants.O_CREAT | constants.O_TRUNC | constants.O_DSYNC, mode: 0o600 };

/**
 * Writes and syncs a new block each time, because a full disk still accepts writes to existing blocks. The callbacks
 * cost less than a FileHandle does.
 */
export function writeNewBlock(path: string): Promise<void> {
  const fresh = `${path}.new`;
  return new Promise((resolve, reject) => {
    // Node takes numeric flags here, although its types name only strings.
    writeFile(fresh, BLOCK, SYNCED as object, (failure) => {
      if (failure !== null) reject(failure);
      else rename(fresh, path, (error) => (error === null ? resolve() : reject(error)));
    });
  });
}

/**
 * Returns the sectors written since boot to the disk of `path`, or null if it is not on a block device (overlay, FUSE,
 * network). See proc_diskstats(5), and glibc's major() and minor() for `dev_t`.
 */
export async function sectorsWritten(path: string): Promise<number | null> {
  const { dev } = await stat(path);
  return writtenIn(await readFile('/proc/diskstats', 'utf8'), dev);
}

export function writtenIn(diskstats: string, dev: number): number | null {
  const id = BigInt(dev);
  const major = Number(((id >> 8n) & 0xfffn) | ((id >> 32n) & ~0xfffn));
  const minor = Number((id & 0xffn) | ((id >> 12n) & ~0xffn));
  for (const line of diskstats.split('\n')) {
    const fields = line.trim().split(/\s+/);
    if (Number(fields[0]) === major && Number(fields[1]) === minor) return Number(fields[9]);
  }
  return null;
}
