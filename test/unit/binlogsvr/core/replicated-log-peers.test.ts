// Checks what the replicated log tells its peers, and whom it believes.

import { describe, expect, test, vi } from 'vitest';
import { epochOf, instanceId, makeBallot, nodeId } from '../../../../base/brands.ts';
import { noteToText } from '../../../../base/history/data-note.ts';
import { DEFAULT_LEASE } from '../../../../base/timing.ts';
import type { PeerMessage } from '../../../../binlogsvr/core/peers/peer-transport.ts';
import type { LogValue } from '../../../../binlogsvr/core/state/values.ts';
import { mastered, propose } from '../../../script/steps.ts';
import { MemoryDisk } from '../../../support/fakes/memory-store.ts';
import { World } from '../log-world.ts';
import { deliver, NOOP, teach, watched } from './log-probes.ts';

const OTHER = { id: 'other', since: 1, marks: [], index: 1 };
const TWIN = { seen: null, removed: false, twin: true };

test('a store that has voted but does not know its cluster founds no new one', async () => {
  const world = new World(1, 1);
  const disk = new MemoryDisk();
  disk.records.push({ kind: 'promised', ballot: makeBallot(1, nodeId(2)) });
  world.disks.set(nodeId(1), disk);
  const log = await world.boot(1);
  await world.run(1000, 100);
  expect([log.mayVote, log.founders]).toEqual([false, []]);
});

describe('a hello', () => {
  test('says that the store is empty only until its first record', async () => {
    const world = await World.start();
    expect(world.at(3).hello()).toMatchObject({ empty: true, durableSeq: 0, chosenUpTo: 0 });
    await world.elect(1);
    expect(world.at(3).hello().empty).toBe(false);
    await world.shutDown(3);
    const { durableSeq, empty } = (await world.boot(3)).hello();
    expect([empty, durableSeq]).toEqual([false, world.disks.get(nodeId(3))?.records.length]);
  });

  test("has the node's own address and software, and a new incarnation after each start", async () => {
    const world = await mastered();
    const before = world.at(3).hello();
    await world.shutDown(3);
    const [address, runs] = [
      { host: 'here', rpc: 17003 },
      { build: '1', mysql: '8.4.1' },
    ];
    world.options = { addresses: new Map([[nodeId(3), address]]), runs };
    const log = await world.boot(3);
    expect(log.hello()).toMatchObject({ address, runs, incarnation: log.incarnation });
    expect(log.incarnation).not.toBe(before.incarnation);
    expect(log.incarnation).toBeGreaterThan(0);
  });

  test.each([{ mysql: '9' }, { unreadable: true }, { damaged: true }, { unlogged: true }, { replays: { id: 'a' } }])(
    'is sent again when MySQL changes to %o, and when it changes back',
    async (change) => {
      const world = await mastered();
      world.runs = { build: '1', mysql: '8' };
      const { announce } = await watched(world);
      announce.mockClear();
      for (const each of [{}, change, change]) world.at(3).describeMysql({ mysql: '8', ...(each as object) });
      expect([announce.mock.calls.length, world.at(3).hello().runs]).toEqual([1, { ...world.runs, ...change }]);
      world.at(3).describeMysql({ mysql: '8' });
      world.at(3).onPeerUp(world.at(1).hello());
      expect(announce).toHaveBeenCalledTimes(3);
    },
  );
});

