// Tests how the agent measures an overloaded host, and tells a slow mysqld from a frozen one.

import { spawn } from 'node:child_process';
import { expect, test } from 'vitest';
import { BackOff } from '../../../../agent/health/back-off.ts';
import { SignsOfLife } from '../../../../agent/health/signs-of-life.ts';
import { Slowdown, stretched } from '../../../../agent/health/slowdown.ts';
import { workDone } from '../../../../agent/host/processor-time.ts';
import type { MonoMs } from '../../../../base/brands.ts';
import { HandClock } from '../../../support/fakes/hand-clock.ts';
import { eventually } from '../../../support/wait.ts';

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

test('Failovers double the back-off for ten minutes, and switchovers do not.', async () => {
  const clock = new HandClock();
  const backOff = new BackOff(clock);
  for (const [epoch, open] of [
    [0, false],
    [1, true],
    [2, true],
  ] as const)
    backOff.saw({ epoch, open });
  expect(backOff.factor).toBe(1);
  for (const epoch of [2, 2, 3]) backOff.saw({ epoch, open: false });
  expect(backOff.factor).toBe(4);
  await clock.pass(600_001);
  expect(backOff.factor).toBe(1);
});

test('A busy process shows signs of life, and a frozen one does not.', async () => {
  const busy = spawn('bash', ['-c', 'while ((SECONDS < 30)); do :; done']);
  const pid = busy.pid as number;
  const clock = new HandClock();
  const life = new SignsOfLife(clock, workDone);
  const idleMs = async (): Promise<number> => {
    life.update(pid, 5000);
    await clock.pass(100);
    return life.idleMs;
  };
  try {
    await eventually('a sign of life', 20_000, async () => (await idleMs()) <= 200);
    busy.kill('SIGSTOP');
    await eventually('no more of them', 20_000, async () => (await idleMs()) >= 1000);
  } finally {
    busy.kill('SIGKILL');
  }
});
