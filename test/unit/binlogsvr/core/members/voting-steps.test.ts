// Checks that each step of the bootstrap, and each change of the voters, is on disk before it takes effect.

import { describe, expect, test } from 'vitest';
import { instanceId, monoMs, nodeId } from '../../../../../base/brands.ts';
import { silentLogger } from '../../../../../base/ports.ts';
import { Voting, type VotingOptions } from '../../../../../binlogsvr/core/members/voting.ts';
import { initialState, stateToJson } from '../../../../../binlogsvr/core/state/state-machine.ts';
import type { ReplicatedState } from '../../../../../binlogsvr/core/state/state-types.ts';
import type { Member } from '../../../../../binlogsvr/core/state/values.ts';
import { MemoryDisk } from '../../../../support/fakes/memory-store.ts';
import {
  addressOf,
  helloOf,
  lineageTo,
  MEMBERS,
  memberOf,
  reopen,
  settled,
  stateOf,
  storeOf,
} from '../history/scene.ts';

const FOUNDERS = [1, 2, 3].map((node) => storeOf(node));
const ALONE = { nodes: [nodeId(1)] };

/** Returns the state just after instance `since` has set these members. */
const changedAt = (since: number, members: readonly Member[]): ReplicatedState =>
  stateOf(lineageTo(since), { members, membersSince: instanceId(since) });

const FIRST = stateOf(lineageTo(5));

/** Starts node 1. Each of its writes waits until the test calls `sync`. `told` is what the Paxos core has heard. */
async function started(state: ReplicatedState, more: Partial<VotingOptions> = {}, disk = new MemoryDisk()) {
  const writes: PromiseWithResolvers<void>[] = [];
  const store = await reopen(disk, () => {
    const write = Promise.withResolvers<void>();
    writes.push(write);
    return write.promise;
  });
  const nodes = FOUNDERS.map(({ node }) => node);
  const voting = await Voting.load({ store, log: silentLogger, self: storeOf(1), nodes, ...more }, state);
  const node = { stopped: false, announced: 0, failures: [] as unknown[] };
  const told: [voters: string, mayVote: boolean, upTo: number][] = [];
  voting.start({
    state: () => state,
    empty: () => true,
    stopped: () => node.stopped,
    voters: (voters, mayVote, upTo) => told.push([voters.join(), mayVote, upTo]),
    announce: () => (node.announced += 1),
    changed: () => {},
    failed: (error) => node.failures.push(error),
  });
  const sync = async (count = 1): Promise<void> => {
    await settled();
    for (let i = 0; i < count; i += 1) {
      writes.shift()?.resolve();
      await settled();
    }
  };
  return { voting, node, told, writes, sync, disk };
}

describe('the bootstrap', () => {
  test('takes each step once, and shows it to the peers and the core only when it is on disk', async () => {
    const { voting, node, told, writes, sync, disk } = await started(initialState());
    const shown = () => ({ ...voting.founding, mayVote: voting.current.mayVote, announced: node.announced });
    const stored = (): unknown => JSON.parse(disk.meta.get('founding') ?? '');
    for (const peer of [2, 3]) voting.met(helloOf(peer));
    // A store that is binding itself to one list must not begin with another.
    voting.met(helloOf(3, { storeId: 'wiped' }));
    await sync(0);
    expect([shown(), writes.length]).toEqual([{ founders: [], founded: false, mayVote: false, announced: 0 }, 1]);
    await sync();
    expect(stored()).toEqual({ kind: 'bound', founders: FOUNDERS });
    for (const peer of [2, 3]) voting.met(helloOf(peer, { founders: FOUNDERS }));
    await sync(0);
    expect(shown()).toEqual({ founders: FOUNDERS, founded: false, mayVote: false, announced: 1 });
    expect(told.filter(([, mayVote]) => mayVote)).toEqual([]);
    await sync();
    expect(stored()).toEqual({ kind: 'confirmed', founders: FOUNDERS });
    expect(shown()).toEqual({ founders: FOUNDERS, founded: true, mayVote: true, announced: 2 });
    expect([told.at(-1), writes]).toEqual([['1,2,3', true, 0], []]);
  });

  test('goes on after a restart from the step that is on disk, and takes no other log from then on', async () => {
    const first = await started(initialState(), ALONE);
    await first.sync();
    const addresses = new Map([[nodeId(1), addressOf(1)]]);
    const { voting } = await started(initialState(), { addresses }, first.disk);
    expect(voting.founding).toEqual({ founders: [memberOf(1)], founded: false });
    const stranger = (members: readonly Member[]) => helloOf(4, { chosenUpTo: 9, members });
    expect(voting.objection(stranger([storeOf(4)]), initialState(), true)).toContain('is not known');
    expect(voting.objection(stranger([storeOf(1), storeOf(4)]), initialState(), true)).toBeNull();
  });

  test.each<[string, Partial<VotingOptions>, ReplicatedState, boolean]>([
    ['is new', {}, initialState(), true],
    ['has the data of an earlier cluster', { hasEarlierData: true }, initialState(), false],
    ['has been in a cluster', { wasInCluster: true }, initialState(), false],
    ['wants to join', { join: addressOf(1) }, initialState(), false],
    ['has learned a log', {}, FIRST, false],
  ])('of a node that %s', async (_, options, state, isFounded) => {
    const { voting, sync } = await started(state, { ...ALONE, ...options });
    await sync(2);
    expect(voting.founding).toEqual({ founders: isFounded ? [storeOf(1)] : [], founded: isFounded });
  });

  test('does not begin with a store that replaces a damaged one', async () => {
    const disk = new MemoryDisk();
    disk.meta.set('amnesiac', 'a checksum is wrong');
    const { voting, sync } = await started(initialState(), ALONE, disk);
    await sync(2);
    expect(voting.founders).toEqual([]);
    expect(voting.current).toMatchObject({ mayVote: false, reason: expect.stringContaining('a checksum is wrong') });
  });

  test('of a lone node begins only when it has listened for the whole time', async () => {
    const { voting, sync } = await started(initialState(), { ...ALONE, listenMs: 3000 });
    const mayVote = [];
    for (const now of [50_000, 52_999, 53_000]) {
      voting.tick(monoMs(now));
      await sync(2);
      mayVote.push(voting.current.mayVote);
    }
    expect(mayVote).toEqual([false, false, true]);
  });

  test.each(['fails', 'stops'])('goes no further if the node %s during a write', async (what) => {
    const { voting, node, told, writes, sync } = await started(initialState(), ALONE);
    await sync();
    if (what === 'fails') writes.shift()?.reject(new Error('no space'));
    else node.stopped = true;
    await sync();
    expect([voting.current.mayVote, told.at(-1)?.[1], node.announced]).toEqual([false, false, 1]);
    expect(node.failures).toHaveLength(what === 'fails' ? 1 : 0);
  });
});

