// Checks what the leader proposes without being asked.

import { describe, expect, test } from 'vitest';
import { nodeId } from '../../../../../base/brands.ts';
import { PhxError } from '../../../../../base/errors.ts';
import { NO_HISTORY } from '../../../../../base/history/lineage.ts';
import { Membership } from '../../../../../binlogsvr/core/members/membership-service.ts';
import type { ReplicatedState } from '../../../../../binlogsvr/core/state/state-types.ts';
import { addressOf, helloOf, memberOf, storeOf } from '../history/scene.ts';
import { Leader } from './leader.ts';

function ticking(state: Partial<ReplicatedState> = {}): Leader {
  const leader = new Leader(state);
  const membership = new Membership(leader.port());
  leader.tick = (now) => membership.tick(now);
  return leader;
}

async function kindsWithin(ms: number, leader: Leader): Promise<readonly string[]> {
  await leader.run(ms);
  return leader.proposed.map(({ kind }) => kind);
}

const MARK = { kind: 'markHistory', nonce: 2 ** 31 - 1 };
const MOVED = { address: addressOf(2, 'new') };

const join = (leader: Leader): void => leader.connect(4, { joins: addressOf(4) });
const move = (leader: Leader): void => leader.connect(2, MOVED);

describe.each<[string, Partial<ReplicatedState>, (leader: Leader) => unknown, object]>([
  ['a node joins', {}, join, { kind: 'addLearner', member: memberOf(4, { kind: 'learner' }), configVersion: 4 }],
  ['a node has moved', {}, move, { kind: 'replaceMember', node: 2, member: memberOf(2, MOVED), configVersion: 4 }],
  ['all nodes know the next log version', { logVersion: 4 }, () => {}, { kind: 'beginVersion5' }],
  ['the log has no history yet', { history: NO_HISTORY }, () => {}, MARK],
  ['another history was met', {}, (leader) => Object.assign(leader.history, { wantsMark: true }), MARK],
])('if %s', (_, state, happen, value) => {
  test('only the leader writes that to the log, and only once', async () => {
    const leader = ticking(state);
    happen(leader);
    leader.leading = false;
    expect(await kindsWithin(100, leader)).toEqual([]);
    leader.leading = true;
    await leader.run(2500);
    expect(leader.proposed).toEqual([value]);
  });

  test('it tries again after a failure, but not at once', async () => {
    const leader = ticking(state);
    happen(leader);
    leader.choose = () => Promise.reject(new PhxError('TIMEOUT', 'no answer'));
    expect(await kindsWithin(400, leader)).toHaveLength(1);
    await leader.run(2000);
    expect(leader.proposed.slice(0, 2)).toEqual([value, value]);
  });
});

test('nothing is written before the baseline', async () => {
  const leader = ticking({ baseline: null, history: NO_HISTORY, logVersion: 0 });
  join(leader);
  move(leader);
  expect(await kindsWithin(100, leader)).toEqual([]);
});

test('a log gets its history before the next version', async () => {
  const leader = ticking({ history: NO_HISTORY, logVersion: 3 });
  expect(await kindsWithin(200, leader)).toEqual(['markHistory', 'beginVersion5']);
});

test.each<[string, (leader: Leader) => unknown]>([
  ['runs an older build', (leader) => leader.connect(3, { logVersion: 4 })],
  ['is away', (leader) => leader.peers.delete(3)],
])('the log version stays while a member %s', async (_, happen) => {
  const leader = ticking({ logVersion: 4 });
  happen(leader);
  expect(await kindsWithin(100, leader)).toEqual([]);
});

test('no node is admitted that does not ask for it, is a member, or was removed', async () => {
  const leader = ticking({ removed: [storeOf(5)] });
  leader.connect(4);
  for (const node of [2, 5]) leader.connect(node, { joins: addressOf(node) });
  expect(await kindsWithin(100, leader)).toEqual([]);
});

test('a new store, a joining node and a move are written one after the other', async () => {
  const leader = ticking();
  const pending: (() => void)[] = [];
  leader.choose = (value) => new Promise((resolve) => pending.push(() => resolve(leader.apply(value))));
  leader.connect(3, { storeId: 'fresh' });
  join(leader);
  move(leader);
  const kinds = ['replaceStore', 'addLearner', 'replaceMember'];
  for (const count of [1, 2, 3]) {
    expect(await kindsWithin(600, leader)).toEqual(kinds.slice(0, count));
    pending.shift()?.();
  }
  await leader.run(100);
  expect(leader.state.configVersion).toBe(7);
});

test("a node that has taken another's address is recorded after that one, also if it is the leader", async () => {
  const leader = ticking();
  leader.hello = helloOf(1, { address: addressOf(2) });
  move(leader);
  await leader.run(1000);
  expect(leader.proposed).toMatchObject([{ node: nodeId(2) }, { node: nodeId(1), member: { address: addressOf(2) } }]);
});
