// Measures how much processor time a virtual machine loses to its hypervisor.

import { readFileSync } from 'node:fs';

/** A measurement is repeated if it lost more than this share of the processors' time. */
export const STOLEN_SHARE_MAX = 0.05;

const readProcStat = (): string => readFileSync('/proc/stat', 'latin1');

/**
 * The first line has the totals of all processors: user, nice, system, idle, iowait, irq, softirq and steal. The guest
 * times that follow are left out, because user and nice already include them.
 */
function ticksIn(stat: string): Readonly<{ stolen: number; all: number }> {
  const fields = stat.split(/\s+/, 9).slice(1).map(Number);
  return { stolen: fields[7] ?? 0, all: fields.reduce((sum, ticks) => sum + ticks, 0) };
}

/** Returns a function that gives the share of time stolen since its last call. The first call counts from now. */
export function watchStolenTime(readStat: () => string = readProcStat): () => number {
  let before = ticksIn(readStat());
  return () => {
    const ticks = ticksIn(readStat());
    const share = ticks.all > before.all ? (ticks.stolen - before.stolen) / (ticks.all - before.all) : 0;
    before = ticks;
    return share;
  };
}

export const percent = (share: number): string => `${Math.round(share * 100)} %`;
