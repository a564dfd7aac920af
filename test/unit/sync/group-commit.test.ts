import { expect, test } from 'vitest';
import { DEFAULT_GROUP_COMMIT_MS, GROUP_BYTES_MAX, GroupCommit } from '../../../sync/group-commit.ts';

/** Returns the state after an append that ended at time 100, and left no commit behind. */
function after(sessions: number, waitMsMax = 8, roundMs = 2): GroupCommit {
  const group = new GroupCommit();
  group.appended(sessions, 0, roundMs, 100, waitMsMax);
  return group;
}

test('the first append and the commits of a lone session never wait', () => {
  expect(new GroupCommit().waitMs(0, 100, 0, 0)).toBe(0);
  expect(after(1).waitMs(1, 100, 100, 100)).toBe(0);
});

test('an append waits until the sessions are back', () => {
  expect([15, 16].map((back) => after(16).waitMs(back, 100, 100, 101))).toEqual([3, 0]);
});

test('it waits at most for the time of two appends after the newest commit, and never beyond the setting', () => {
  expect([100, 104, 500].map((now) => after(16).waitMs(1, 100, 100, now))).toEqual([4, 0, 0]);
  expect([103, 107].map((arrivedAt) => after(16).waitMs(2, 100, arrivedAt, arrivedAt))).toEqual([4, 1]);
  expect(after(16, 8, 30).waitMs(1, 100, 100, 100)).toBe(8);
  expect(after(16, 0).waitMs(1, 100, 100, 100)).toBe(0);
});

test('it does not wait for sessions that a late commit holds up in mysqld', () => {
  const group = after(16);
  group.appended(15, 1, 2, 110, 8);
  expect(group.waitMs(2, 100, 111, 111)).toBe(0);
  group.appended(2, 0, 2, 113, 8);
  expect([15, 16].map((back) => group.waitMs(back, 100, 113, 113))).toEqual([4, 0]);
});

test('one stalled append does not make the following ones wait long', () => {
  const group = after(16, 8, 0.5);
  group.appended(16, 0, 3_000, 200, 8);
  expect(group.waitMs(1, 100, 200, 200)).toBeLessThan(3);
});

test('a large append leaves at once', () => {
  expect(after(16).waitMs(1, GROUP_BYTES_MAX, 100, 100)).toBe(0);
});

const STEP_MS = 0.1;
const ROUND_STEPS = 20;

/**
 * Runs sync against a model of mysqld's commit queue, in which a commit is the step at which it arrived. `arrivals` is
 * told how many sessions were just answered, and returns how many commit in this step.
 */
function run(arrivals: (answered: number, step: number) => number) {
  const group = new GroupCommit();
  const arrivedAt: number[] = [];
  const appends: number[] = [];
  const latenciesMs: number[] = [];
  let [front, acked, sent, endsAt] = [0, 0, 0, -1];
  for (let step = 0; step < 20_000; step += 1) {
    const before = latenciesMs.length;
    if (step === endsAt) {
      group.appended(
        sent - acked,
        arrivedAt.length - sent,
        ROUND_STEPS * STEP_MS,
        step * STEP_MS,
        DEFAULT_GROUP_COMMIT_MS,
      );
      appends.push(sent - acked);
      acked = sent;
    }
    // The front group is answered once its last member is acknowledged. All commits behind it form the next group.
    while (front <= acked && latenciesMs.length < arrivedAt.length) {
      latenciesMs.push(...arrivedAt.slice(latenciesMs.length, front).map((at) => (step - at) * STEP_MS));
      front = arrivedAt.length;
    }
    arrivedAt.push(...Array<number>(arrivals(latenciesMs.length - before, step)).fill(step));
    const waiting = arrivedAt.length - sent;
    if (step < endsAt || waiting === 0) continue;
    if (group.waitMs(waiting, 100, (arrivedAt.at(-1) as number) * STEP_MS, step * STEP_MS) > 0) continue;
    [sent, endsAt] = [arrivedAt.length, step + ROUND_STEPS];
  }
  return { appends: appends.slice(80), latenciesMs: latenciesMs.slice(800) };
}

test.each([2, 8, 16, 32])('%i sessions that a busy mysqld serves one by one end up in one append', (sessions) => {
  let running = sessions;
  const { appends } = run((answered, step) => {
    running += answered;
    const commits = running > 0 && step % 4 === 0 ? 1 : 0;
    running -= commits;
    return commits;
  });
  expect(new Set(appends)).toEqual(new Set([sessions]));
});

test('independent clients never pause, so nine appends in ten wait no longer than two appends take', () => {
  const { appends, latenciesMs } = run((_, step) => (step % 4 === 0 ? 1 : 0));
  const commitsIn = (rounds: number): number => Math.ceil((rounds * ROUND_STEPS + 1) / 4);
  expect(appends.filter((commits) => commits > commitsIn(3)).length).toBeLessThan(appends.length / 10);
  expect(Math.max(...appends)).toBeLessThanOrEqual(commitsIn(5));
  expect(Math.max(...latenciesMs)).toBeLessThan(10 * ROUND_STEPS * STEP_MS);
});
