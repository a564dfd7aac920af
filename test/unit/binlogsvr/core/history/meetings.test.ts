// Introduces peers of all kinds to one node's HistoryGuard, and checks whom it refuses, believes and remembers.

import { describe, expect, test } from 'vitest';
import { nodeId } from '../../../../../base/brands.ts';
import { noteToText } from '../../../../../base/history/data-note.ts';
import { type Lineage, NO_HISTORY } from '../../../../../base/history/lineage.ts';
import { silentLogger } from '../../../../../base/ports.ts';
import type { Sighting } from '../../../../../binlogsvr/core/history/copy-check.ts';
import { HistoryGuard, type HistoryOptions } from '../../../../../binlogsvr/core/history/history-guard.ts';
import type { PeerHello } from '../../../../../binlogsvr/core/peers/peer-transport.ts';
import { initialState } from '../../../../../binlogsvr/core/state/state-machine.ts';
import type { ReplicatedState } from '../../../../../binlogsvr/core/state/state-types.ts';
import type { Member } from '../../../../../binlogsvr/core/state/values.ts';
import { HandClock } from '../../../../support/fakes/hand-clock.ts';
import { MemoryDisk } from '../../../../support/fakes/memory-store.ts';
import { addressOf, helloOf, lineageTo, MEMBERS, memberOf, reopen, settled, stateOf, storeOf } from './scene.ts';

const OURS = lineageTo(15, 7);
const FORK = lineageTo(15, 8);
const FOREIGN = { ...OURS, id: 'foreign' };
const NO_LOG = { ...NO_HISTORY, index: 0 };
/** A log of an older release has no history. */
const OLDER = { ...NO_HISTORY, index: 15 };
const STRANGERS = [1, 2, 3].map((node) => storeOf(node, `x${node}`));
const EXTENT = { transactions: 35, lastCommitAt: 7 };

const peer = (node: number, lineage: Lineage, more: Partial<PeerHello> = {}): PeerHello =>
  helloOf(node, { members: MEMBERS, lineages: [lineage], ...more });

/** Starts the guard of node 1. `node` is what the rest of that node has, and how often the guard has called it. */
async function guarded(state: ReplicatedState, more: Partial<HistoryOptions> = {}, disk = new MemoryDisk()) {
  const clock = new HandClock();
  const node = { state, founders: [] as Member[], hellos: [] as PeerHello[], quorum: true };
  const calls = { announce: 0, disconnect: 0, changed: 0 };
  const options = { self: nodeId(1), store: await reopen(disk), clock, log: silentLogger, ...more };
  const guard = new HistoryGuard(options, await HistoryGuard.load(options, state), {
    self: memberOf(1),
    state: () => node.state,
    founders: () => node.founders,
    hellos: () => node.hellos,
    quorum: () => node.quorum,
    connected: () => undefined,
    ask: () => 0,
    roundTripMs: () => 0,
    announce: () => (calls.announce += 1),
    disconnect: () => (calls.disconnect += 1),
    changed: () => (calls.changed += 1),
    failed: (error) => expect.unreachable(String(error)),
  });
  return { guard, node, calls, clock };
}

describe('a log without a history is told from another founding by its stores', () => {
  const other = { storeId: 'x2', lineages: [NO_LOG], members: [] };

  test.each<[string, Partial<PeerHello>, boolean]>([
    ['is a member of another log', { members: STRANGERS }, true],
    ['has founded another cluster', { founders: STRANGERS, founded: true }, true],
    ['is only bound to a list that may never be confirmed', { founders: STRANGERS }, false],
    ['was added to ours, whatever it founded', { members: [...MEMBERS, ...STRANGERS], founded: true }, false],
    ['was added to another, and founded nothing', { members: STRANGERS, founded: true }, true],
    ['only reads another log', { storeId: 'new', members: STRANGERS }, false],
  ])('for a peer that %s', async (_, hello, isRefused) => {
    const logged = await guarded(stateOf(OLDER));
    const founded = await guarded(initialState());
    founded.node.founders = MEMBERS;
    for (const { guard } of [logged, founded])
      expect(guard.objection(helloOf(2, { ...other, ...hello })) !== null).toBe(isRefused);
  });

  test('among which those count that were removed since', async () => {
    const { guard } = await guarded(stateOf(OLDER, { members: [memberOf(1)], removed: [storeOf(3)] }));
    expect(guard.objection(peer(2, OLDER, { members: MEMBERS.slice(1) }))).toBeNull();
  });
});

