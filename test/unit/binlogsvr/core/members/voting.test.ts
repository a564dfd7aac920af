import { expect, it, onTestFinished } from 'vitest';
import { instanceId, nodeId } from '../../../../../base/brands.ts';
import { silentLogger } from '../../../../../base/ports.ts';
import { switchOff } from '../../../../../base/rules.ts';
import { Voting } from '../../../../../binlogsvr/core/members/voting.ts';
import type { PeerHello } from '../../../../../binlogsvr/core/peers/peer-transport.ts';
import { LOG_VERSION } from '../../../../../binlogsvr/core/state/log-version.ts';
import { initialState } from '../../../../../binlogsvr/core/state/state-machine.ts';
import type { ReplicatedState } from '../../../../../binlogsvr/core/state/state-types.ts';
import type { Member } from '../../../../../binlogsvr/core/state/values.ts';
import { MemoryDisk, MemoryLogStore } from '../../../../support/fakes/memory-store.ts';

const FOUNDERS: readonly Member[] = [1, 2, 3].map((node) => ({ node: nodeId(node), storeId: `old-${node}` }));

function stateOf(members: readonly Member[], removed: ReplicatedState['removed']): ReplicatedState {
  return { ...initialState(), baseline: { node: nodeId(1), gtidSet: '' }, members, removed };
}

it('a node that was removed, and comes back with an empty disk, says that it wants to join while it reads its old seat', async () => {
  const self = { node: nodeId(2), storeId: 'new-2' };
  const join = { host: '127.0.0.1', rpc: 17002 };
  const seated = stateOf(FOUNDERS, []);
  const [, second] = FOUNDERS as [Member, Member, Member];
  const gone = stateOf(
    FOUNDERS.filter((each) => each !== second),
    [second],
  );
  const { store } = await MemoryLogStore.open({
    disk: new MemoryDisk(),
    cluster: 'test',
    node: self.node,
    storeId: self.storeId,
    clockWall: () => 0,
  });
  const nodes = FOUNDERS.map(({ node }) => node);
  const options = { store, log: silentLogger, self, nodes, join, addresses: undefined };
  // The node restarted after reading the log only as far as its old membership.
  const voting = await Voting.load(options, seated);
  let state = seated;
  let counted = 0;
  const said: boolean[] = [];
  voting.start({
    state: () => state,
    empty: () => false,
    stopped: () => false,
    voters: () => {
      counted += 1;
    },
    announce: () => said.push(voting.joins(state).joins !== undefined),
    changed: () => {},
    failed: (error) => {
      throw error;
    },
  });
  expect(voting.joins(seated)).toEqual({ joins: join });
  expect(voting.joins(stateOf([{ ...second, storeId: self.storeId }], []))).toEqual({});
  state = gone;
  voting.applied(gone, true);
  await expect.poll(() => counted).toBe(1);
  expect(voting.joins(gone)).toEqual({ joins: join });
  expect(said).toEqual([]); // There was nothing new to announce.
});

it.each([true, false])('who votes after a change (rule change-counts-once-applied: %s)', async (holds) => {
  if (!holds) onTestFinished(switchOff('change-counts-once-applied'));
  const self = FOUNDERS[0] as Member;
  const { store } = await MemoryLogStore.open({
    disk: new MemoryDisk(),
    cluster: 'test',
    node: self.node,
    storeId: self.storeId,
    clockWall: () => 0,
  });
  const before = stateOf(FOUNDERS, []);
  const nodes = FOUNDERS.map(({ node }) => node);
  const options = { store, log: silentLogger, self, nodes, join: undefined, addresses: undefined };
  const voting = await Voting.load(options, before);
  const told: number[][] = [];
  voting.start({
    state: () => before,
    empty: () => false,
    stopped: () => false,
    voters: (voters) => told.push(voters.map(Number)),
    announce: () => {},
    changed: () => {},
    failed: (error) => {
      throw error;
    },
  });
  const after = stateOf(FOUNDERS.slice(0, 2), FOUNDERS.slice(2));
  voting.applied({ ...after, membersSince: instanceId(7) }, true);
  await expect.poll(() => told).toEqual([holds ? [1, 2] : [1, 2, 3]]);
});

