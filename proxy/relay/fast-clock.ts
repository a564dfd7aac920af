import { monoMs } from '../../base/brands.ts';
import type { Clock } from '../../base/ports.ts';
import { systemClock } from '../../base/system/system-clock.ts';

/**
 * The system clock for the splice. It is read for every chunk, so it must not allocate, and hrtime.bigint costs four
 * times as much. performance.now() and hrtime both read CLOCK_MONOTONIC and differ by a constant. Reading
 * performance.now() first makes that constant slightly too large. So this clock may be microseconds fast but never
 * slow, and a fast clock only ends a lease bound early.
 */
const beforeMs = performance.now();
const offsetMs = systemClock.now() - beforeMs;

export const fastClock: Clock = {
  now: () => monoMs(performance.now() + offsetMs),
  wall: systemClock.wall,
  after: systemClock.after,
  soon: systemClock.soon,
};
