import { expect, it } from 'vitest';
import { type CheckState, NO_CHECK_STATE } from '../../../../base/check/check-state.ts';
import { NO_END } from '../../../../base/check/fault.ts';
import { followFaults } from '../../../../node/check/faults.ts';

it('ends wrong data with its fault, and counts the last transaction too for a node that was re-cloned or has left', () => {
  const [mended, cloned, left] = [2, 3, 4];
  const wrong = [mended, cloned, left].map((node) => ({ node, cloneId: 0, until: NO_END }));
  const record = { upTo: 0, attachId: 0, clonedAt: 0 };
  const state: CheckState = {
    ...NO_CHECK_STATE,
    clones: { [cloned]: 7 },
    proof: { nodes: { 1: record, [mended]: record, [cloned]: record }, subjects: [], count: 0, authors: [] },
    faults: [{ tables: ['s.t'], after: 3, upTo: 4, wrong, isActive: true }],
  };
  expect(followFaults(state, { kind: 'equal' }, 1, 9)).toMatchObject([
    { isActive: false, wrong: [{ until: 9 }, { until: 10 }, { until: 10 }] },
  ]);
});
