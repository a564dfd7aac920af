import { describe, expect, test } from 'vitest';
import { epochOf, instanceId, nodeId } from '../../../../../base/brands.ts';
import {
  MEMBERS_MAX,
  memberOf,
  memberStatus,
  REMOVED_MAX,
  sameStores,
  VOTERS_MAX,
  votersOf,
} from '../../../../../binlogsvr/core/state/membership.ts';
import { apply, initialState, stateFromJson, stateToJson } from '../../../../../binlogsvr/core/state/state-machine.ts';
import type { Applied, ReplicatedState } from '../../../../../binlogsvr/core/state/state-types.ts';
import type { ElectionRule, LogValue, Member, MemberKind } from '../../../../../binlogsvr/core/state/values.ts';

const founders = [1, 2, 3].map((n): Member => ({ node: nodeId(n), storeId: `s${n}` }));
const member = (n: number, kind: MemberKind = 'voter', election: ElectionRule = 'neutral', storeId = `s${n}`): Member =>
  memberOf({ node: nodeId(n), storeId }, kind, election, { host: '127.0.0.1', rpc: 17000 + n });

const baseline: LogValue = { kind: 'baseline', node: nodeId(1), gtidSet: '', members: founders };
const elect = (node: number, basedOnEpoch = 0): LogValue => ({
  kind: 'elect',
  node: nodeId(node),
  basedOnEpoch: epochOf(basedOnEpoch),
  executedUpTo: instanceId(9999),
});

type Change = (state: ReplicatedState) => LogValue;
const at = (state: ReplicatedState) => ({ configVersion: state.configVersion });
const addMember =
  (each: Member): Change =>
  (state) => ({ kind: 'addMember', member: each, ...at(state) });
const addLearner =
  (each: Member): Change =>
  (state) => ({ kind: 'addLearner', member: each, ...at(state) });
const remove =
  (node: number): Change =>
  (state) => ({ kind: 'removeMember', node: nodeId(node), ...at(state) });
const replace =
  (node: number, each: Member): Change =>
  (state) => ({ kind: 'replaceMember', node: nodeId(node), member: each, ...at(state) });
const rule =
  (node: number, election: ElectionRule): Change =>
  (state) => ({ kind: 'setElection', node: nodeId(node), election, ...at(state) });

const maintenance =
  (node: number, on: boolean): Change =>
  (state) => ({ kind: 'setMaintenance', node: nodeId(node), on, ...at(state) });

function step(state: ReplicatedState, value: LogValue | Change): { state: ReplicatedState; applied: Applied } {
  return apply(state, instanceId(state.appliedIndex + 1), typeof value === 'function' ? value(state) : value);
}

function grow(state: ReplicatedState, ...values: (LogValue | Change)[]): ReplicatedState {
  for (const value of values) {
    const result = step(state, value);
    expect(result.applied.accepted, result.applied.reason).toBe(true);
    state = result.state;
  }
  return state;
}

const founded = grow(initialState(), baseline);
/** Node 1 is master of epoch 1. */
const open = grow(founded, elect(1));
const learner4 = grow(open, addLearner(member(4, 'learner')));

