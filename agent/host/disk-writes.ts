// Reads from the kernel how much a disk has written, which tells a busy disk from one that hangs.

import { readFile, stat } from 'node:fs/promises';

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
