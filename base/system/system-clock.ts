import { monoMs } from '../brands.ts';
import type { Clock } from '../ports.ts';

/**
 * The machine's real clocks. It uses hrtime, which is CLOCK_MONOTONIC and shared by all processes, because
 * performance.now() is relative to the start of the process.
 */
export const systemClock: Clock = {
  now() {
    // Every append reads the clock a dozen times, and hrtime.bigint() would allocate twice for each.
    const time = process.hrtime();
    return monoMs((time[0] * 1e6 + Math.floor(time[1] / 1000)) / 1000);
  },
  wall: () => Date.now(),
  after(ms, fire) {
    const timer = setTimeout(fire, ms);
    return () => clearTimeout(timer);
  },
  soon: (fire) => void setImmediate(fire),
};
