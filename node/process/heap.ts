// Keeps the memory of a long-running process close to what its live objects need.

import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';

const COLLECT_EVERY_MS = 120_000;

/**
 * On a large machine V8 lets the old generation grow to four times its live size before it collects the garbage there.
 * Under steady load that takes many minutes, and looks like a leak.
 */
export function limitHeapGrowth(): void {
  setFlagsFromString('--heap-growing-percent=40');
}

/**
 * This is only for processes that no commit and no lease renewal waits for.
 *
 * V8 still waits for at least 8 MiB of garbage, which a quiet process needs an hour to make. So we collect regularly, which
 * stops the process for some tens of milliseconds. We also turn off TurboFan, V8's optimizing compiler. It would
 * compile the functions of a quiet process one by one over hours, and its threads would keep the memory that they used.
 */
export function preferMemoryToSpeed(): void {
  setFlagsFromString('--no-turbofan');
  setFlagsFromString('--expose-gc');
  const collect = runInNewContext('gc') as () => void;
  setInterval(() => collect(), COLLECT_EVERY_MS).unref();
}
