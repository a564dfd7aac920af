import { expect, it } from 'vitest';
import { type CheckStatus, checkText, type DifferenceStatus } from '../../../../observe/status/data/check-status.ts';

const AT = '1970-01-01T00:00:00.000Z';
const DIFFERENCE: DifferenceStatus = {
  table: 'd.t',
  aspect: 'rows',
  groups: [[1, 3], [2]],
  what: 'other rows',
  master: 1,
  since: AT,
};

const textAfter = (found: number, more: Partial<CheckStatus>): string =>
  checkText({
    off: null,
    stalled: null,
    survivesFailover: true,
    pass: null,
    lastPass: {
      beganAt: AT,
      endedAt: AT,
      tables: 2,
      rows: 9,
      differences: found,
      leftOut: [],
      skipped: [],
      skippedCount: 0,
    },
    differences: [],
    differing: [],
    formerMasters: [],
    repair: null,
    unproved: null,
    ...more,
  });

it('does not say of a node that differs that it has yet to be compared', () => {
  const text = (...nodes: number[]): string =>
    textAfter(0, {
      differences: [DIFFERENCE],
      differing: [2],
      unproved: { nodes, tables: ['d.t'], count: 1, formerMasters: [] },
    });
  expect(text(2)).not.toContain('yet to be compared');
  expect(text(2, 3)).toContain('Node 3 has yet to be compared with the master in d.t.');
});

it('does not report the differences of the last pass once they are repaired', () => {
  expect(textAfter(1, { differences: [DIFFERENCE] })).toMatch(/found 1 difference \(2 tables and 9 rows in 0 ms\)\.$/);
  expect(textAfter(2, { differences: [DIFFERENCE] })).toMatch(/found 2 differences .* Only 1 is left\.$/);
  expect(textAfter(1, {})).toBe(
    'The last background comparison of the nodes ended at 1970-01-01 00:00:00Z (2 tables and 9 rows in 0 ms). The nodes no longer differ in what it found.',
  );
});
