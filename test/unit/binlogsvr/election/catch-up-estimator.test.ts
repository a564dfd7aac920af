import { describe, expect, test } from 'vitest';
import { RowTotals } from '../../../../binlogsvr/dump/row-totals.ts';
import { CatchUpEstimator } from '../../../../binlogsvr/election/catch-up-estimator.ts';

describe('how long a replica still needs', () => {
  test('is as long as it has been behind, with small transactions', () => {
    expect(new CatchUpEstimator().look(null, null, 700, false)).toBe(700);
  });

  test('is not known before a large one shows how far it is', () => {
    const catchUp = new CatchUpEstimator();
    expect(catchUp.look(null, null, 100, true)).toBeNull();
    expect(catchUp.look({ gtid: 'a:1', rows: 0, ms: 900 }, 500_000, 900, true)).toBeNull();
    expect(catchUp.look({ gtid: 'a:1', rows: 5_000, ms: 1_500 }, null, 1_500, true)).toBeNull();
    expect(catchUp.look({ gtid: 'a:1', rows: 6_000, ms: 2_000 }, 500_000, 2_000, true)).toBeNull();
    expect(catchUp.look({ gtid: 'a:1', rows: 9_000, ms: 2_700 }, 500_000, 2_700, true)).not.toBeNull();
  });

  /** Shares of the whole time that pass evenly, and that pass with the square of the rows. */
  test.each([
    ['at an even pace', 1, 0, 0],
    ['ever more slowly', 0, 1, 0],
    ['both', 0.4, 0.6, 0],
    ['at an even pace, after a while', 1, 0, 400],
    ['ever more slowly, after a while', 0.1, 0.9, 300],
  ])('is never told too short while rows are changed %s', (_, even, squared, before) => {
    const total = 500_000;
    const wholeMs = 60_000;
    const catchUp = new CatchUpEstimator();
    let told: number | null = null;
    for (let done = 0.01; done < 1; done += 0.005) {
      const ms = Math.round(before + wholeMs * (even * done + squared * done * done));
      const lagMs = ms + 200;
      told = catchUp.look({ gtid: 'a:1', rows: Math.round(total * done), ms }, total, lagMs, true);
      if (told === null) expect(ms).toBeLessThan(before + 2_000);
      if (told === null || done < 0.05) continue;
      const left = before + wholeMs - ms;
      expect(told, `at ${done}`).toBeGreaterThanOrEqual(left);
      expect(told, `at ${done}`).toBeLessThan(left * 1.5 + lagMs + 3_000); // nor without any measure
    }
    expect(told).not.toBeNull();
  });

  /**
   * Two replicas on two cores that execute a DELETE of 500,000 rows of a table without a key: rows and ms as status had
   * them.
   */
  const SEEN: readonly [ended: number, looks: readonly (readonly [rows: number, ms: number])[]][] = [
    [
      160_000,
      [
        [14_911, 434],
        [44_886, 2_555],
        [62_326, 4_707],
        [89_031, 9_029],
        [121_908, 11_738],
        [175_052, 17_606],
        [211_333, 29_147],
        [256_812, 47_579],
        [312_000, 67_684],
        [369_232, 85_106],
        [402_958, 105_274],
        [447_415, 126_465],
        [484_207, 147_078],
        [496_471, 157_254],
      ],
    ],
    [
      168_000,
      [
        [16_546, 533],
        [48_701, 2_602],
        [65_596, 4_764],
        [91_756, 9_098],
        [98_296, 11_797],
        [111_177, 17_662],
        [181_184, 29_204],
        [255_289, 47_699],
        [317_621, 67_742],
        [346_237, 85_160],
        [406_024, 105_330],
        [433_618, 126_525],
        [463_767, 147_133],
        [487_273, 162_056],
      ],
    ],
  ];
  test.each(SEEN)('is not told too short of what took %d ms', (ended, looks) => {
    const catchUp = new CatchUpEstimator();
    for (const [rows, ms] of looks) {
      const told = catchUp.look({ gtid: 'a:1', rows, ms }, 500_000, ms, true);
      if (told !== null) expect(told, `after ${ms} ms`).toBeGreaterThanOrEqual(ended - ms);
      if (told !== null) expect(told, `after ${ms} ms`).toBeLessThan(4 * ended);
    }
  });

  test('begins anew with another transaction', () => {
    const catchUp = new CatchUpEstimator();
    catchUp.look({ gtid: 'a:1', rows: 400_000, ms: 10_000 }, 500_000, 0, true);
    expect(catchUp.look({ gtid: 'a:2', rows: 10_000, ms: 1_000 }, 100_000, 0, true)).toBeNull();
    const told = catchUp.look({ gtid: 'a:2', rows: 20_000, ms: 2_000 }, 100_000, 0, true) as number;
    expect(told).toBeGreaterThan(7_900);
  });

  test('totals are bounded', () => {
    const totals = new RowTotals();
    for (let i = 0; i < 300; i += 1) totals.counter(`a:${i}`).done();
    expect(totals.of('a:0')).toBeNull();
    expect(totals.of('a:299')).toBe(0);
  });
});
