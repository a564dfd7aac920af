// Tests base/background.ts.

import { expect, test } from 'vitest';
import { repeatTask, runTask, tasksOf } from '../../../base/background.ts';
import { silentLogger } from '../../../base/ports.ts';
import { HandClock } from '../../support/fakes/hand-clock.ts';

function start() {
  const clock = new HandClock();
  const events: unknown[] = [];
  const process = { clock, log: { ...silentLogger, event: (...event: unknown[]) => void events.push(event) } };
  return { clock, events, process, failing: () => tasksOf(clock).failing };
}

function fail(): never {
  throw new Error('the disk is full');
}

test('a task that fails for a minute is named, with one event, until it succeeds', async () => {
  const { clock, events, process, failing } = start();
  let work: () => void = fail;
  void repeatTask(process, 'purge', 1000, () => work());
  await clock.pass(59_000);
  expect(failing()).toEqual([]);
  await clock.pass(10_000);
  const named = { task: 'purge', reason: 'the disk is full' };
  expect([failing(), events]).toEqual([[named], [['node', 'a background task keeps failing', named]]]);
  work = () => {};
  await clock.pass(1000);
  expect(failing()).toEqual([]);
  expect(tasksOf(clock).totals.get('purge')).toMatchObject({ runs: 71, failures: 70 });
});

test('a rare task is named from its third failure, and until it is no longer tried', async () => {
  const { clock, process, failing } = start();
  const counts = [];
  for (let run = 1; run <= 3; run += 1) {
    await runTask(process, 'survey', fail);
    await clock.pass(3_600_000);
    counts.push(failing().length);
  }
  expect(counts).toEqual([0, 0, 1]);
  await clock.pass(3 * 3_600_000);
  expect(failing()).toEqual([]);
});

test('failures of long ago do not count with a new one', async () => {
  const { clock, events, process, failing } = start();
  for (let run = 1; run <= 5; run += 1) {
    await runTask(process, 'hold', fail);
    await clock.pass(1000);
  }
  await clock.pass(3_600_000);
  await runTask(process, 'hold', fail);
  expect([failing(), events]).toEqual([[], []]);
});

test('one part of a task that succeeds does not hide another that keeps failing', async () => {
  const { clock, process, failing } = start();
  void repeatTask(process, { name: 'checks', part: 'replicas' }, 10_000, fail);
  void repeatTask(process, { name: 'checks', part: 'binlog' }, 30_000, () => {});
  await clock.pass(70_000);
  expect(failing()).toEqual([{ task: 'checks', reason: 'the disk is full' }]);
  expect([...tasksOf(clock).totals.keys()]).toEqual(['checks']);
});

test('a run that hangs is named, and has metrics, unless its task may take any time', async () => {
  const { clock, process, failing } = start();
  const { promise, resolve } = Promise.withResolvers<void>();
  const runs = [
    runTask(process, 'list', () => promise),
    runTask(process, { name: 'backup', isLong: true }, () => promise),
  ];
  await clock.pass(14 * 60_000);
  expect(failing()).toEqual([]);
  await clock.pass(2 * 60_000);
  expect(failing()).toEqual([{ task: 'list', reason: 'a run has not ended within 15 min 0 s' }]);
  expect(tasksOf(clock).totals.get('list')).toEqual({ runs: 0, failures: 0, ms: 0 });
  resolve();
  await Promise.all(runs);
  expect(failing()).toEqual([]);
});
