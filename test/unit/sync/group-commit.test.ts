import { expect, test } from 'vitest';
import { GROUP_BYTES_MAX, GroupCommit } from '../../../sync/group-commit.ts';

/** Returns the state after an append that ended at time 100. */
function after(sessions: number, waitMsMax = 8, roundMs = 2): GroupCommit {
  const group = new GroupCommit();
  group.appended(sessions, roundMs, 100, waitMsMax);
  return group;
}

test('the first append and the commits of a lone session never wait', () => {
  expect(new GroupCommit().waitMs(0, 100, 0)).toBe(0);
  expect(after(1).waitMs(1, 100, 100)).toBe(0);
});

test('an append waits until three quarters of the sessions are back', () => {
  expect([11, 12].map((back) => after(16).waitMs(back, 100, 101))).toEqual([3, 0]);
});

test('it waits at most for the time of two appends, counted from the last one, and never beyond the setting', () => {
  expect([100, 104, 500].map((now) => after(16).waitMs(1, 100, now))).toEqual([4, 0, 0]);
  expect(after(16, 8, 30).waitMs(1, 100, 100)).toBe(8);
  expect(after(16, 0).waitMs(1, 100, 100)).toBe(0);
});

test('one stalled append does not make the following ones wait long', () => {
  const group = after(16, 8, 0.5);
  group.appended(16, 3_000, 200, 8);
  expect(group.waitMs(1, 100, 200)).toBeLessThan(3);
});

test('a large append leaves at once', () => {
  expect(after(16).waitMs(1, GROUP_BYTES_MAX, 100)).toBe(0);
});
