// Measures how much processor time a virtual machine loses to its hypervisor.

import { readProcStat, ticksIn } from '../../base/system/processor-load.ts';

/** The report counts the runs that lost more than this share of the processors' time. */
export const STOLEN_SHARE_MAX = 0.05;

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
