import { describe, expect, test } from 'vitest';
import { nodeId } from '../../../../../base/brands.ts';
import { type ForceFacts, forceRefusal, withoutLost } from '../../../../../binlogsvr/core/members/force-quorum.ts';
import type { ReplicatedState } from '../../../../../binlogsvr/core/state/state-types.ts';
import type { StoreName } from '../../../../../binlogsvr/core/state/store-name.ts';
import type { Member } from '../../../../../binlogsvr/core/state/values.ts';

const store = (node: number, storeId = `s${node}`): StoreName => ({ node, storeId });
const voters = (count: number): Member[] =>
  Array.from({ length: count }, (_, i) => ({ node: nodeId(i + 1), storeId: `s${i + 1}` }));
const learner: Member = { node: nodeId(9), storeId: 's9', kind: 'learner' };

function facts(count: number, more: Partial<ForceFacts> = {}): ForceFacts {
  const state = { baseline: {}, members: [...voters(count), learner], configVersion: 4 } as unknown as ReplicatedState;
  return { self: store(1), state, quorum: false, connected: [], configVersion: 4, ...more };
}

describe('voters are given up only', () => {
  test('where the others are no majority', () => {
    expect(forceRefusal([store(2), store(3)], facts(3))).toBe('');
    expect(forceRefusal([store(3)], facts(3))).toContain('are a majority');
    expect(forceRefusal([], facts(3))).toContain('are a majority');
    expect(forceRefusal([store(2), store(3)], facts(3, { quorum: true }))).toContain('nothing to force');
  });

  test('where they are surely lost', () => {
    expect(forceRefusal([store(2), store(3)], facts(3, { connected: [store(3)] }))).toBe(
      'node 3 is not lost: it is connected',
    );
    // A different store of the same node is not the lost one.
    expect(forceRefusal([store(2), store(3)], facts(3, { connected: [store(3, 'fresh')] }))).toBe('');
  });

  test('by an order for these members, of voters by their stores', () => {
    expect(forceRefusal([store(2), store(3)], facts(3, { configVersion: 3 }))).toContain('configuration 3');
    expect(forceRefusal([store(2, 'other'), store(3)], facts(3))).toContain('is not a voter');
    expect(forceRefusal([store(9), store(2), store(3)], facts(3))).toContain('is not a voter');
    expect(forceRefusal([store(1), store(2)], facts(3))).toContain('this node is itself listed as lost');
    expect(forceRefusal([store(2), store(3)], facts(3, { self: store(9) }))).toBe('this node does not vote');
  });

  test('where all who are left together hold what any of them has accepted', () => {
    const lost = [store(3), store(4), store(5)];
    expect(forceRefusal(lost, facts(5))).toBe('node 2 is not listed as lost, but is not connected');
    expect(forceRefusal(lost, facts(5, { connected: [store(2)] }))).toBe('');
    const four = [4, 5, 6, 7].map((node) => store(node));
    expect(forceRefusal(four, facts(7, { connected: [store(2), store(3)] }))).toContain('at most 2 survivors');
  });
});

test('a store that is lost does not count, another one of the same node does', () => {
  const members = [...voters(2), { node: nodeId(3), storeId: 'fresh' }];
  expect(withoutLost(members, [store(2), store(3)]).map(({ node }) => node)).toEqual([1, 3]);
  expect(withoutLost(members, [])).toBe(members);
});

test('half of the voters may go on, but no node of a cluster without a log', () => {
  expect(forceRefusal([store(2)], facts(2))).toBe('');
  expect(forceRefusal([store(3), store(4)], facts(4, { connected: [store(2)] }))).toBe('');
  const state = { ...facts(3).state, baseline: null };
  expect(forceRefusal([store(2), store(3)], facts(3, { state }))).toContain('not been bootstrapped');
});
