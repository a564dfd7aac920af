// Draws the clock drift and the wall clock jumps of a world.

import { Prng } from '../../../base/prng.ts';

/** The drift of ordinary quartz clocks in one room. */
const USUAL_PPM = 500;
/**
 * The drift that the lease's safety margin covers. Other nodes wait for 1.1 times the lease, which is enough if one
 * clock is this much too slow and another this much too fast: 1.047 / 0.953 < 1.1.
 */
const MARGIN_PPM = 47_000;

/** Draws the largest clock drift of a world, in parts per million either way. It uses its own random stream. */
export function drawDrift(seed: number): number {
  return new Prng(seed ^ 0x64_72_69_66).chance(1, 3) ? MARGIN_PPM : USUAL_PPM;
}

/** Draws a wall clock jump in ms, of up to half a second, ten seconds or an hour. */
export function drawJump(random: Prng): number {
  const most = random.pick([500, 10_000, 3_600_000]);
  return random.below(2 * most + 1) - most;
}
