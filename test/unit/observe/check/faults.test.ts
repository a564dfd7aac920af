import { expect, it } from 'vitest';
import { type CheckState, NO_CHECK_STATE } from '../../../../base/check/check-state.ts';
import { NO_END } from '../../../../base/check/fault.ts';
import { followFaults } from '../../../../observe/check/faults.ts';
import { MINUTE, Scene } from './scene.ts';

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

it('does not widen a fault when a pass finds its difference again between two repairs', async () => {
  const scene = new Scene({ other: 1 });
  const { nodes } = scene;
  scene.elect(3);
  await scene.until(({ last }) => last);
  scene.write('other');
  for (const [node, tables] of nodes.data) tables.set('z', [node === 3 ? 'same' : 'other']);
  scene.define('z');
  await scene.proved(3_000);
  nodes.data.set(1, structuredClone(nodes.data.get(3)!));
  nodes.clones.set(1, { cloneId: 7, donor: 3 });
  nodes.starts.set(1, { id: 7, position: nodes.position });
  scene.write('other');
  await scene.clock.pass(10 * MINUTE);
  expect(scene.state.faults).toMatchObject([{ after: 1, upTo: 2, isActive: true }]);
});
