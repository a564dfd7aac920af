import { expect, it } from 'vitest';
import { awaitChoice, warmSuccessor } from '../../../../cli/commands/warm/warm-successor.ts';
import type { MemberStatus } from '../../../../proto/binlogsvr-types.ts';
import { fakeCluster } from '../../../support/fakes/fake-cluster.ts';
import { DOWN, MASTER, up } from '../../../support/fakes/status-replies.ts';

const members = [1, 2, 3].map((node) => ({ node, kind: 'voter' }) as MemberStatus);
const master = up(1, { leaseRemainingMs: 2500, members }, MASTER, { successors: [3, 2] });

it.each([0, 3])('waits until a former master takes readers again, if it is asked for node %i', async (to) => {
  const cluster = fakeCluster((ms) => [master, up(2), up(3, {}, { servingReads: ms >= 4000 })]);
  expect((await awaitChoice(cluster, to)).chosen).toBe(3);
  expect(cluster.clock.now()).toBeGreaterThanOrEqual(4000);
  expect(cluster.clock.now()).toBeLessThan(5000);
});

it.each([
  ['at once that is down', DOWN, 0],
  ['in the end that never takes readers', up(3, {}, { servingReads: false }), 30_000],
])('refuses a node %s', async (_, reply, ms) => {
  const cluster = fakeCluster(() => [master, up(2), reply]);
  await expect(warmSuccessor(cluster, 3)).rejects.toThrow('Node 3 is not a healthy replica');
  expect(cluster.clock.now()).toBe(ms);
});
