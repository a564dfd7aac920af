/** How long clients cannot write when whole nodes, with agent, sync and proxy, are connected only in a ring. */
import { expect, test } from 'vitest';
import { type NodeId, nodeId } from '../../base/brands.ts';
import { count } from '../support/tier.ts';
import { ScriptedWorld } from './scripted-world.ts';

const LEASE_MS = 1500;
const SEEDS = Array.from({ length: count(12, 1) }, (_, i) => i + 1);

class RingWorld extends ScriptedWorld {
  /** Cuts every direction for which `hears` is false. `distance` counts forward in the ring of `size` nodes. */
  cut(size: number, hears: (distance: number) => boolean): void {
    for (let from = 1; from <= size; from += 1) {
      for (let to = 1; to <= size; to += 1) {
        if (to !== from && !hears((to - from + size) % size)) this.network.block(nodeId(from), nodeId(to));
      }
    }
  }

  isolate(node: NodeId): void {
    for (const { id } of this.nodes.filter((other) => other.id !== node)) {
      this.network.block(id, node);
      this.network.block(node, id);
    }
  }

  heal(): void {
    this.network.heal();
  }
}

const started = (seed: number, nodes: 3 | 5): Promise<RingWorld> => new RingWorld({ seed, nodes }).begin();

const neighbours = (distance: number): boolean => distance === 1 || distance === 4;

test.each(SEEDS)('in a ring of five the master and its neighbours are a majority (seed %i)', async (seed) => {
  const world = await started(seed, 5);
  const { master } = world;
  world.cut(5, neighbours);
  expect(await world.longestGapMs(8000)).toBeLessThan(LEASE_MS);
  world.heal();
  expect(await world.longestGapMs(3000)).toBeLessThan(LEASE_MS);
  expect(world.master).toBe(master);
});

test.each(SEEDS)('a ring of five that loses its master has another within two leases (seed %i)', async (seed) => {
  const world = await started(seed, 5);
  world.cut(5, neighbours);
  await world.longestGapMs(seed % 2 === 0 ? 0 : 4000);
  world.isolate(world.master);
  expect(await world.longestGapMs(10_000)).toBeLessThanOrEqual(2 * LEASE_MS);
});

// No two of these nodes can keep a TCP connection, because its acknowledgements never get back. So there is no majority.
test.each(SEEDS)('a one-way ring of three writes again within two leases of its end (seed %i)', async (seed) => {
  const world = await started(seed, 3);
  world.cut(3, (distance) => distance === 1);
  expect(await world.longestGapMs(8000)).toBeGreaterThan(7000);
  world.heal();
  expect(await world.longestGapMs(6000)).toBeLessThanOrEqual(2 * LEASE_MS);
});
