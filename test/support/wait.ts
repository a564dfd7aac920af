// Lets tests wait for a condition without a fixed sleep.

import { setTimeout as pause } from 'node:timers/promises';

/** This is generous, so that a wait fails for a fault of the product and not for a slow machine. */
export const WAIT_MS_MAX = 180_000;
/** The manual promises 9 s plus the backlog (docs/SAFETY.md, "Recovery time"). The rest allows for that backlog. */
export const FAILOVER_MS = 20_000;

const SAID_MAX = 4;
/** The last poll starts at the deadline and may take this long. */
const LAST_LOOK_MS = 1_000;
/** A costly poll is followed by a longer pause, so that it leaves the processor to the work that it waits for. */
const PAUSE = { msMin: 25, msMax: 150, perMsOfPoll: 8 } as const;

const pauseAfter = (pollMs: number): number => Math.min(PAUSE.msMax, Math.max(PAUSE.msMin, PAUSE.perMsOfPoll * pollMs));

type Look<T> = () => Promise<T | false | null | undefined> | T | false | null | undefined;
type Pace = Readonly<{ everyMs?: number }>;

let beforeGivingUp = async (): Promise<void> => {};

/** `listener` runs when a wait fails, and so before the test undoes its faults or removes its servers. */
export function onFailedWait(listener: () => Promise<void>): void {
  beforeGivingUp = listener;
}

/**
 * Works like `eventually` where the time is what the test checks: the manual promises it, or a timeout of MySQL or of
 * the product would meet the condition later anyway.
 */
export function promisedWithin<T>(limitMs: number, what: string, look: Look<T>, pace: Pace = {}): Promise<T> {
  return eventually(what, look, { ...pace, limitMs });
}

/**
 * Polls until `look` returns something other than false, null or undefined. A result that comes too late does not
 * count. The timeout error lists the last failures. Only work that takes minutes needs a `limitMs` of its own.
 */
export async function eventually<T>(
  what: string,
  look: Look<T>,
  { everyMs, limitMs = WAIT_MS_MAX }: Pace & Readonly<{ limitMs?: number }> = {},
): Promise<T> {
  const end = Date.now() + limitMs;
  /** The distinct error messages, with the newest last. */
  const said = new Set<string>();
  for (;;) {
    const began = Date.now();
    try {
      const value = await look();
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
      await beforeGivingUp();
      throw new Error(`${what}: not within ${limitMs} ms (${last || 'condition not met'})`);
    }
    await pause(Math.max(1, Math.min(everyMs ?? pauseAfter(Date.now() - began), end - Date.now())));
  }
}
