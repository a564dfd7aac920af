// Reads from /proc how much processor time a process has used, and how long it has waited for it.

import { readFileSync } from 'node:fs';
import { statFields } from '../../mysqld/host/mysqld-process.ts';

/** Returns how long this process has waited for a processor since it started, or 0 if the kernel does not count that. */
export function waitedForProcessorMs(): number {
  try {
    return Number(readFileSync('/proc/self/schedstat', 'latin1').split(' ')[1]) / 1e6 || 0;
  } catch {
    return 0;
  }
}

/** Returns a counter that grows while the process runs or has its pages read back from disk, or null if it is gone. */
export async function workDone(pid: number): Promise<number | null> {
  const fields = await statFields(pid);
  if (fields === null) return null;
  // These are majflt, utime and stime.
  return Number(fields[9]) + Number(fields[11]) + Number(fields[12]);
}
