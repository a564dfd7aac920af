// The seeds that CI runs. `npm run sim` runs any number of others.

import type { SeedJob } from './seed.ts';

export const SEEDS = 2_000;
/** These seeds avoid those of `npm run sim`, which starts at 1. */
export const FIRST = 100_000;
/** Such a seed costs as much as six others, so that world is not among those that the seed chooses. */
export const HISTORY_SEEDS = 60;

export const usualJobs = (): SeedJob[] => Array.from({ length: SEEDS }, (_, i) => ({ seed: FIRST + i }));

export const historyJobs = (length = HISTORY_SEEDS): SeedJob[] =>
  Array.from({ length }, (_, i) => ({ seed: i + 1, world: 'history' }));

/** Returns both kinds, mixed so that any beginning of the list has each in proportion. */
export function ciJobs(): SeedJob[] {
  const placed = [usualJobs(), historyJobs()].flatMap((jobs) => jobs.map((job, i) => ({ job, at: i / jobs.length })));
  return placed.sort((a, b) => a.at - b.at).map(({ job }) => job);
}