describe('a peer', () => {
  test('of another history is refused, and a removed one is told of its removal instead', async () => {
    const world = await mastered();
    const hello = { ...world.at(3).hello(), lineages: [OTHER] };
    expect(world.at(1).admit(hello)).toContain('another history');
    world.kill(3);
    const { configVersion } = world.at(1).state;
    await world.done(propose(world, 1, { kind: 'removeMember', node: nodeId(3), configVersion }));
    expect(world.at(1).admit(hello)).toContain('was removed');
    expect(world.at(1).refusalOf(hello)).toMatchObject({ removed: true, twin: false });
  });

  test('that nobody knows is refused', async () => {
    const world = await mastered();
    const hello = { ...world.at(3).hello(), node: nodeId(9), storeId: 'stranger' };
    expect([world.at(1).admit(hello), world.at(1).admit(hello, true)]).toEqual([
      null,
      expect.stringContaining('not known'),
    ]);
  });

  test('is told that its store went back only if no other process of its node is connected', async () => {
    const world = await mastered();
    await world.append(1);
    const hello = world.at(3).hello();
    const older = { ...hello, incarnation: 5, durableSeq: hello.durableSeq - 1 };
    expect(world.at(1).refusalOf(older).seen).toBeNull();
    world.kill(3);
    expect(world.at(1).refusalOf(older).seen).toMatchObject({ seq: hello.durableSeq });
    await world.shutDown(1);
    expect((await world.boot(1)).admit(older)).toContain('went back');
  });

  test('that has reported the removal of this node withdraws that only by admitting it as a member', async () => {
    const world = await mastered();
    const [log, hello] = [world.at(1), world.at(2).hello()];
    log.onRefused(hello, { seen: null, removed: false, twin: false });
    expect(log.removal.self).toBe(false);
    log.onRefused(hello, { seen: null, removed: true, twin: false });
    log.onPeerUp({ ...hello, members: [] });
    expect(log.removal.self).toBe(true);
    log.onPeerUp(hello);
    expect(log.removal.self).toBe(false);
  });

  test('is heard with its messages about a switchover and its progress', async () => {
    const world = await mastered();
    const heard = vi.fn();
    const ends = [world.at(1).events.onSuccession(heard), world.at(1).events.onProgress(heard)];
    const progress = { executed: instanceId(1), refusal: '' };
    const messages: PeerMessage[] = [
      { kind: 'successorAsk', epoch: 1 },
      { kind: 'successorSays', epoch: 1, lagMs: 0, ...progress },
      { kind: 'progress', ...progress },
    ];
    for (const message of messages) deliver(world, 2, 1, message);
    for (const end of ends) end();
    for (const message of messages) deliver(world, 2, 1, message);
    expect(heard.mock.calls).toEqual(messages.map((message) => [2, message]));
  });
});

describe('a barrier', () => {
  test.each([1, 3])('on node %i does not count a store that has no vote', async (node) => {
    const world = await mastered();
    world.kill(2);
    world.kill(3);
    world.disks.delete(nodeId(3));
    await world.boot(3);
    await expect(world.done(world.at(node).barrier(100))).rejects.toMatchObject({ code: 'NO_QUORUM' });
  });

  test('shares no query id with other questions, or with a barrier of an earlier process', async () => {
    const world = await mastered();
    const ids: number[] = [];
    world.tamper = (from, to, message) => {
      if (message.kind === 'query' && from === 3 && to === 1) ids.push(message.id);
      return message;
    };
    for (let i = 0; i < 2; i += 1) {
      world.kill(3);
      await world.boot(3);
      world.at(3).admit({ ...world.at(1).hello(), incarnation: 5 });
      await world.done(world.at(3).barrier(100));
    }
    const ofBarriers = new Set(ids.filter((id) => id > 0));
    expect([...ofBarriers].map(Number.isSafeInteger)).toEqual([true, true]);
  });

  test('shows that data which is ahead of the whole log has another history', async () => {
    const world = await mastered();
    const { history, state } = world.at(3);
    history.noted(noteToText({ ...state.history, index: 1000, transactions: 9, lastCommitAt: 0 }));
    expect(history.view().trouble).toBe('');
    await world.done(world.at(3).barrier(100));
    expect(history.view().trouble).toBe('data');
  });
});

