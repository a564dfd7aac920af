// Waits for a condition.

import { setTimeout as pause } from 'node:timers/promises';
import { reasonOf } from '../../base/errors.ts';

const EVERY_MS = 100;
/** This is enough for any step on a slow machine. */
export const WAIT_MS = 120_000;

/** Polls until `holds` returns true. An error counts as "not yet", and the last one is reported at the deadline. */
export async function until(what: string, timeoutMs: number, holds: () => Promise<boolean> | boolean): Promise<void> {
  const end = performance.now() + timeoutMs;
  let last = '';
  while (performance.now() < end) {
    try {
      if (await holds()) return;
    } catch (error) {
      last = ` (${reasonOf(error)})`;
    }
    await pause(EVERY_MS);
  }
  throw new Error(`Gave up after ${timeoutMs / 1000} s of waiting until ${what}${last}.`);
}