it('a stranger is talked to if it wants to join, or if it has a log and this store is empty', async () => {
  const self = { node: nodeId(3), storeId: 'new-3' };
  const { store } = await MemoryLogStore.open({
    disk: new MemoryDisk(),
    cluster: 'test',
    node: self.node,
    storeId: self.storeId,
    clockWall: () => 0,
  });
  const nodes = FOUNDERS.map(({ node }) => node);
  const empty = initialState();
  const options = { store, log: silentLogger, self, nodes, join: undefined, addresses: undefined };
  const voting = await Voting.load(options, empty);
  const hello: PeerHello = {
    node: nodeId(4),
    storeId: 'store-4',
    incarnation: 1,
    durableSeq: 9,
    chosenUpTo: instanceId(9),
    empty: false,
    founders: [],
    leaseAge: null,
    logVersion: LOG_VERSION,
  };
  const unknown = 'node 4 is not known to node 3: it is neither in its configuration nor a member in its log';
  const joins = { host: '127.0.0.1', rpc: 17004 };
  const said = [];
  for (const state of [empty, stateOf(FOUNDERS, [])]) {
    for (const each of [hello, { ...hello, chosenUpTo: instanceId(0) }, { ...hello, joins }]) {
      said.push(voting.objection(each, state, true));
    }
  }
  expect(said).toEqual([null, unknown, 'the cluster has not been bootstrapped yet', unknown, unknown, null]);
  expect(voting.objection({ ...hello, chosenUpTo: instanceId(0) }, empty, false)).toBeNull();
});

it('a stranger that is further in the same log is talked to: it became a member while this node was away', async () => {
  const [first, second, self] = FOUNDERS as [Member, Member, Member];
  const stranger = { node: nodeId(4), storeId: 'store-4' };
  const { store } = await MemoryLogStore.open({
    disk: new MemoryDisk(),
    cluster: 'test',
    node: self.node,
    storeId: self.storeId,
    clockWall: () => 0,
  });
  const state = { ...stateOf(FOUNDERS, []), appliedIndex: instanceId(8) };
  const options = { store, log: silentLogger, self, nodes: FOUNDERS.map(({ node }) => node) };
  const voting = await Voting.load(options, state);
  const hello: PeerHello = {
    ...stranger,
    incarnation: 1,
    durableSeq: 9,
    chosenUpTo: instanceId(9),
    empty: false,
    founders: [],
    leaseAge: null,
    logVersion: LOG_VERSION,
    members: [stranger, self],
  };
  const talks = (said: Partial<PeerHello>, at = state, by = voting): boolean =>
    by.objection({ ...hello, ...said }, at, true) === null;
  expect(talks({})).toBe(true);
  expect(talks({ members: [stranger, first] }), 'by a store of another member').toBe(true);
  expect(talks({ chosenUpTo: instanceId(8) }), 'nothing to tell').toBe(false);
  expect(talks({ members: [stranger, { ...self, storeId: 'other-3' }] }), 'another cluster').toBe(false);
  const forked = { members: [stranger, second, self] };
  expect(talks(forked, { ...state, members: [self], removed: [first, second] }), 'of the lost majority').toBe(false);
  const forcing = await Voting.load({ ...options, lost: [first, second] }, state);
  expect(talks(forked, state, forcing), 'before the log has removed it').toBe(false);
});

it('what waits for the changes of the voters to be on disk does so, and does not happen where that fails', async () => {
  const self = FOUNDERS[0] as Member;
  const disk: { go: () => void; fail: (error: Error) => void } = { go: () => {}, fail: () => {} };
  let slow = false;
  const { store } = await MemoryLogStore.open({
    disk: new MemoryDisk(),
    cluster: 'test',
    node: self.node,
    storeId: self.storeId,
    clockWall: () => 0,
  });
  const put = store.putMeta.bind(store);
  store.putMeta = async (key, json) => {
    if (slow) await new Promise<void>((resolve, reject) => Object.assign(disk, { go: resolve, fail: reject }));
    return put(key, json);
  };
  const before = stateOf(FOUNDERS, []);
  const nodes = FOUNDERS.map(({ node }) => node);
  const options = { store, log: silentLogger, self, nodes, join: undefined, addresses: undefined };
  const voting = await Voting.load(options, before);
  const happened: string[] = [];
  let stopped = false;
  voting.start({
    state: () => before,
    empty: () => false,
    stopped: () => stopped,
    voters: () => happened.push('counts'),
    announce: () => {},
    changed: () => {},
    failed: () => {
      stopped = true;
      happened.push('failed');
    },
  });
  voting.onceSaved(() => happened.push('at once'));
  expect(happened).toEqual(['at once']);
  slow = true;
  const after = stateOf(FOUNDERS.slice(0, 2), FOUNDERS.slice(2));
  voting.applied({ ...after, membersSince: instanceId(7) }, true);
  voting.onceSaved(() => happened.push('promised'));
  await expect.poll(() => happened).toEqual(['at once']);
  for (let puts = 0; puts < 2; puts += 1) {
    disk.go();
    await new Promise(setImmediate);
  }
  await expect.poll(() => happened).toEqual(['at once', 'counts', 'promised']);
  voting.applied({ ...before, membersSince: instanceId(9) }, true);
  voting.onceSaved(() => happened.push('never'));
  await new Promise(setImmediate);
  disk.fail(new Error('no space'));
  await expect.poll(() => happened).toEqual(['at once', 'counts', 'promised', 'failed']);
  await new Promise(setImmediate);
  expect(happened).not.toContain('never');
});
