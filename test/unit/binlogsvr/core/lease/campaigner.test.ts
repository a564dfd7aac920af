import { expect, test } from 'vitest';
import { makeBallot, nodeId } from '../../../../../base/brands.ts';
import { Prng } from '../../../../../base/prng.ts';
import { Conditions } from '../../../../../binlogsvr/core/conditions.ts';
import { Campaigner, RIVAL_MS } from '../../../../../binlogsvr/core/lease/campaigner.ts';
import type { ReplicatedState } from '../../../../../binlogsvr/core/state/state-types.ts';
import { HandClock } from '../../../../support/fakes/hand-clock.ts';

const RIVAL = nodeId(2);
const ballot = (round: number) => makeBallot(round, RIVAL);

/** Returns node 3 after the epoch of node 1 has ended. It wins every campaign that it begins. */
function candidate(roundTripMs = 0, voteless: string | null = null) {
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
    voteless: () => voteless,
    takeoverInMs: () => 3000,
    roundTripMs: () => roundTripMs,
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
  campaigner.promised(RIVAL, ballot(1));
  const led = campaigner.lead(5000);
  Object.assign(state, { epoch: 2, master: 2, open: true });
  await pass(10);
  await expect(led).rejects.toMatchObject({ code: 'LEASE_RUNS' });
  expect(campaignsAt).toEqual([]);
});

test('a rival that keeps preparing and is never elected delays a candidate only once', async () => {
  const { campaigner, campaignsAt, pass } = candidate();
  campaigner.promised(RIVAL, ballot(1));
  const led = campaigner.lead(5000);
  for (let i = 0; i < 6; i += 1) {
    await pass(RIVAL_MS / 2);
    campaigner.promised(RIVAL, ballot(2 + i));
  }
  await led;
  expect(campaignsAt).toEqual([RIVAL_MS]);
});

test('a candidate also waits for the node that has outbid its rival', async () => {
  const { campaigner, campaignsAt, pass } = candidate();
  campaigner.promised(RIVAL, ballot(1));
  const led = campaigner.lead(5000);
  await pass(RIVAL_MS / 2);
  campaigner.promised(nodeId(4), makeBallot(1, nodeId(4)));
  for (let i = 0; i < 6; i += 1) await pass(RIVAL_MS / 2);
  await led;
  expect(campaignsAt).toEqual([RIVAL_MS / 2 + 2 * RIVAL_MS]);
});

test('the prepare of the last master delays no candidate', async () => {
  const { campaigner, state, campaignsAt } = candidate();
  state.open = true;
  campaigner.promised(nodeId(1), makeBallot(1, nodeId(1)));
  state.open = false;
  await campaigner.lead(5000);
  expect(campaignsAt).toEqual([0]);
});

test('a distant rival gets two round trips for each step, from its fence on', async () => {
  const { campaigner, state, campaignsAt, pass } = candidate(200);
  state.open = true;
  campaigner.promised(RIVAL, ballot(1));
  const led = campaigner.lead(5000);
  await pass(400);
  campaigner.heardAccept(ballot(1));
  state.open = false;
  for (let i = 0; i < 10; i += 1) await pass(100);
  await led;
  expect(campaignsAt).toEqual([400 + RIVAL_MS + 2 * 200]);
});

test('a node does not campaign for a fence that its rival has already made', async () => {
  const { campaigner, state, campaignsAt, pass } = candidate(200);
  state.open = true;
  campaigner.promised(RIVAL, ballot(1));
  const led = campaigner.lead(5000, () => !state.open);
  state.open = false;
  await pass(400);
  await led;
  expect(campaignsAt).toEqual([]);
});

test('a node that may not vote never campaigns, not even as master', async () => {
  const { campaigner, state, campaignsAt } = candidate(0, 'its store is new');
  await expect(campaigner.lead(5000)).rejects.toMatchObject({ code: 'NO_QUORUM' });
  Object.assign(state, { master: 3, open: true });
  for (const now of [0, 5000]) campaigner.tick(now);
  expect(campaignsAt).toEqual([]);
});

test.each([
  [3, true, 1],
  [3, false, 0],
  [1, true, 0],
])('under master %i, with an open epoch: %s, node 3 begins %i campaigns by itself', (master, open, campaigns) => {
  const { campaigner, state, campaignsAt } = candidate();
  Object.assign(state, { master, open });
  for (const now of [0, 5000, 10_000, 15_000]) campaigner.tick(now);
  expect(campaignsAt).toHaveLength(campaigns);
});
