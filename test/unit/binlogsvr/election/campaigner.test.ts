import { expect, test } from 'vitest';
import { nodeId } from '../../../../base/brands.ts';
import { Prng } from '../../../../base/prng.ts';
import { Conditions } from '../../../../binlogsvr/conditions.ts';
import { Campaigner, RIVAL_MS } from '../../../../binlogsvr/election/campaigner.ts';
import type { ReplicatedState } from '../../../../binlogsvr/state/state-types.ts';
import { HandClock } from '../../../support/fakes/hand-clock.ts';

/** Returns node 3 after the epoch of node 1 has ended. It wins every campaign that it begins. */
function candidate() {
  const clock = new HandClock();
  const conditions = new Conditions();
  const state = { epoch: 1, master: 1, open: false };
  const began = clock.now();
  const campaignsAt: number[] = [];
  const campaigner = new Campaigner({
    self: nodeId(3),
    clock,
    random: new Prng(1),
    conditions,
    state: () => state as ReplicatedState,
    leading: () => campaignsAt.length > 0,
    campaigning: () => false,
    quorum: () => true,
    voteless: () => null,
    takeoverInMs: () => 3000,
    campaign: () => void campaignsAt.push(clock.now() - began),
    giveUp: () => {},
  });
  const pass = async (ms: number) => {
    await clock.pass(ms);
    conditions.poke(clock.now());
  };
  return { campaigner, state, campaignsAt, pass };
}

test('a candidate does not campaign against one that is about to be elected', async () => {
  const { campaigner, state, campaignsAt, pass } = candidate();
  campaigner.heardPrepare();
  const led = campaigner.lead(5000);
  Object.assign(state, { epoch: 2, master: 2, open: true });
  await pass(10);
  await expect(led).rejects.toMatchObject({ code: 'LEASE_RUNS' });
  expect(campaignsAt).toEqual([]);
});

test('a rival that keeps preparing and is never elected delays a candidate only once', async () => {
  const { campaigner, campaignsAt, pass } = candidate();
  campaigner.heardPrepare();
  const led = campaigner.lead(5000);
  for (let i = 0; i < 6; i += 1) {
    await pass(RIVAL_MS / 2);
    campaigner.heardPrepare();
  }
  await led;
  expect(campaignsAt).toEqual([RIVAL_MS]);
});

test('the prepare of the node that fenced the last epoch delays no candidate', async () => {
  const { campaigner, state, campaignsAt } = candidate();
  state.open = true;
  campaigner.heardPrepare();
  state.open = false;
  await campaigner.lead(5000);
  expect(campaignsAt).toEqual([0]);
});
