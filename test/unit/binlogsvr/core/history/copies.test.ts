// Goes through all the ways in which a node may have moved or been copied, and checks whom it believes then.

import { describe, expect, test, vi } from 'vitest';
import { nodeId } from '../../../../../base/brands.ts';
import { noteToText } from '../../../../../base/history/data-note.ts';
import { silentLogger } from '../../../../../base/ports.ts';
import type { Sighting } from '../../../../../binlogsvr/core/history/copy-check.ts';
import { GivingUp } from '../../../../../binlogsvr/core/history/giving-up.ts';
import type { AgentReport } from '../../../../../proto/binlogsvr-types.ts';
import { mastered } from '../../../../script/steps.ts';
import { World } from '../../log-world.ts';

const at = (host: string, node: number) => ({ host, rpc: 17000 + node });
const addresses = (...hosts: readonly string[]) => new Map(hosts.map((host, i) => [nodeId(i + 1), at(host, i + 1)]));
const SEEN = { seq: 1e6, incarnation: 1 };
const OTHER = { id: 'other', since: 1, marks: [], index: 1 };

/** The log has all nodes on the host "old". Node 3 restarts with these hosts in its configuration. */
async function restarted(hosts: readonly string[], sightings: Record<string, Sighting> = {}): Promise<World> {
  const world = new World(3, 1);
  world.options = { addresses: addresses('old', 'old', 'old') };
  for (const node of world.nodes) await world.boot(node);
  await world.until('all vote', () => world.nodes.every((node) => world.at(node).mayVote));
  await world.elect(1);
  await world.until('all know', () => world.allApplied(world.at(1).state.appliedIndex));
  await world.shutDown(3);
  for (const node of [1, 2]) world.network.cut(node, 3);
  world.options = {
    addresses: addresses(...hosts),
    lookAt: async (node, { host }) => sightings[`${host} ${node}`] ?? 'nobody',
  };
  await world.boot(3);
  return world;
}

const SIGHTINGS: readonly Sighting[] = ['nobody', 'node', 'copy', 'empty'];

describe('a node is a copy', () => {
  test.each(SIGHTINGS)('only if its original runs at its old address, where it finds: %s', async (old) => {
    const isCopy = async (hosts: string[]) => (await restarted(hosts, { 'old 3': old })).at(3).history.isCopy;
    expect([await isCopy(['old', 'old', 'new']), await isCopy(['old', 'old', 'old'])]).toEqual([old === 'node', false]);
  });

  test.each(SIGHTINGS)("or if a moved peer's original runs, and that peer's new address has: %s", async (present) => {
    const world = await restarted(['new', 'old', 'new'], { 'old 1': 'node', 'new 1': present });
    expect(world.at(3).history.isCopy).toBe(present !== 'nobody');
  });

  test('also if its original starts later, and stays one after a restart until an operator withdraws that', async () => {
    const sightings: Record<string, Sighting> = {};
    const world = await restarted(['old', 'old', 'new'], sightings);
    const stands = () => [world.at(3).history.view().trouble, world.at(3).history.listensTo(nodeId(1))];
    const restart = async () => {
      world.kill(3);
      await world.boot(3);
    };
    await world.run(5000);
    expect(stands()).toEqual(['', true]);
    sightings['old 3'] = 'node';
    await world.run(5000);
    expect(stands()).toEqual(['copy', false]);
    expect(world.network.handlers.has(nodeId(3))).toBe(false);
    expect(await world.done(world.at(3).history.withdrawCopy(false))).toContain('the original node 3 runs');
    sightings['old 3'] = 'nobody';
    expect(await world.done(world.at(3).history.withdrawCopy(true))).toBe('');
    await restart();
    expect(stands()).toEqual(['copy', false]);
    await world.done(world.at(3).history.withdrawCopy(false));
    await restart();
    expect(stands()).toEqual(['', true]);
  });

  test('if a peer is connected to its original', async () => {
    const world = await restarted(['old', 'old', 'old']);
    world.at(3).onRefused(world.at(1).hello(), { seen: null, removed: false, twin: true });
    expect([world.at(3).history.isCopy, world.at(3).quorum]).toEqual([true, false]);
  });
});