describe('a peer with another history', () => {
  test('is remembered, and makes the leader add a mark once for each visit', async () => {
    const { guard, calls, clock } = await guarded(stateOf(OURS));
    const wantsMarkAfter = (ms: number): boolean => {
      clock.mono += ms;
      expect(guard.objection(peer(2, NO_LOG, { lineages: [NO_LOG, NO_LOG, FOREIGN], extent: EXTENT }))).not.toBeNull();
      const { wantsMark } = guard;
      guard.wantsMark = false;
      return wantsMark;
    };
    expect([guard.objection(peer(3, OURS)), guard.wantsMark, calls.changed]).toEqual([null, false, 0]);
    expect([0, 1000, 60_000].map(wantsMarkAfter)).toEqual([true, false, true]);
    expect(guard.view().others).toEqual([{ ...storeOf(2), id: 'foreign', ...EXTENT }]);
    expect(calls.changed).toBeGreaterThan(0);
  });

  test.each([
    [true, true, false],
    [true, false, true],
    [false, true, true],
    [false, false, true],
  ])('is refused, and raises no alarm only if it was removed (%s) and still counts on us (%s)', async (...row) => {
    const [wasRemoved, countsOnUs, isAlarm] = row;
    const { guard } = await guarded(stateOf(OURS, { removed: wasRemoved ? [storeOf(2)] : [] }));
    expect(guard.objection(peer(2, FORK, { members: MEMBERS.slice(countsOnUs ? 0 : 1) }))).not.toBeNull();
    expect([guard.view().others.length > 0, guard.wantsMark]).toEqual([isAlarm, isAlarm]);
  });

  test('is named as the reason why a majority is missing, until it is gone or admitted', async () => {
    const { guard, node, calls, clock } = await guarded(stateOf(OURS));
    const trouble = (quorum: boolean): string => {
      node.quorum = quorum;
      return guard.view().trouble;
    };
    expect(trouble(false)).toBe('');
    guard.objection(peer(2, FORK));
    expect([trouble(true), trouble(false)]).toEqual(['', 'minority']);
    guard.objection(peer(2, OURS));
    expect(trouble(false)).toBe('');
    guard.objection(peer(2, FORK));
    guard.tick(clock.now());
    calls.changed = 0;
    clock.mono += 60_000;
    guard.tick(clock.now());
    expect([trouble(false), calls.changed, guard.view().others.length]).toEqual(['', 1, 1]);
  });

  test('is not heard from the mark on that shows it, until it says a hello that fits', async () => {
    const { guard, node, calls } = await guarded(stateOf(lineageTo(5)));
    const heard = () => [2, 3].filter((each) => guard.listensTo(nodeId(each)));
    node.hellos = [peer(2, FORK), peer(3, lineageTo(5))];
    guard.applied(node.state);
    expect([heard(), calls.announce]).toEqual([[2, 3], 0]);
    node.state = stateOf(OURS);
    guard.applied(node.state);
    expect([heard(), calls.announce]).toEqual([[3], 1]);
    guard.objection(peer(2, FORK));
    expect(heard()).toEqual([3]);
    // Its own earlier hello is no rival.
    expect([guard.objection(peer(2, OURS)), heard()]).toEqual([null, [2, 3]]);
  });
});

describe('data that is ahead of the log', () => {
  const dataNote = noteToText({ ...OURS, ...EXTENT });

  test('binds a new store to its history from the start', async () => {
    const { guard } = await guarded(initialState(), { dataNote });
    expect(guard.hello).toMatchObject({ lineages: [NO_LOG, OURS], extent: EXTENT });
    expect(guard.view().awaits).toMatchObject(OURS);
    expect([FORK, FOREIGN, OURS].map((each) => guard.objection(peer(2, each)) === null)).toEqual([false, false, true]);
  });

  test("does not speak for a member's store", async () => {
    const { guard } = await guarded(stateOf(lineageTo(5)), { dataNote });
    expect(guard.hello).toEqual({
      lineages: [lineageTo(5)],
      extent: { transactions: 0, lastCommitAt: 0 },
      hasMoved: false,
    });
  });

  test('is announced when it comes and when it goes', async () => {
    const { guard, calls } = await guarded(stateOf(lineageTo(5)));
    const announced = [noteToText({ ...lineageTo(4), ...EXTENT }), dataNote, dataNote, ''].map((text) => {
      guard.noted(text);
      return calls.announce;
    });
    expect(announced).toEqual([0, 1, 1, 2]);
  });
});

