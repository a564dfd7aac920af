import { describe, expect, it } from 'vitest';
import { ExcusedLag } from '../../../../binlogsvr/election/excused-lag.ts';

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
    expect(unexcused([[1], [2], [3]])).toEqual([1, 2, 3]);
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