test.each([
  ['stayed', 'old', 'old', false],
  ['moved alone', 'old', 'new', false],
  ['moved with its peers', 'new', 'new', false],
  ['stayed, and is a copy', 'old', 'old', true],
  ['moved, and is a copy', 'old', 'new', true],
])('a node that has %s gives up its store only on the word of a member of its own cluster', async (...row) => {
  const [, peers, own, isCopy] = row;
  const world = await restarted([peers, peers, own]);
  const { history } = world.at(3);
  const hello = world.at(1).hello();
  if (isCopy) history.refusedBy(hello, { seen: null, removed: false, twin: true });
  for (const host of ['old', 'new']) {
    const peer = { ...hello, address: at(host, 1), hasMoved: host === 'new' };
    const believes = (change: object) =>
      history.refusedBy({ ...peer, ...change }, { seen: SEEN, removed: true, twin: false });
    expect(believes({}), host).toEqual({
      seen: host === peers && !isCopy ? SEEN : null,
      removed: host === 'old' && !isCopy,
    });
    expect(believes({ storeId: 'stranger' })).toEqual({ seen: null, removed: false });
    expect(believes({ lineages: [OTHER] })).toEqual({ seen: null, removed: false });
  }
});

test('a node that has crashed still refuses a store that has gone back', async () => {
  const world = await World.start();
  await world.elect(1);
  const early = world.at(3).hello();
  for (let i = 0; i < 3; i += 1) await world.append(1);
  await world.run(11_000, 50);
  world.kill(3);
  world.kill(1);
  await world.boot(1);
  expect(world.at(1).admit({ ...early, incarnation: early.incarnation + 1 })).toContain('went back in time');
});

test.each([true, false])('a history is given up only after mysqld has left it (with the data: %s)', (data) => {
  const dropStore = vi.fn();
  const order = new GivingUp({ log: silentLogger, hasMysql: () => true, changed: () => {} });
  const report = (gaveUp: string) => order.reported({ gaveUp } as AgentReport);
  report('');
  order.begin({ data, store: true, storeId: 'a' }, dropStore);
  order.begin({ data: !data, store: false, storeId: 'a' }, () => {});
  for (const other of ['', data ? 'store' : 'data']) report(other);
  expect([order.what, order.dropsStore, dropStore.mock.calls.length]).toEqual([data ? 'data' : 'store', true, 0]);
  for (let i = 0; i < 2; i += 1) report(order.what);
  // mysqld stays stopped until the process has ended.
  expect([order.what, dropStore.mock.calls.length]).toEqual([data ? 'data' : 'store', 1]);
});

test('a new store tells its peers which history its data awaits', async () => {
  const world = new World(3, 1);
  for (const node of [1, 2]) await world.boot(node);
  const told = vi.spyOn(world.at(2), 'onPeerChanged');
  await world.run(100);
  world.at(1).history.noted(noteToText({ ...OTHER, index: 9, transactions: 1, lastCommitAt: 0 }));
  await world.run(10);
  expect(told.mock.calls.at(-1)?.[0].lineages?.at(-1)).toMatchObject({ id: OTHER.id, index: 9 });
});

test('a node that is behind a fork follows only the side that it has met first', async () => {
  const world = await mastered();
  const { history, appliedIndex } = world.at(3).state;
  const index = appliedIndex + 100;
  const side = (node: number, digest: number) => ({
    ...world.at(node).hello(),
    lineages: [{ ...history, marks: [...history.marks, { instance: index, digest }], index }],
  });
  expect(world.at(3).admit(side(2, 2))).toBeNull();
  world.at(3).onPeerChanged(side(1, 1));
  expect(world.at(3).admit(side(2, 2))).toContain('than node 1, which this node follows');
  expect(world.at(3).admit(side(2, 1))).toBeNull();
});