describe('maintenance', () => {
  const resting = grow(open, maintenance(2, true));
  const refusal = (state: ReplicatedState, value: LogValue | Change) => {
    const { applied } = step(state, value);
    expect(applied.accepted).toBe(false);
    return applied.reason;
  };

  test('keeps the vote and the rule, and is undone by its end', () => {
    expect(votersOf(resting.members)).toHaveLength(3);
    expect(resting.membersSince).toBe(open.membersSince);
    const preferred = grow(resting, rule(2, 'prefer'));
    expect(preferred.members[1]).toMatchObject({ election: 'prefer', maintenance: true });
    expect(grow(preferred, maintenance(2, false)).members[1]).toEqual({ ...founders[1], election: 'prefer' });
    expect(stateFromJson(stateToJson(resting)).members).toEqual(resting.members);
  });

  test('who is in it is not elected', () => {
    const closed = grow(resting, { kind: 'fence', epoch: epochOf(1), basedOnRenewal: 0, by: nodeId(1), release: true });
    expect(refusal(closed, elect(2, 1))).toBe('node 2 is in maintenance');
    expect(grow(closed, elect(3, 1)).master).toBe(3);
    const to = { kind: 'transfer' as const, epoch: epochOf(1), to: nodeId(2), executedUpTo: instanceId(9999) };
    expect(refusal(resting, to)).toBe('node 2 is in maintenance');
  });

  test('is refused for the master, twice, of a stranger, and where nobody would be left', () => {
    expect(refusal(open, maintenance(1, true))).toContain('run a switchover first');
    expect(refusal(resting, maintenance(2, true))).toBe('node 2 is already in maintenance');
    expect(refusal(open, maintenance(2, false))).toBe('node 2 is not in maintenance');
    expect(refusal(open, maintenance(9, true))).toBe('node 9 is not a member');
    const one = grow(open, rule(3, 'never'), rule(1, 'never'));
    expect(refusal(one, maintenance(2, true))).toBe('no remaining member could become master');
  });
});

describe('accepted', () => {
  test.each<[string, ReplicatedState, Change, readonly Member[]]>([
    ['a learner', open, addLearner(member(4, 'learner')), [...founders, member(4, 'learner')]],
    ['a learner becomes a voter', learner4, addMember(member(4)), [...founders, member(4)]],
    ['a learner becomes a witness', learner4, addMember(member(4, 'witness')), [...founders, member(4, 'witness')]],
    ['a voter nobody knew', open, addMember(member(4, 'voter', 'prefer')), [...founders, member(4, 'voter', 'prefer')]],
    ['a removal', open, remove(3), founders.slice(0, 2)],
    ['the removal of a learner', learner4, remove(4), founders],
    [
      'a learner takes a seat',
      learner4,
      replace(3, member(4)),
      [founders[0] as Member, founders[1] as Member, member(4)],
    ],
    [
      'a node takes its own seat with another store',
      open,
      replace(3, member(3, 'voter', 'neutral', 'fresh')),
      [...founders.slice(0, 2), member(3, 'voter', 'neutral', 'fresh')],
    ],
    ['the master moves to another address', open, replace(1, member(1)), [member(1), ...founders.slice(1)]],
    [
      'an election rule',
      open,
      rule(2, 'never'),
      [founders[0] as Member, { ...(founders[1] as Member), election: 'never' }, founders[2] as Member],
    ],
    ['the usual rule again', grow(open, rule(2, 'prefer')), rule(2, 'neutral'), founders],
  ])('%s', (_, state, change, members) => {
    const next = grow(state, change);
    expect(next.members).toEqual(members);
    expect(next.configVersion).toBe(state.configVersion + 1);
    expect(stateFromJson(stateToJson(next))).toEqual(next);
    // Nothing else changes: who is master, and what of the data is accepted.
    const aside = { members: [], removed: [], membersSince: 0, configVersion: 0, appliedIndex: 0 };
    expect({ ...next, ...aside }).toEqual({ ...state, ...aside });
    const voters = (each: ReplicatedState) => votersOf(each.members).map(({ node, storeId }) => `${node} ${storeId}`);
    const changed = voters(next).join() !== voters(state).join();
    expect(next.membersSince).toBe(changed ? next.appliedIndex : state.membersSince);
    // The same value again names a configuration that is no more.
    const again = step(next, change(state));
    expect(again.applied).toMatchObject({ accepted: false, code: 'NOT_SUCCESSOR' });
    expect(again.state).toEqual({ ...next, appliedIndex: next.appliedIndex + 1 });
  });

  test('a removed store is remembered, a bounded number of them', () => {
    let state = grow(open, remove(3));
    expect(state.removed).toEqual([{ node: 3, storeId: 's3' }]);
    for (let i = 0; i < REMOVED_MAX; i += 1) {
      state = grow(state, addMember(member(3, 'voter', 'neutral', `fresh${i}`)), remove(3));
    }
    expect(state.removed).toHaveLength(REMOVED_MAX);
    expect(state.removed.at(-1)).toEqual({ node: 3, storeId: `fresh${REMOVED_MAX - 1}` });
    expect(state.removed.at(0)).toEqual({ node: 3, storeId: 'fresh0' });
  });

  test('a replaced store is remembered as removed, unless it has only moved', () => {
    const replacements = [member(4), member(3, 'voter', 'neutral', 'fresh'), member(3)];
    const gone = [{ node: 3, storeId: 's3' }];
    expect(replacements.map((each) => grow(open, replace(3, each)).removed)).toEqual([gone, gone, []]);
  });

  test('a newcomer may have the address of the member that it replaces, and the port of another host', () => {
    const placed = (n: number, host: string): Member => ({ ...member(n), address: { host, rpc: 1 } });
    const state = grow(open, addMember(placed(4, 'a')), addMember(placed(5, 'b')), replace(4, placed(6, 'a')));
    expect(state.members.map(({ node }) => node)).toEqual([1, 2, 3, 6, 5]);
  });

  test('whose epoch is closed may be removed though it was the last master', () => {
    const closed = grow(open, { kind: 'fence', epoch: epochOf(1), basedOnRenewal: 0, by: nodeId(2), release: false });
    expect(grow(closed, remove(1)).members).toEqual(founders.slice(1));
  });
});

