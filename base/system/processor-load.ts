/** Tells whether the machine's processors are busy, in which case a node waits longer to merge its work. */
import { readFileSync } from 'node:fs';
import type { Clock, WaitFactor } from '../ports.ts';

export const BUSY_WAIT_FACTOR = 2.5;
export const SAMPLE_EVERY_MS = 250;
/** Longer waits lower the load, so with a single threshold the factor would switch back and forth. */
const BUSY_FROM = 0.6;
const BUSY_UNTIL = 0.4;

/** The processor time since the machine started. `stolen` is the part that the hypervisor took (steal time). */
type Ticks = Readonly<{ idle: number; stolen: number; all: number }>;

/**
 * Returns the wait factor of this machine. It reads /proc/stat when it is asked, at most once in SAMPLE_EVERY_MS. A
 * container's CPU quota does not show there. If the file cannot be read, the factor is 1.
 */
export function processorWaitFactor(clock: Clock, readStat: () => string = readProcStat): WaitFactor {
  let before = ticksIn(readStat());
  let sampledAt = clock.now();
  let isBusy = false;
  return () => {
    const now = clock.now();
    if (now - sampledAt >= SAMPLE_EVERY_MS) {
      const ticks = ticksIn(readStat());
      const busyShare = 1 - (ticks.idle - before.idle) / (ticks.all - before.all);
      isBusy = busyShare >= (isBusy ? BUSY_UNTIL : BUSY_FROM);
      before = ticks;
      sampledAt = now;
    }
    return isBusy ? BUSY_WAIT_FACTOR : 1;
  };
}

export function readProcStat(): string {
  try {
    return readFileSync('/proc/stat', 'latin1');
  } catch {
    return '';
  }
}

/**
 * The first line has the totals of all processors: user, nice, system, idle, iowait, irq, softirq and steal. The guest
 * times that follow are left out, because user and nice already include them.
 */
export function ticksIn(stat: string): Ticks {
  const fields = stat.split(/\s+/, 9).slice(1).map(Number);
  const [, , , idle = Number.NaN, iowait = 0, , , stolen = 0] = fields;
  return { idle: idle + iowait, stolen, all: fields.reduce((sum, ticks) => sum + ticks, 0) };
}
