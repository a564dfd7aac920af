// Reads from /proc how long this process has waited for a processor.

import { readFileSync } from 'node:fs';

/** Returns how long this process has waited for a processor since it started, or 0 if the kernel does not count that. */
export function waitedForProcessorMs(): number {
  try {
    return Number(readFileSync('/proc/self/schedstat', 'latin1').split(' ')[1]) / 1e6 || 0;
  } catch {
    return 0;
  }
}
