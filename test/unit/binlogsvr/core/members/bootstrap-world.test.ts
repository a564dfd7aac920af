import { expect, it } from 'vitest';
import { nodeId } from '../../../../../base/brands.ts';
import type { MemoryDisk } from '../../../../support/fakes/memory-store.ts';
import { World } from '../../log-world.ts';

/**
 * Node 1 is only bound, while nodes 2 and 3 are confirmed and choose values. All three lose power, so no node knows
 * what was chosen. Node 3 then loses its store and can never again report its binding. Node 1 must rely on node 2's
 * report, or it would wait for node 3 forever and leave node 2 without a majority.
 */
it('a founder that was bound votes by the word of a confirmed one, when another has lost its store', async () => {
  const world = new World(3, 1);
  const disk = (node: number): MemoryDisk => world.disks.get(nodeId(node)) as MemoryDisk;
  for (const node of [2, 3]) world.network.cut(1, node);
  for (const node of world.nodes) await world.boot(node);
  world.stallDisk(1);
  world.network.heal();
  await world.run(50);
  // Only node 1's binding becomes durable.
  world.resumeDisk(1);
  world.stallDisk(1);
  await world.until('2 and 3 vote', () => world.at(2).mayVote && world.at(3).mayVote);
  expect(world.at(1)).toMatchObject({ mayVote: false, founders: { length: 3 } });
  await world.elect(2);
  await world.append(2);
  for (const node of world.nodes) {
    world.kill(node);
    disk(node).powerCut();
  }
  disk(3).forget('fresh-3', 'damaged');
  for (const node of world.nodes) await world.boot(node);
  await world.until('node 1 votes', () => world.at(1).mayVote);
  await world.done(world.at(2).lead(5000));
  await world.until('all vote', () => world.nodes.every((node) => world.at(node).mayVote));
  expect(world.at(1).state.members.map(({ storeId }) => storeId)).toContain('fresh-3');
});