describe('a refusal', () => {
  const seen = { seq: 9, incarnation: 1 };
  const FORKED_LATER = { ...FOREIGN, since: 3 };

  test.each<[string, Lineage, PeerHello, boolean, boolean]>([
    ['the same history', OURS, peer(2, OURS), true, true],
    ['the same log of an older release', OLDER, peer(2, OLDER), true, true],
    ['a fork of the same founding', OURS, peer(2, FORK), false, true],
    ['a fork that has no history yet', OURS, peer(2, OLDER), false, true],
    ['a fork that has begun a history', OLDER, peer(2, FORKED_LATER), false, true],
    ['another founding', OURS, peer(2, FOREIGN), false, false],
  ])('of a member with %s', async (_, own, sender, hasGoneBack, removed) => {
    const { guard } = await guarded(stateOf(own));
    const believed = guard.refusedBy(sender, { seen, removed: true, twin: false });
    expect(believed).toEqual({ seen: hasGoneBack ? seen : null, removed });
    expect(guard.refusedBy(sender, { seen: null, removed: false, twin: false })).toEqual({
      seen: null,
      removed: false,
    });
    expect(guard.isCopy).toBe(false);
  });

  test('of a store that was removed is not believed', async () => {
    const { guard } = await guarded(stateOf(OURS, { removed: [storeOf(2)] }));
    expect(guard.refusedBy(peer(2, OURS), { seen, removed: true, twin: false })).toEqual({
      seen: null,
      removed: false,
    });
  });

  test('that names a twin stops this node once, also after a restart', async () => {
    const disk = new MemoryDisk();
    const { guard, calls } = await guarded(stateOf(OURS), {}, disk);
    for (const node of [2, 3]) guard.refusedBy(peer(node, OURS), { seen: null, removed: false, twin: true });
    expect(calls).toMatchObject({ disconnect: 1, changed: 1 });
    await settled();
    expect((await guarded(stateOf(OURS), {}, disk)).guard.view()).toMatchObject({
      trouble: 'copy',
      why: expect.stringContaining('node 2 is connected'),
    });
  });
});

describe('a node that has moved', () => {
  const addresses = new Map([[nodeId(1), addressOf(1, 'new')]]);

  test('says so, and is a copy before it has said anything if its original runs', async () => {
    const disk = new MemoryDisk();
    const { guard } = await guarded(stateOf(OURS), { addresses, lookAt: async () => 'node' }, disk);
    expect([guard.hello.hasMoved, guard.isCopy]).toEqual([true, true]);
    expect((await guarded(stateOf(OURS), {}, disk)).guard.isCopy).toBe(true);
  });

  test.each([true, false])(
    'looks once at a time, and finds nothing once its move is recorded (%s)',
    async (isLogged) => {
      const looks: ((sighting: Sighting) => void)[] = [];
      let isStarted = false;
      const lookAt = async (): Promise<Sighting> => (isStarted ? new Promise((found) => looks.push(found)) : 'nobody');
      const { guard, node, clock } = await guarded(stateOf(OURS), { addresses, lookAt });
      isStarted = true;
      for (let i = 0; i < 3; i += 1) {
        await clock.pass(10_000);
        guard.tick(clock.now());
      }
      expect(looks).toHaveLength(1);
      if (isLogged) node.state = stateOf(OURS, { members: [memberOf(1, { address: addressOf(1, 'new') })] });
      looks[0]?.('node');
      await settled();
      expect(guard.isCopy).toBe(!isLogged);
    },
  );

  test('stays a copy if an operator denies it while the original runs', async () => {
    const disk = new MemoryDisk();
    const { guard } = await guarded(stateOf(OURS), { addresses, lookAt: async () => 'node' }, disk);
    expect(await guard.withdrawCopy(false)).toContain('the original node 1 runs');
    expect((await guarded(stateOf(OURS), {}, disk)).guard.isCopy).toBe(true);
  });
});
