// Lets tests wait for a condition without a fixed sleep.

import { setTimeout as pause } from 'node:timers/promises';

/** This is generous, so that a wait fails for a fault of the product and not for a slow machine. */
export const WAIT_MS_MAX = 180_000;

const SAID_MAX = 4;
/** The last poll starts at the deadline and may take this long. */
const LAST_LOOK_MS = 1_000;
/** A costly poll is followed by a longer pause, so that it leaves the processor to the work that it waits for. */
const PAUSE = { msMin: 25, msMax: 150, perMsOfPoll: 8 } as const;

const pauseAfter = (pollMs: number): number => Math.min(PAUSE.msMax, Math.max(PAUSE.msMin, PAUSE.perMsOfPoll * pollMs));

/**
 * Polls until `check` returns something other than false, null or undefined. A result that comes too late does not
 * count. The timeout error lists the last failures.
 */
export async function eventually<T>(
  what: string,
  timeoutMs: number,
  check: () => Promise<T | false | null | undefined> | T | false | null | undefined,
  everyMs?: number,
): Promise<T> {
  const end = Date.now() + timeoutMs;
  /** The distinct error messages, with the newest last. */
  const said = new Set<string>();
  for (;;) {
    const began = Date.now();
    try {
      const value = await check();
      if (value !== false && value !== null && value !== undefined) {
        if (Date.now() <= end + LAST_LOOK_MS) return value;
        said.add(`met ${Date.now() - end} ms too late`);
      }
    } catch (error) {
      const message = error instanceof Error ? error.message : String(error);
      said.delete(message);
      said.add(message);
    }
    if (Date.now() >= end) {
      const last = [...said].slice(-SAID_MAX).join('; then: ');
      throw new Error(`${what}: not within ${timeoutMs} ms (${last || 'condition not met'})`);
    }
    await pause(Math.max(1, Math.min(everyMs ?? pauseAfter(Date.now() - began), end - Date.now())));
  }
}
