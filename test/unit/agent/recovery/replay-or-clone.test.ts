import { expect, test } from 'vitest';
import { ReplayOrClone } from '../../../../agent/recovery/replay-or-clone.ts';
import type { PolledNode } from '../../../../mysqld/clone/clone-donor.ts';

const GiB = 1024 ** 3;
const upTo = (n: number): string => (n === 0 ? '' : `3e11fa47-71ca-11e1-9e33-c80aa9429562:1-${n}`);

/** The log holds a million transactions, and grows. Returns the verdict after `seconds`, with `done` of them replayed. */
function verdict(dataBytes: number, seconds: number, done: number, mibPerS = 100): unknown {
  const polled = (logged: number) => [{ answer: { logSet: upTo(logged), agent: { role: 'master', dataBytes } } }];
  const choice = new ReplayOrClone(mibPerS);
  choice.judge(0, '', polled(1_000_000) as PolledNode[]);
  return choice.judge(seconds * 1000, upTo(done), polled(1_100_000) as PolledNode[]);
}

test('a node with little data and a long log to replay is re-cloned', () => {
  expect(verdict(GiB, 5, 10_000)).toEqual({
    clone: 'replaying the log would take about 495 s more, and cloning about 25 s',
  });
});

test.each([
  ['there is much data', verdict(100 * GiB, 5, 10_000)],
  ['clones are throttled', verdict(GiB, 5, 10_000, 1)],
  ['it is nearly done', verdict(GiB, 5, 500_000)],
  ['its pace is not known yet', verdict(GiB, 1, 10)],
  ['the master is of a release that does not report its size', verdict(0, 5, 10)],
])('the replay goes on if %s', (_, result) => {
  expect(result).toBe('replay');
});

test('one large transaction is given more time than a clone would take', () => {
  expect(verdict(GiB, 30, 0)).toBe('replay');
  expect(verdict(GiB, 40, 0)).toHaveProperty('clone');
});

test('a re-clone is no longer considered once the initial backlog is executed', () => {
  expect(verdict(GiB, 600, 1_000_000)).toBe('done');
});
