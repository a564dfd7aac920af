// Decides when the machines of a world count as busy, which makes the nodes wait longer to merge their work.

import type { WaitFactor } from '../../../base/ports.ts';
import { Prng } from '../../../base/prng.ts';
import { BUSY_WAIT_FACTOR, SAMPLE_EVERY_MS } from '../../../base/system/processor-load.ts';

/** One world in four is busy, either all the time or in every other period. This uses its own random stream. */
export function drawWaitFactor(seed: number, now: () => number): WaitFactor {
  const random = new Prng(seed ^ 0x62_75_73_79);
  if (!random.chance(1, 4)) return () => 1;
  const periodMs = random.pick([SAMPLE_EVERY_MS, 2000, Number.POSITIVE_INFINITY]);
  return () => (Math.floor(now() / periodMs) % 2 === 0 ? BUSY_WAIT_FACTOR : 1);
}
