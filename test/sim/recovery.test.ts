// Checks the recovery time in chosen situations, with the production lease. The seeds draw many more.

import { expect, test } from 'vitest';
import { DEFAULT_LEASE } from '../../base/timing.ts';
import { type Links, NEAR_LINKS } from './machine/network.ts';
import type { SimNode } from './node.ts';
import type { LastingPlan } from './plans/lasting-faults.ts';
import { ScriptedWorld } from './scripted-world.ts';

const PLAIN: LastingPlan = { fault: 'host is lost', of: 'the master', busy: 'no node', largeBytes: 0 };

function started(links: Partial<Links>): Promise<ScriptedWorld> {
  const sites = { links: { ...NEAR_LINKS, ...links }, lease: DEFAULT_LEASE, stretch: 2 };
  return new ScriptedWorld({ seed: 2, nodes: 3, sites }).begin();
}

test.each<[Partial<LastingPlan>, number]>([
  [{ fault: 'host is lost' }, 200],
  [{ fault: 'host is cut off' }, 400],
  [{ fault: 'host is frozen', busy: 'the replicas' }, 4],
  [{ fault: 'mysqld hangs', busy: 'all nodes' }, 4],
  [{ fault: 'disks hang' }, 80],
])('another node takes over in time from a master with %j, at a round trip of %i ms', async (plan, roundTripMs) => {
  const world = await started({ roundTripMs });
  const { master } = world;
  await world.survive({ ...PLAIN, ...plan });
  expect(world.master).not.toBe(master);
});

test('a deposed master whose disk hangs does not keep campaigning against its successor', async () => {
  const world = await started({ roundTripMs: 400 });
  const master = world.nodes[world.master - 1] as SimNode;
  const { server } = master;
  const ballots = new Set<number>();
  master.loses = (_, message) => {
    if (message.kind === 'prepare' && master.server === server) ballots.add(message.ballot);
    return false;
  };
  await world.survive({ ...PLAIN, fault: 'log disk hangs' });
  expect(ballots.size).toBeLessThanOrEqual(1);
});

test('a transaction of 20 MiB commits over links of 20 Mbit/s without a failover', async () => {
  const world = await started({ roundTripMs: 20, bytesPerMs: 2500 });
  await world.survive({ ...PLAIN, fault: null, largeBytes: 20 * 1024 * 1024 });
  expect(world.tally.of('large transaction committed')).toBe(1);
});

test('the checker fails if no node takes over', async () => {
  const world = await started({});
  for (const { id, processes } of world.nodes) if (id !== world.master) processes.get('agent')?.freeze(60_000);
  await expect(world.survive(PLAIN)).rejects.toThrow(/no write for more than \d+ ms: the master's host is lost/);
});
