// Reads from /proc how long this process has waited for a processor.

import { openSync, readSync } from 'node:fs';

/** The file stays open, because it is read at every beat. */
let file: number | undefined;
const buffer = Buffer.alloc(64);

/** Returns how long this process has waited for a processor since it started, or 0 if the kernel does not count that. */
export function waitedForProcessorMs(): number {
  try {
    file ??= openSync('/proc/self/schedstat', 'r');
    const length = readSync(file, buffer, 0, buffer.length, 0);
    return Number(buffer.toString('latin1', 0, length).split(' ')[1]) / 1e6 || 0;
  } catch {
    return 0;
  }
}