describe('a node that is a copy', () => {
  test('has no majority, even if it is the only voter', async () => {
    const world = await mastered(1);
    world.at(1).onRefused({ ...world.at(1).hello(), node: nodeId(2) }, TWIN);
    expect(world.at(1).quorum).toBe(false);
  });

  test('forgets its peers, takes no value from them, and does not connect after a restart', async () => {
    const world = await mastered();
    const log = world.at(3);
    const { appliedIndex } = log.state;
    const left = vi.spyOn(log, 'onPeerDown');
    log.onRefused(world.at(1).hello(), TWIN);
    expect(left.mock.calls.flat().sort()).toEqual([1, 2]);
    teach(world, 3, NOOP);
    await world.run(10);
    expect(log.state.appliedIndex).toBe(appliedIndex);
    expect((await watched(world)).start).not.toHaveBeenCalled();
  });
});

describe('the lease', () => {
  test('of a renewal that a node has only accepted keeps it from promising to others', async () => {
    const world = await mastered();
    await world.run(DEFAULT_LEASE.takeoverMs, 200);
    expect(world.at(3).takeoverInMs).toBe(0);
    const replies: string[] = [];
    world.tamper = (from, to, message) => {
      if (from === 3 && to === 2) replies.push(message.kind === 'nack' ? message.reason : message.kind);
      return message.kind === 'accept' ? message : null;
    };
    propose(world, 1, { kind: 'renew', epoch: epochOf(1), renewal: 1 }).catch(() => {});
    await world.run(10);
    expect([world.at(3).state.renewal, world.at(3).leaseAgeMs]).toEqual([0, 10]);
    deliver(world, 2, 3, { kind: 'prepare', ballot: makeBallot(99, nodeId(2)), from: instanceId(1) });
    await world.run(10);
    expect(replies).toContain('lease');
  });

  test('is as old as a peer says in its hello or in a message', async () => {
    const world = await mastered();
    const hello = world.at(2).hello();
    const aged = (ageMs: number) => ({ ...hello.leaseAge!, ageMs });
    world.at(3).onPeerChanged({ ...hello, leaseAge: aged(1000) });
    expect(world.at(3).leaseAgeMs).toBe(1000);
    const chosenUpTo = instanceId(0);
    deliver(world, 2, 3, { kind: 'learned', entries: [], chosenUpTo, leaseAge: aged(2000), firstRetained: 1 });
    expect(world.at(3).leaseAgeMs).toBe(2000);
  });

  test('keeps a node without a majority in contact only by a renewal that the log accepts', async () => {
    const world = await mastered();
    const log = world.at(3);
    for (const node of [1, 2]) world.network.cut(node, 3);
    const isCutOffAfter = async (value: LogValue) => {
      teach(world, 3, value);
      await world.run(5);
      return log.contact.stalenessAt(log.state.appliedIndex).cutOff;
    };
    expect(await isCutOffAfter(NOOP)).toBe(true);
    expect(await isCutOffAfter({ kind: 'renew', epoch: epochOf(0), renewal: 1 })).toBe(true);
    expect(await isCutOffAfter({ kind: 'renew', epoch: epochOf(1), renewal: 1 })).toBe(false);
  });
});

describe('a node is stale', () => {
  test.each([1, 3])('after a stall only if it has peers, in a cluster of %i', async (size) => {
    const world = await mastered(size);
    await world.run(500, 100);
    world.freeze(1);
    world.clock.advance(10_000);
    expect(world.at(1).contact.stalenessAt(world.at(1).state.appliedIndex).cutOff).toBe(size > 1);
  });

  test('from when it hears that a peer has more of the log', async () => {
    const world = await mastered();
    await world.run(500, 100);
    world.stallDisk(3);
    await world.append(1);
    await world.run(3000, 100);
    const { cutOff, ms } = world.at(3).contact.stalenessAt(world.at(3).state.appliedIndex);
    expect(cutOff).toBe(false);
    expect(ms).toBeGreaterThan(2000);
  });
});
