/**
 * These tests check what sync/DESIGN.md says an append costs. The counts are approximate, because lease
 * renewals and hints are sent besides the appends.
 */
import { expect, test } from 'vitest';
import { nodeId } from '../../base/brands.ts';
import { CalmWorld, type Costs, type Work } from './calm-world.ts';

const NEAR = { roundTripMs: 1, fsyncMs: 1 };
const LOAD = { clients: 4, transactionBytes: 436, clientMs: 1, ms: 1000 };

const masterOf = ({ work }: Costs): Work => work[0] as Work;
const copiesOfMaster = (costs: Costs): number => masterOf(costs).valueBytes / costs.logBytes;
const lagMsMax = ({ work }: Costs): number => Math.max(...work.map((each) => each.lagMsMax));

test.each([
  [3, 1],
  [5, 1],
  [3, 10],
  [5, 10],
])(
  'with %i voters and a round trip of %i ms, each append costs one fsync per voter and one round trip per follower',
  async (voters, roundTripMs) => {
    const world = await CalmWorld.start({ ...NEAR, roundTripMs, voters, learners: 0 });
    const costs = await world.measure(LOAD);
    const { appends, work } = costs;
    const messages = work.map((each, i) => (i === 0 ? each.messages / (voters - 1) : each.messages));
    for (const count of [...work.map(({ fsyncs }) => fsyncs), ...messages]) {
      // The number of renewals and hints depends on the elapsed time, not on the number of appends.
      expect(count - appends).toBeGreaterThanOrEqual(0);
      expect(count - appends).toBeLessThan(20);
    }
    expect(copiesOfMaster(costs)).toBeCloseTo(voters - 1, 1);
  },
);

test('a lone commit takes a round trip and an fsync', async () => {
  const world = await CalmWorld.start({ voters: 5, learners: 0, roundTripMs: 30, fsyncMs: 2 });
  expect((await world.measure({ ...LOAD, clients: 1 })).commitMs).toBeCloseTo(32, 0);
});

test('learners get the log from nodes other than the master, and are one tick behind', async () => {
  const costs = await (await CalmWorld.start({ ...NEAR, voters: 3, learners: 8 })).measure(LOAD);
  expect(copiesOfMaster(costs)).toBeCloseTo(2, 1);
  expect(masterOf(costs).messages / costs.appends).toBeLessThan(2.5);
  expect(lagMsMax(costs)).toBeLessThan(110);
});

test('a learner that can reach only the master gets the log from it', async () => {
  const world = await CalmWorld.start({ ...NEAR, voters: 3, learners: 1 });
  for (const follower of [2, 3].map(nodeId)) {
    world.network.block(follower, nodeId(4));
    world.network.block(nodeId(4), follower);
  }
  const costs = await world.measure(LOAD);
  expect(copiesOfMaster(costs)).toBeCloseTo(3, 1);
  expect(lagMsMax(costs)).toBeLessThan(300);
});
