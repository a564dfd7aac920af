import { describe, expect, it } from 'vitest';
import { instanceId, nodeId } from '../../../../../base/brands.ts';
import { silentLogger } from '../../../../../base/ports.ts';
import { Conditions } from '../../../../../binlogsvr/core/conditions.ts';
import { StoreReplacer, waitingStore } from '../../../../../binlogsvr/core/members/store-replacer.ts';
import { initialState } from '../../../../../binlogsvr/core/state/state-machine.ts';
import type { LogValue } from '../../../../../binlogsvr/core/state/values.ts';
import { HandClock } from '../../../../support/fakes/hand-clock.ts';
import { memberOf } from '../history/scene.ts';
import { Leader } from './leader.ts';

const CHOSEN = 10;

/**
 * Returns what a leader proposes within a second if node 2's new store has the last chosen value on disk after `diskMs`
 * and reports that when asked.
 */
async function proposedWithDiskOf(diskMs: number): Promise<readonly LogValue[]> {
  const clock = new HandClock();
  const conditions = new Conditions();
  const onDiskAt = clock.now() + diskMs;
  const proposed: LogValue[] = [];
  let said = CHOSEN - 1;
  new StoreReplacer({
    self: nodeId(1),
    clock,
    conditions,
    log: silentLogger,
    state: () => ({ ...initialState(), members: [{ node: nodeId(2), storeId: 'lost' }] }),
    leading: () => true,
    chosenUpTo: () => CHOSEN,
    inFlight: () => 0,
    storeOf: () => 'fresh',
    peerChosen: () => said,
    ask: () => {
      if (clock.now() >= onDiskAt) said = CHOSEN;
    },
    roundTripMs: () => 0,
    instancesPerTrip: () => 0,
    hold: () => {},
    propose: (value) => instanceId(CHOSEN + proposed.push(value)),
  }).tick(clock.now());
  for (let tick = 0; tick < 100; tick += 1) {
    await clock.pass(10);
    conditions.poke(clock.now());
  }
  return proposed;
}

it('a fresh store whose disk is slower than the first question is bound all the same', async () => {
  expect(await proposedWithDiskOf(50)).toMatchObject([{ kind: 'replaceStore', node: 2, newStoreId: 'fresh' }]);
});

it('one that lacks a chosen value is not', async () => {
  expect(await proposedWithDiskOf(Number.POSITIVE_INFINITY)).toEqual([]);
});

it('a store waits for a seat if it is connected, is not the one in the log, and has nearly caught up', () => {
  const leader = new Leader();
  const port = leader.port({ instancesPerTrip: () => 5 });
  leader.peers.delete(2);
  expect(waitingStore(port)).toBeNull();
  leader.connect(3, { storeId: 'fresh' });
  const waiting = [74, 75].map((behind) => leader.behind.set(3, behind) && waitingStore(port));
  expect(waiting).toEqual([{ member: memberOf(3), fresh: 'fresh' }, null]);
});

describe('while the leader waits for a new store', () => {
  const REPLACEMENT = { kind: 'replaceStore', node: 2, oldStoreId: 's2', newStoreId: 'fresh', configVersion: 4 };

  /** The new store of node 2 lacks one value. */
  async function waiting(inFlight = 0) {
    const leader = new Leader();
    const port = leader.port();
    const replacer = new StoreReplacer({ ...port, propose: port.proposeNow });
    leader.connect(2, { storeId: 'fresh' });
    leader.behind.set(2, 1);
    leader.inFlight = inFlight;
    leader.tick = (now) => replacer.tick(now);
    await leader.run(100);
    expect([replacer.busy, leader.isHeld, leader.proposed]).toEqual([true, true, []]);
    return { leader, replacer };
  }

  it('other proposals are held, from the last one in flight until the replacement is applied', async () => {
    const { leader, replacer } = await waiting(1);
    const { promise: isChosen, resolve: choose } = Promise.withResolvers<void>();
    leader.choose = (value) => isChosen.then(() => leader.apply(value));
    leader.behind.clear();
    await leader.run(100);
    expect(leader.proposed).toEqual([]);
    leader.apply({ kind: 'noop' });
    leader.inFlight = 0;
    await leader.run(200);
    expect([leader.proposed, leader.isHeld, replacer.busy]).toEqual([[REPLACEMENT], true, true]);
    choose();
    await leader.run(50);
    expect([leader.isHeld, replacer.busy]).toEqual([false, false]);
  });

  it.each<[string, (leader: Leader) => unknown]>([
    ['the node returns with yet another store', (leader) => leader.connect(2, { storeId: 'fresher' })],
    ['the node leaves', (leader) => leader.peers.delete(2)],
    ['another value is chosen', (leader) => leader.behind.set(2, 1) && leader.apply({ kind: 'noop' })],
    ['another value is proposed', (leader) => Object.assign(leader, { inFlight: 1 })],
    ['the leadership is lost', (leader) => Object.assign(leader, { leading: false })],
    ['the store never catches up', (leader) => leader.behind.set(2, 1)],
  ])('nothing is proposed, and the hold ends, if %s', async (_, happen) => {
    const { leader, replacer } = await waiting();
    leader.behind.clear();
    happen(leader);
    await leader.run(1000);
    expect([leader.proposed, leader.isHeld, replacer.busy]).toEqual([[], false, false]);
  });

  it('a value that stays in flight ends the attempt, and a later one succeeds', async () => {
    const { leader } = await waiting(1);
    leader.behind.clear();
    await leader.run(1000);
    expect([leader.proposed, leader.isHeld]).toEqual([[], false]);
    leader.inFlight = 0;
    await leader.run(2000);
    expect(leader.proposed).toEqual([REPLACEMENT]);
  });
});
