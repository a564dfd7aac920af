import { describe, expect, test, vi } from 'vitest';
import { nodeId } from '../../../../../base/brands.ts';
import { noteToText } from '../../../../../base/history/data-note.ts';
import { sightingOf } from '../../../../../binlogsvr/core/history/copy-check.ts';
import { decideBootstrap } from '../../../../../binlogsvr/core/members/bootstrap.ts';
import { mastered, without } from '../../../../script/steps.ts';
import { World } from '../../log-world.ts';

const WENT_BACK = { seen: { seq: 1e6, incarnation: 1 }, removed: true, twin: false };
const OTHER = { id: 'other', since: 1, marks: [], index: 1 };

describe('a refusal', () => {
  /** Returns whether node 1 gives up its store, and whether it takes itself for removed. */
  async function believes(change: object): Promise<boolean[]> {
    const world = await mastered();
    const refused = vi.spyOn(world.at(1).watermarks, 'refused').mockReturnValue();
    world.at(1).onRefused({ ...world.at(2).hello(), ...change }, WENT_BACK);
    return [refused.mock.calls.length > 0, world.at(1).removal.self];
  }

  test('is believed if it comes from a member with the same history', async () => {
    expect(await believes({})).toEqual([true, true]);
  });

  test.each([
    ['has moved, and so may be a copy', { hasMoved: true }],
    ['is no member', { storeId: 'stranger' }],
    ['has another history', { lineages: [OTHER] }],
  ])('is not believed if its sender %s', async (_, change) => {
    expect(await believes(change)).toEqual([false, false]);
    without('only-a-member-is-believed');
    expect(await believes(change)).toEqual([true, true]);
  });
});

test('a second process of a node is refused while the first answers, and is admitted if that stays silent', async () => {
  const world = await mastered();
  const second = (incarnation: number) => ({ ...world.at(2).hello(), incarnation });
  expect(world.at(1).admit(second(5))).toMatch(/checking whether the previous process/);
  await world.run(100);
  expect(world.at(1).admit(second(5))).toMatch(/is running already/);
  expect(world.at(1).refusalOf(second(5))).toEqual({ seen: null, removed: false, twin: true });

  const restarted = second(6);
  world.freeze(2);
  expect(world.at(1).admit(restarted)).toMatch(/checking/);
  await world.run(1500);
  expect(world.at(1).history.objection(restarted)).toBeNull();
});

test('a node remembers another history across a restart, until an operator has chosen', async () => {
  const world = await mastered();
  const extent = { transactions: 35, lastCommitAt: 7 };
  expect(world.at(2).admit({ ...world.at(3).hello(), lineages: [OTHER], extent })).toMatch(/another history/);
  await world.run(100);
  world.kill(2);
  await world.boot(2);
  expect(world.at(2).history.view().others).toMatchObject([{ node: 3, id: 'other', ...extent }]);
  await world.done(world.at(2).history.forgetOthers());
  expect(world.at(2).history.view().others).toEqual([]);
});

test('a node tells its peers how many transactions its history has', async () => {
  const world = await mastered();
  for (let i = 0; i < 3; i += 1) await world.append(1);
  const { gtidSet, lastCommitAt } = world.at(1).state;
  expect(gtidSet.count()).toBe(3);
  expect(world.at(1).hello().extent).toEqual({ transactions: 3, lastCommitAt });
});

test('a cluster that has no log yet refuses a node of another founding', async () => {
  const world = await World.start();
  const hello = world.at(2).hello();
  const founders = hello.founders.map((member) => ({ ...member, storeId: `other ${member.node}` }));
  const stranger = { ...hello, storeId: 'other 2', founders, members: founders, chosenUpTo: 9 as never };
  expect(world.at(1).history.objection(hello)).toBeNull();
  expect(world.at(1).history.objection(stranger)).toBe('node 2 has another history than node 1');
});

test('a connected peer is no longer heard once a new mark shows that it is on the other side of a fork', async () => {
  const world = await mastered();
  const hello = world.at(3).hello();
  const lineages = hello.lineages?.map((lineage) => ({ ...lineage, index: lineage.index + 1000 })) ?? [];
  vi.spyOn(world.at(3), 'hello').mockReturnValue({ ...hello, lineages });
  world.at(2).onPeerChanged(world.at(3).hello());
  const heard = () => [1, 3].filter((node) => world.at(2).history.listensTo(nodeId(node)));
  expect(heard()).toEqual([1, 3]);
  await world.done(world.lease(1).fence(1, true, 1000));
  await world.until('the mark', () => !world.at(2).state.open);
  expect(heard()).toEqual([1]);
});

test('a node that is setting its store aside admits no peer, so that none fetches that history from it', async () => {
  const world = await mastered();
  expect(world.at(1).admit(world.at(2).hello())).toBeNull();
  world.at(1).history.isGivenUp = true;
  expect(world.at(1).admit(world.at(2).hello())).toMatch(/is setting its history aside/);
  expect(world.at(1).refusalOf(world.at(2).hello())).toEqual({ seen: null, removed: false, twin: false });
});

test('data of another history is named, while its store goes on voting', async () => {
  const world = await mastered();
  world.at(2).history.noted(noteToText({ ...OTHER, transactions: 1, lastCommitAt: 0 }));
  expect(world.at(2).history.view()).toMatchObject({ trouble: 'data', note: '' });
  expect(world.at(1).admit(world.at(2).hello())).toBeNull();
  without('other-history-is-kept');
  expect(world.at(2).history.view().trouble).toBe('');
});

test('a node with the data of an earlier cluster helps to bootstrap no new one', () => {
  const self = { node: nodeId(1), storeId: 'new' };
  const facts = { self, nodes: [self.node], empty: true, forgot: false, met: new Map(), hasEarlierData: true };
  expect(decideBootstrap({ kind: 'unbound' }, facts)).toEqual({
    next: null,
    reason: expect.stringContaining('earlier cluster'),
  });
  without('founding-needs-empty-data');
  expect(decideBootstrap({ kind: 'unbound' }, facts).next).toMatchObject({ kind: 'bound' });
});

test('a node that remembers its cluster helps to bootstrap no new one', () => {
  const self = { node: nodeId(1), storeId: 'new' };
  const facts = { self, nodes: [self.node], empty: true, forgot: false, met: new Map(), wasInCluster: true };
  expect(decideBootstrap({ kind: 'unbound' }, { ...facts, listened: true })).toEqual({
    next: null,
    reason: expect.stringContaining('has been in a cluster'),
  });
  without('a-cluster-is-founded-once');
  expect(decideBootstrap({ kind: 'unbound' }, facts).next).toMatchObject({ kind: 'bound' });
});

test('an old host that runs without the disk that has moved is no original', () => {
  expect([true, false].map((baseline) => sightingOf({ baseline }))).toEqual(['node', 'empty']);
});
