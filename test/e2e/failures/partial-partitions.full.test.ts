/** Checks on real clusters that writes stop for at most two leases in rings and bridges with a connected majority. */
import { spawnSync } from 'node:child_process';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { Prng } from '../../../base/prng.ts';
import { cutsOf } from '../../../chaos/run/inject.ts';
import type { Cut } from '../../../chaos/target/target.ts';
import { PartitionedCluster } from '../../support/faults/partitioned-cluster.ts';
import { namespaceObstacle } from '../../support/network-namespace.ts';
import { FULL } from '../../support/tier.ts';
import { eventually } from '../../support/wait.ts';

const LEASE_MS = 3000;
/** A partition lasts long enough for every node that misses the master to try a takeover more than once. */
const PARTITION_MS = 4 * LEASE_MS;
const obstacle = namespaceObstacle() ?? (spawnSync('iptables-restore', ['-V']).error ? 'iptables is missing' : '');

/** Returns the cuts, given the master and the other nodes. */
type Shape = (master: number, others: readonly number[]) => readonly Cut[];

const chaos = (how: string, node: number, others: readonly number[]): readonly Cut[] =>
  cutsOf(how, node, others, new Prng(1)).cuts;
const ring: Shape = (master, others) => chaos('ring', master, others);
const masterIsBridge: Shape = (master, others) => chaos('bridge', master, others);
const replicaIsBridge: Shape = (master, [bridge, ...rest]) => chaos('bridge', bridge!, [master, ...rest]);
const star: Shape = (master, [, ...rest]) =>
  [master, ...rest].flatMap((node, _, all) => all.filter((to) => to !== node).map((to): Cut => [node, to]));

const SHAPES: Readonly<Record<number, Readonly<Record<string, Shape>>>> = {
  3: {
    'the master is the bridge': masterIsBridge,
    'a replica is the bridge': replicaIsBridge,
    'one replica does not hear the master': (master, [replica]) => [[master, replica!]],
    'the master does not hear one replica': (master, [replica]) => [[replica!, master]],
  },
  4: {
    'the nodes form a ring': ring,
    'a replica is the bridge, and the master reaches nobody else': (master, [bridge, ...rest]) =>
      chaos('bridge', bridge!, [...rest, master]),
  },
  5: {
    'the nodes form a ring': ring,
    'the master is the bridge': masterIsBridge,
    'a replica is the bridge': replicaIsBridge,
    'a ring loses its master': (master, others) => [...ring(master, others), ...chaos('node', master, others)],
    'all nodes reach only one replica': star,
  },
};

describe.runIf(FULL && obstacle === '').each([3, 4, 5])(`a cluster of %i nodes ${obstacle}`, (size) => {
  let cluster: PartitionedCluster;

  beforeAll(async () => {
    cluster = await PartitionedCluster.start(size);
  });
  afterAll(() => cluster?.[Symbol.dispose]());

  /** Heals the network, and returns the master once writes work through every node. */
  async function healed(): Promise<number> {
    await cluster.cut([]);
    const from = Date.now();
    return eventually('a write through every node', () => {
      const writes = cluster.writesSince(from);
      return cluster.ids.every((id) => writes.some(({ through }) => through === id)) && writes.at(-1)?.master;
    });
  }

  /** Returns the longest time without an acknowledged write, from `from` until a write after `until`. */
  async function longestGapMs(from: number, until: number): Promise<number> {
    await eventually('a later write', () => cluster.writesSince(until).length > 0, { everyMs: 250 });
    const times = [from, ...cluster.writesSince(from).map(({ at }) => at)];
    return Math.max(...times.slice(1).map((at, i) => at - times[i]!));
  }

  async function partition(shape: Shape): Promise<void> {
    await healed();
    await cluster.healthy();
    const master = await healed();
    const others = cluster.ids.filter((id) => id !== master);
    await cluster.cut(shape(master, others));
  }

  it.each(Object.entries(SHAPES[size]!))('stops writes for at most two leases if %s', async (_, shape) => {
    await partition(shape);
    const from = Date.now();
    expect.soft(await longestGapMs(from, from + PARTITION_MS), 'during the partition').toBeLessThan(2 * LEASE_MS);
    const end = Date.now();
    await healed();
    expect(await longestGapMs(end, Date.now()), 'after the partition').toBeLessThan(2 * LEASE_MS);
  });

  // TCP needs both directions of a link, so no two of these nodes are connected.
  it.runIf(size === 3)('takes no write in a one-way ring, and writes again within two leases of its end', async () => {
    await partition(ring);
    const from = Date.now();
    await eventually('the end of the partition', () => Date.now() > from + PARTITION_MS);
    expect(cluster.writesSince(from + LEASE_MS)).toEqual([]);
    await cluster.cut([]);
    const end = Date.now();
    expect(await longestGapMs(end, end)).toBeLessThan(2 * LEASE_MS);
  });
});
