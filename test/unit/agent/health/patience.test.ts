// Tests how long the statements of a change of role may take.

import { expect, test } from 'vitest';
import { Patience, WORKING_FACTOR } from '../../../../agent/health/patience.ts';
import { stretched } from '../../../../agent/health/slowdown.ts';
import type { ProcessWork } from '../../../../base/system/process-work.ts';
import { HandClock } from '../../../support/fakes/hand-clock.ts';

const LIMIT_MS = 5_000;
const IDLE: ProcessWork = { processorMs: 0, diskBytes: 0, sleeps: 0, threads: 5_000 };

type Work = (ms: number) => Partial<ProcessWork>;

/** Returns when a statement that never ends is given up. */
async function givenUpAfter(work: Work): Promise<number> {
  const clock = new HandClock();
  const began = clock.now();
  const patience = new Patience(clock, () => ({ ...IDLE, ...work(clock.now() - began) }));
  const limits = stretched(clock, () => patience.factor);
  const givenUp = patience.during(
    () => new Promise<number>((resolve) => limits.after(LIMIT_MS, () => resolve(clock.now() - began))),
  );
  await clock.pass(2 * WORKING_FACTOR * LIMIT_MS);
  expect(patience.factor, 'outside a change of role').toBe(1);
  return await givenUp;
}

test.each<[string, Work]>([
  ['uses the processor', (ms) => ({ processorMs: ms / 4 })],
  ['writes to its disk', (ms) => ({ diskBytes: 500 * ms })],
  ['ends its sessions with little of a core', (ms) => ({ threads: 5_000 - ms / 100 })],
])('a mysqld that %s gets more time, but not for ever', async (_, work) => {
  expect(await givenUpAfter(work)).toBe(WORKING_FACTOR * LIMIT_MS);
});

test('the background threads of a mysqld that hangs get it no time', async () => {
  expect(await givenUpAfter((ms) => ({ processorMs: ms / 10, diskBytes: 10 * ms }))).toBe(LIMIT_MS);
});

test('earlier work buys no time', async () => {
  expect(await givenUpAfter((ms) => ({ processorMs: Math.min(ms, 2 * LIMIT_MS) }))).toBe(3 * LIMIT_MS);
});