describe('refused, and nothing changes', () => {
  const witness = grow(open, addMember(member(4, 'witness')));
  const only1 = grow(open, rule(2, 'never'), rule(3, 'never'));
  const removed3 = grow(open, remove(3));
  const full = Array.from({ length: VOTERS_MAX - 3 }, (_, i) => addMember(member(10 + i)));
  const crowd = Array.from({ length: MEMBERS_MAX - 3 }, (_, i) => addLearner(member(10 + i, 'learner')));
  test.each<[string, ReplicatedState, LogValue | Change, RegExp]>([
    ['a change of another configuration', open, { ...remove(3)(open), configVersion: 7 } as LogValue, /current one is/],
    ['a change before the baseline', initialState(), remove(3), /no baseline/],
    ['a voter again', open, addMember(member(3)), /already a voter/],
    ['a voter as a learner', open, addLearner(member(3, 'learner')), /already a voter/],
    ['a learner again', learner4, addLearner(member(4, 'learner')), /already a learner/],
    ['a learner by addMember', open, addMember(member(4, 'learner')), /cannot be added by addMember/],
    ['a voter by addLearner', open, addLearner(member(4)), /cannot be added by addLearner/],
    [
      'a learner with another store',
      learner4,
      addMember(member(4, 'voter', 'neutral', 'other')),
      /has store s4, not other/,
    ],
    ['a store of another node', open, addMember(member(4, 'voter', 'neutral', 's2')), /already belongs to node 2/],
    ['a newcomer without an address', open, addMember({ node: nodeId(4), storeId: 's4' }), /no address/],
    [
      'a port that is none',
      open,
      addMember({ ...member(4), address: { host: 'h', rpc: 65536 } }),
      /no address that other nodes/,
    ],
    [
      'an address in use',
      learner4,
      addMember({ ...member(5), address: { host: '127.0.0.1', rpc: 17004 } }),
      /address of node 4/,
    ],
    ['node id 0', open, addMember(member(0)), /not a valid node id/],
    ['node id 256', open, addMember(member(256)), /not a valid node id/],
    ['no store id', open, addMember(member(4, 'voter', 'neutral', '')), /not a valid store id/],
    ['one voter too many', grow(open, ...full), addMember(member(99)), /at most 9 voters/],
    ['one member too many', grow(open, ...crowd), addLearner(member(99, 'learner')), /at most 32 members/],
    ['a removed store as it was', removed3, addMember(member(3)), /empty data directory/],
    ['a removed store as a learner', removed3, addLearner(member(3, 'learner')), /empty data directory/],
    ['the removal of a stranger', open, remove(9), /not a member/],
    ['the removal of the master', open, remove(1), /run a switchover first/],
    ['the replacement of the master', open, replace(1, member(4)), /run a switchover first/],
    [
      'the removal of the last electable',
      grow(founded, rule(2, 'never'), rule(3, 'never')),
      remove(1),
      /become master/,
    ],
    ['the replacement of a stranger', open, replace(9, member(4)), /not a member/],
    ['a removed store in the seat of another', removed3, replace(2, member(3)), /empty data directory/],
    [
      'a learner with another store in the seat of a voter',
      learner4,
      replace(3, member(4, 'voter', 'neutral', 'other')),
      /has store s4, not other/,
    ],
    ['a witness in the seat of the last electable', only1, replace(1, member(1, 'witness')), /become master/],
    ['a voter in the seat of another', open, replace(3, member(2)), /already a voter/],
    ['a learner in the seat of a voter', open, replace(3, member(4, 'learner')), /cannot replace node/],
    ['a voter in the seat of a learner', learner4, replace(4, member(5)), /cannot replace node/],
    ['a witness as the last electable', only1, rule(1, 'never'), /become master/],
    ['the rule of a witness', witness, rule(4, 'prefer'), /witness/],
    ['the rule of a stranger', open, rule(9, 'never'), /not a member/],
    ['the rule there is', open, rule(2, 'neutral'), /already neutral/],
  ])('%s', (_, state, change, reason) => {
    const { state: next, applied } = step(state, change);
    expect(applied).toMatchObject({ accepted: false, transactions: [] });
    expect(applied.reason).toMatch(reason);
    expect(next).toEqual({ ...state, appliedIndex: state.appliedIndex + 1 });
  });
});

