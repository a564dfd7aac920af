// Tests the parsers of the statement-aware port with damaged input.

import { expect, it } from 'vitest';
import { fuzz, MUTATIONS, SEED } from '../../../fuzz/run.ts';
import { splitTargets } from '../../../fuzz/split-targets.ts';

it.each(splitTargets())(`$name takes damaged input (seed ${SEED})`, { timeout: 3_600_000 }, (target) => {
  const tally = fuzz(target, SEED, MUTATIONS);
  expect(tally.refused, 'nothing was refused: the mutations do not reach it').toBeGreaterThan(0);
});
