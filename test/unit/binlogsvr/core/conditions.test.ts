import { getEventListeners } from 'node:events';
import { expect, test } from 'vitest';
import { monoMs } from '../../../../base/brands.ts';
import { Conditions } from '../../../../binlogsvr/core/conditions.ts';

const outcomeOf = (wait: Promise<boolean>) => Promise.race([wait, Promise.resolve('waits')]).catch(({ code }) => code);

test.each([
  [false, 9, 'waits'],
  [false, 10, false],
  [true, 9, true],
  [true, 10, true],
])('A wait until 10 for a condition that is %s at %i has the outcome %s.', async (holds, now, outcome) => {
  const conditions = new Conditions();
  const { signal } = new AbortController();
  let isSo = false;
  const wait = conditions.wait(() => isSo, 10, signal);
  isSo = holds;
  conditions.poke(monoMs(now));
  expect(await outcomeOf(wait)).toBe(outcome);
  // A dump server uses one signal for all its waits.
  expect(getEventListeners(signal, 'abort')).toHaveLength(outcome === 'waits' ? 1 : 0);
});

test('No wait succeeds once it is cancelled or the log is closed, even if its condition holds.', async () => {
  const conditions = new Conditions();
  expect(await outcomeOf(conditions.wait(() => true, 10, AbortSignal.abort()))).toBe('CANCELLED');
  conditions.close();
  expect(await outcomeOf(conditions.wait(() => true, 10))).toBe('UNAVAILABLE');
});