describe('a change of the voters', () => {
  const SECOND = changedAt(10, MEMBERS.slice(0, 2));
  const storesAt = (voting: Voting) => [7, 11].map((i) => voting.votersAt(instanceId(i))?.length);

  test('counts when it is on disk, and later changes wait behind it', async () => {
    const { voting, told, sync, disk } = await started(FIRST);
    const withLearner = { ...SECOND, members: [...SECOND.members, memberOf(4, { kind: 'learner' })] };
    expect(voting.settled).toBe(true);
    voting.applied(SECOND, true);
    voting.applied(withLearner, false);
    voting.installed(changedAt(20, [memberOf(2)]));
    await sync();
    expect([voting.settled, voting.nodes, told]).toEqual([false, [1, 2, 3], []]);
    await sync();
    expect([voting.settled, disk.meta.get('config-state')]).toEqual([true, stateToJson(SECOND)]);
    expect(told).toEqual([
      ['1,2', true, 10],
      ['2', false, 20],
    ]);
  });

  test('is answered also if the log has refused it, and so is a snapshot with the same voters', async () => {
    const { voting, told, sync } = await started(FIRST);
    voting.applied(FIRST, true);
    await sync();
    voting.installed(stateOf(lineageTo(30)));
    expect(told.map(([, , upTo]) => upTo)).toEqual([5, 30]);
  });

  test('leaves it known after a restart who decided before it, which a snapshot does not tell', async () => {
    const first = await started(FIRST);
    first.voting.applied(SECOND, true);
    await first.sync(2);
    const { voting } = await started(SECOND, {}, first.disk);
    expect(storesAt(voting)).toEqual([3, 2]);
    voting.installed(changedAt(20, MEMBERS));
    expect(storesAt(voting)).toEqual([undefined, undefined]);
  });

  test('has no effect in a node that has stopped in the meantime', async () => {
    const { voting, node, told, sync } = await started(FIRST);
    voting.applied(SECOND, true);
    voting.onceSaved(() => node.failures.push('it has acted'));
    node.stopped = true;
    await sync(2);
    expect([told, node.failures]).toEqual([[], []]);
  });

  test('reaches the core at once if it needs no write, as with the baseline', async () => {
    const { voting, told } = await started(initialState());
    voting.applied(FIRST, false);
    voting.applied(changedAt(10, [...MEMBERS, memberOf(4)]), false);
    expect(told).toEqual([
      ['1,2,3', true, 5],
      ['1,2,3,4', true, 10],
    ]);
  });
});

describe('of four voters, a learner and a removed node', () => {
  const members = [...MEMBERS, memberOf(4), memberOf(5, { kind: 'learner' })];
  const state = stateOf(lineageTo(5), { members, removed: [storeOf(6)] });

  test.each([
    ['s1', ['s2', 's3'], true],
    ['s1', ['s2'], false],
    ['s1', ['s2', 'fresh', 's3', 's5', 's6'], false],
    ['fresh', ['s2', 's3'], false],
    ['fresh', ['s2', 's3', 's4'], true],
  ])('only the stores in the log make a majority (%s with %j)', async (own, peers, isQuorum) => {
    const { voting } = await started(state, { self: storeOf(1, own) });
    expect(voting.isQuorum((node) => peers[node - 2] ?? null)).toBe(isQuorum);
  });

  test("only a voter's own store votes, unless it was declared lost", async () => {
    const { voting } = await started(state, { lost: [storeOf(4)] });
    const stores = [storeOf(2), storeOf(2, 'fresh'), storeOf(2, 's3'), storeOf(4), storeOf(5), storeOf(6)];
    expect(stores.filter(({ node, storeId }) => voting.isVoter(node, storeId))).toEqual([storeOf(2)]);
  });

  test('the removed store and a build that is too old are refused, even if they ask to join', async () => {
    const { voting } = await started(state);
    for (const more of [{}, { joins: addressOf(6) }]) {
      expect(voting.objection(helloOf(6, more), state, false)).toContain('was removed');
      expect(voting.objection(helloOf(2, { ...more, logVersion: 4 }), state, false)).toContain('too old');
    }
  });
});
