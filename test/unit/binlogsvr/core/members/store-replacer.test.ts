import { expect, it } from 'vitest';
import { instanceId, nodeId } from '../../../../../base/brands.ts';
import { silentLogger } from '../../../../../base/ports.ts';
import { Conditions } from '../../../../../binlogsvr/core/conditions.ts';
import { StoreReplacer } from '../../../../../binlogsvr/core/members/store-replacer.ts';
import { initialState } from '../../../../../binlogsvr/core/state/state-machine.ts';
import type { LogValue } from '../../../../../binlogsvr/core/state/values.ts';
import { HandClock } from '../../../../support/fakes/hand-clock.ts';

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
