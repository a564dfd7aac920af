// Runs a few of the simulator's seeds in `npm test`. sim.test.ts runs many more in CI, and the canaries.

import { availableParallelism } from 'node:os';
import { expect, it } from 'vitest';
import { Pool } from './pool.ts';

const SEEDS = 200;

it(`seeds 1 to ${SEEDS} pass all checks`, async () => {
  using pool = new Pool(availableParallelism());
  const outcomes = await Array.fromAsync(pool.run(Array.from({ length: SEEDS }, (_, i) => ({ seed: i + 1 }))));
  const failed = outcomes.filter(({ failure }) => failure !== null);
  expect(failed.map(({ seed, failure }) => `npm run sim -- --seed ${seed} --trace: ${failure}`)).toEqual([]);
  expect(outcomes).toHaveLength(SEEDS);
}, 600_000);
