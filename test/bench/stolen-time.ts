// Measures how much processor time a virtual machine loses to other guests of its host.

import { readProcStat, ticksIn } from '../../base/system/processor-load.ts';

/** A run that lost more than this share of the processors' time counts as disturbed. */
export const STOLEN_SHARE_MAX = 0.05;

/** Returns a function that tells which share of the processors' time was stolen since its previous call, or this one. */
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