describe('who is elected', () => {
  const mixed = grow(founded, addMember(member(4, 'witness')), addLearner(member(5, 'learner')), rule(3, 'never'));
  test.each([
    [4, /witness/],
    [5, /learner/],
    [3, /never elected/],
    [9, /not a member/],
  ])('not node %i', (node, reason) => {
    expect(step(mixed, elect(node)).applied).toMatchObject({ accepted: false, reason: expect.stringMatching(reason) });
    const master = grow(mixed, elect(1));
    const transfer: LogValue = {
      kind: 'transfer',
      epoch: epochOf(1),
      to: nodeId(node),
      executedUpTo: instanceId(9999),
    };
    const { applied, state } = step(master, transfer);
    expect(applied).toMatchObject({ accepted: false, reason: expect.stringMatching(reason) });
    expect(state).toMatchObject({ epoch: 1, master: 1, open: true });
  });
});

describe('what older versions wrote', () => {
  test('a saved state without the newer fields is that of neutral voters', () => {
    const { removed: _, membersSince: __, ...old } = JSON.parse(stateToJson(grow(open, remove(3))));
    const state = stateFromJson(JSON.stringify(old));
    expect(state.members).toEqual(founders.slice(0, 2));
    expect(state.removed).toEqual([]);
  });

  test('a state without newer things is written as it was', () => {
    expect(Object.keys(JSON.parse(stateToJson(open)))).not.toContain('removed');
    expect(JSON.parse(stateToJson(open)).members[0]).toEqual({ node: 1, storeId: 's1' });
  });
});

test('two lists have the same stores only if neither has one that the other lacks', () => {
  const lists = [founders.toReversed(), founders.slice(1), [...founders, member(4)], founders.with(0, member(4))];
  expect(lists.map((list) => sameStores(list, founders))).toEqual([true, false, false, false]);
});

test('a view shows the rules and the address of a member, and the defaults of a founder', () => {
  const ports = { rw: 1, ro: 2, dump: 3, mysql: 4, http: 5 };
  const rules = { kind: 'learner', election: 'never', maintenance: true } as const;
  const id = { node: nodeId(4), storeId: 's4' };
  const address = { host: 'h', rpc: 6 };
  expect(memberStatus({ ...id, ...rules, address: { ...address, ports } })).toEqual({
    ...id,
    ...rules,
    ...address,
    ...ports,
  });
  expect(memberStatus(id)).toMatchObject({ kind: 'voter', election: 'neutral', maintenance: false, host: '', rw: 0 });
  expect(memberOf(id, 'witness', 'prefer', null)).toStrictEqual({ ...id, kind: 'witness' });
});
