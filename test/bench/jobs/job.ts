// Says what a job is. The files in groups/ list the jobs.

import type { Cost } from './results.ts';
import type { SetUp, Site } from './site.ts';

/** One way to do a job, on one set-up. Rows that name the same side share its measurement. */
export type Side = Readonly<{
  name: string;
  setUp: SetUp<Site>;
  /** Prepares the job, times it and checks its result. It throws if the result is wrong. */
  measure: (site: Site, size: number) => Promise<Cost>;
}>;

export const side = <S extends Site>(
  name: string,
  setUp: SetUp<S>,
  measure: (site: S, size: number) => Promise<Cost>,
): Side => ({ name, setUp, measure: (site, size) => measure(site as S, size) });

/** A row of the table. */
export type Row = Readonly<{
  job: string;
  /** The usual size, and what it counts. */
  size: readonly [count: number, unit: string];
  ours: Side;
  peer: Side;
  /** The highest ratio that meets the target, if that is not the usual one. */
  limit?: number;
  /** The row compares this figure instead of the time. */
  figure?: 'cpuMsPerMb';
}>;

/** Its set-ups are started once for all its rows, and removed afterwards. */
export type Group = Readonly<{
  name: string;
  rows: readonly Row[];
  /** Runs on each set-up before anything is measured there. */
  warmUp?: (site: Site) => Promise<unknown>;
  /** Each side first runs at the smallest size without being timed. */
  rehearses?: true;
}>;

/** Throws unless a job's result is what it must be, so that a failure never counts as a fast time. */
export function requireEqual(what: string, found: unknown, wanted: unknown): void {
  if (String(found).trim() !== String(wanted)) throw new Error(`${what}: expected ${wanted}, but found ${found}.`);
}
