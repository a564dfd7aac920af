// The evidence piece that runs the simulator.

import { availableParallelism } from 'node:os';
import { Pool } from '../sim/pool.ts';
import { Tally } from '../sim/tally.ts';
import { Found, type Piece } from './piece.ts';

const SEEDS_PER_RUN = 5_000;

/** The record of a range of seeds that passed: the simulated time, and how often each event happened. */
export type Account = Readonly<{ seeds: string; simulatedHours: number; counts: Readonly<Record<string, number>> }>;

let pool: Pool | null = null;

/** Runs the n-th range of consecutive seeds. @throws Found with every seed that failed */
async function simulate(run: number): Promise<string> {
  const first = (run - 1) * SEEDS_PER_RUN + 1;
  const seeds = `${first}-${first + SEEDS_PER_RUN - 1}`;
  const jobs = Array.from({ length: SEEDS_PER_RUN }, (_, i) => ({ seed: first + i }));
  const counts = new Tally();
  const failed = [];
  let simulatedMs = 0;
  pool ??= new Pool(availableParallelism());
  for await (const { seed, world, failure, result } of pool.run(jobs)) {
    if (result === null) failed.push({ seed, world, failure });
    simulatedMs += result?.simulatedMs ?? 0;
    counts.merge(result?.counts ?? {});
  }
  if (failed.length > 0) throw new Found(JSON.stringify({ seeds, failed }));
  const account: Account = { seeds, simulatedHours: Math.round(simulatedMs / 36_000) / 100, counts: counts.toJSON() };
  return JSON.stringify(account);
}

export const SIM_PIECE: Piece = {
  name: 'sim',
  what: 'simulated clusters of three and five nodes, consecutive seeds',
  unit: 'seeds',
  target: 1_000_000,
  unitsPerRun: SEEDS_PER_RUN,
  run: simulate,
  rest() {
    pool?.[Symbol.dispose]();
    pool = null;
  },
};
