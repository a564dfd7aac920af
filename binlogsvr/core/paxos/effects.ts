/** Creates the Effects that the Paxos core returns from each step, and measures their entries. */

import type { Effects, Entry } from './types.ts';

export function noEffects(): Effects {
  return {
    sendNow: [],
    persist: [],
    sendAfterPersist: [],
    chosen: [],
    serveLearn: [],
    leadership: null,
    proposed: null,
  };
}

/** Returns the first entries whose values fit into `bytesMax`. The very first one is taken whatever its size. */
export function firstThatFit(entries: readonly Entry[], bytesMax: number): readonly Entry[] {
  let bytes = 0;
  const end = entries.findIndex(({ value }, i) => {
    bytes += value.length;
    return i > 0 && bytes > bytesMax;
  });
  return end < 0 ? entries : entries.slice(0, end);
}

export function bytesOf(entries: readonly Entry[]): number {
  let bytes = 0;
  for (const entry of entries) bytes += entry.value.length;
  return bytes;
}
