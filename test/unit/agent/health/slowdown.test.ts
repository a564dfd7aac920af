// Tests how the agent measures an overloaded host.

import { expect, test } from 'vitest';
import { Slowdown, stretched } from '../../../../agent/health/slowdown.ts';
import type { MonoMs } from '../../../../base/brands.ts';
import { HandClock } from '../../../support/fakes/hand-clock.ts';

test.each([
  [0, 1],
  [0.5, 1],
  [0.7, 20],
])('An agent that waits for a processor %d of the time has a slowdown of %d.', async (share, factor) => {
  const clock = new HandClock();
  const slowdown = new Slowdown(clock, () => clock.now() * share);
  await clock.pass(6000);
  expect(slowdown.factor).toBeCloseTo(factor);
});

test('An overload lasts through a dip, and ends once the host has been calm for a while.', async () => {
  const clock = new HandClock();
  let [share, waited] = [0.8, 0];
  const slowdown = new Slowdown(clock, () => {
    waited += 100 * share;
    return waited;
  });
  const factorAfter = async (ms: number, lost: number): Promise<number> => {
    share = lost;
    await clock.pass(ms);
    return slowdown.factor;
  };
  expect(await factorAfter(6000, 0.8)).toBe(20);
  expect(await factorAfter(60_000, 0.3)).toBe(20);
  expect(await factorAfter(8000, 0)).toBe(20);
  expect(await factorAfter(8000, 0)).toBe(1);
});

test('After a pause of the whole machine, the limits cover the pause until mysqld could have answered.', async () => {
  const clock = new HandClock();
  let pausedMs = 0;
  const pausing = { ...stretched(clock, () => 1), now: () => (clock.now() + pausedMs) as MonoMs };
  const slowdown = new Slowdown(pausing, () => 0);
  await clock.pass(6000);
  pausedMs = 2800;
  expect(slowdown.factor * 1000).toBeGreaterThan(pausedMs + 1000);
  await clock.pass(6000);
  expect(slowdown.factor).toBe(1);
});

test('A stretched timer fires as soon as the overload is over.', async () => {
  const clock = new HandClock();
  let [factor, fired] = [10, 0];
  stretched(clock, () => factor).after(1000, () => {
    fired += 1;
  });
  await clock.pass(4500);
  expect(fired).toBe(0);
  factor = 1;
  await clock.pass(1000);
  expect(fired).toBe(1);
});
