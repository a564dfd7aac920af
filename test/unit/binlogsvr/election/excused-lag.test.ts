import { describe, expect, it } from 'vitest';
import { DEFAULT_FLOW } from '../../../../base/flow-policy.ts';
import { ExcusedLag } from '../../../../binlogsvr/election/excused-lag.ts';
import { FlowControl } from '../../../../sync/flow-control.ts';

/** Feeds one report a second, and returns the lag that counts for flow control after each. */
function unexcused(reports: readonly (readonly [lagSeconds: number, stalled?: 'stalled'])[]): number[] {
  const excused = new ExcusedLag();
  return reports.map(([seconds, stalled], i) => {
    excused.reported(2, seconds * 1000, stalled !== undefined, i * 1000);
    return excused.unexcused(2, seconds * 1000) / 1000;
  });
}

describe('lag that is no reason to delay commits', () => {
  it('is none for a replica that merely falls behind', () => {
    expect(unexcused([[1], [1.9], [2.8]])).toEqual([1, 1.9, 2.8]);
  });

  it('is the time of one transaction, and the backlog behind it while that shrinks', () => {
    expect(unexcused([[0], [0.75], [1.75], [2.75], [3.75], [4.5], [2], [0]])).toEqual([0, 0, 0, 0, 0, 0, 0, 0]);
  });

  it('leaves the lag that the replica had before that transaction', () => {
    expect(unexcused([[1.5], [1.5], [2.5], [3.5]])).toEqual([1.5, 1.5, 1.5, 1.5]);
  });

  it('lets flow control limit the lag of an endless stream of large transactions', () => {
    // The master needs 2 s and the delay for each transaction, and the replica needs 2.4 s.
    const excused = new ExcusedLag();
    const control = new FlowControl(DEFAULT_FLOW, 0);
    const waiting: number[] = [];
    let [commitAt, workedMs, longestMs] = [0, 0, 0];
    for (let now = 0; now < 3_600_000; now += 50) {
      if (now >= commitAt) {
        waiting.push(now);
        commitAt = now + 2_000 + control.delayMs;
      }
      if (waiting.length > 0) workedMs = (workedMs + 50) % 2_400;
      if (workedMs === 0) waiting.shift();
      const lagMs = now - (waiting[0] ?? now);
      excused.reported(2, lagMs, false, now);
      control.step(excused.unexcused(2, lagMs), now);
      longestMs = Math.max(longestMs, lagMs);
    }
    expect(longestMs).toBeLessThan(2 * 2_400 + 2 * DEFAULT_FLOW.maxCandidateLagMs);
  });

  it('is all lag during a stall, and the backlog while it shrinks', () => {
    expect(unexcused([[1, 'stalled'], [60, 'stalled'], [61], [50], [30], [0]])).toEqual([0, 0, 0, 0, 0, 0]);
  });

  it('runs out if the backlog does not shrink', () => {
    expect(unexcused([[60, 'stalled'], [60], [60], [60], [61]])).toEqual([0, 0, 0.25, 0.5, 1.75]);
  });

  it('does not come back once it was worked off', () => {
    expect(unexcused([[60, 'stalled'], [60], [0], [5]])).toEqual([0, 0, 0, 5]);
  });
});
