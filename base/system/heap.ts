// Tells V8 when to collect garbage in a long-running process.

import { setFlagsFromString } from 'node:v8';

/** How far the old generation may grow beyond its live size. On a large machine V8 would allow 300 %. */
const GROWTH_PERCENT = 40;
/** V8 counts all buffers as growth, even young ones, so bulk data would have it mark the heap every few megabytes. */
const BULK_GROWTH_PERCENT = 300;
/** A buffer that outlives two collections is old. So a queue or a cache of bulk data should hold less than this. */
const COLLECT_EVERY_BYTES = 8 * 1024 * 1024;
/** Data is bulk while that much of it arrives within this time. */
const BULK_MS = 3_000;

let uncollectedBytes = 0;
let collectedAt = Number.NEGATIVE_INFINITY;
let bulkEnd: NodeJS.Timeout | undefined;

const allowGrowth = (percent: number): void => setFlagsFromString(`--heap-growing-percent=${percent}`);

/** Keeps the memory of the process close to what its live objects need. */
export const limitHeapGrowth = (): void => allowGrowth(GROWTH_PERCENT);

/**
 * Call this where data enters the process, so that its buffers are freed while they are young. V8 collects the young
 * generation only when objects fill it, and bulk data makes few objects. It would be freed by marking the whole heap,
 * which costs more than to check, send and store it. This does nothing unless Node runs with --expose-gc.
 */
export function noteArrived(bytes: number): void {
  uncollectedBytes += bytes;
  if (uncollectedBytes < COLLECT_EVERY_BYTES || globalThis.gc === undefined) return;
  uncollectedBytes = 0;
  const now = performance.now();
  if (now - collectedAt < BULK_MS) {
    allowGrowth(BULK_GROWTH_PERCENT);
    clearTimeout(bulkEnd);
    bulkEnd = setTimeout(limitHeapGrowth, BULK_MS).unref();
  }
  collectedAt = now;
  globalThis.gc({ type: 'minor' });
}
