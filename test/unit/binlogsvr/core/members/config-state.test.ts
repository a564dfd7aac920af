import { expect, it } from 'vitest';
import { instanceId, nodeId } from '../../../../../base/brands.ts';
import { newestState, saveConfigState } from '../../../../../binlogsvr/core/members/config-state.ts';
import { initialState, stateToJson } from '../../../../../binlogsvr/core/state/state-machine.ts';
import { MemoryDisk, MemoryLogStore } from '../../../../support/fakes/memory-store.ts';
import { World } from '../../log-world.ts';

/**
 * Node 2 loses its store, and the log registers its new one. All nodes then lose power before their applied state is
 * synced, and node 1 loses its store. Nodes 2 and 3 are a majority of the current voters, but of the previous voters
 * only node 3 is left.
 */
it('a fresh store, once bound, is an acceptor after a power cut of all too', async () => {
  const world = await World.start(3);
  const disk = (node: number): MemoryDisk => world.disks.get(nodeId(node)) as MemoryDisk;
  await world.elect(3);
  await world.append(3);
  world.kill(2);
  disk(2).forget('fresh-2', 'damaged');
  await world.boot(2);
  await world.until('the fresh store votes', () => world.at(2).mayVote);
  await world.append(3);
  await world.until('all have applied it', () => world.allApplied(world.at(3).state.appliedIndex));
  for (const node of [1, 2, 3]) {
    world.kill(node);
    disk(node).powerCut();
  }
  disk(1).forget('fresh-1', 'damaged');
  for (const node of [1, 2, 3]) await world.boot(node);
  await world.until('all vote again', () => world.nodes.every((node) => world.at(node).mayVote), 30_000);
  expect(world.at(1).state.members.map(({ storeId }) => storeId)).toEqual(['fresh-1', 'fresh-2', expect.any(String)]);
});

it('a change of the voters that was applied before the process died is on disk for good once it is opened again', async () => {
  const disk = new MemoryDisk();
  const open = () => MemoryLogStore.open({ disk, cluster: 'test', node: nodeId(1), storeId: 's', clockWall: () => 0 });
  const { store, report } = await open();
  const state = { ...initialState(), appliedIndex: instanceId(9), membersSince: instanceId(8) };
  const applied = { json: stateToJson(state), appliedIndex: instanceId(9) };
  expect(await newestState(store, { ...report, applied })).toMatchObject({ appliedIndex: 9 });
  disk.powerCut();
  await store.close();
  const again = await open();
  expect(await newestState(again.store, { ...again.report, applied: null })).toMatchObject({ membersSince: 8 });
});

it.each([
  [7, 8],
  [9, 9],
])('with a change at 8, and the applied state saved at %i, the log resumes at %i', async (saved, resumed) => {
  const options = { disk: new MemoryDisk(), cluster: 'test', node: nodeId(1), storeId: 's', clockWall: () => 0 };
  const { store, report } = await MemoryLogStore.open(options);
  const stateAt = (index: number) => ({
    ...initialState(),
    appliedIndex: instanceId(index),
    membersSince: instanceId(index < 8 ? 0 : 8),
  });
  await saveConfigState(store, stateAt(8));
  const applied = { json: stateToJson(stateAt(saved)), appliedIndex: instanceId(saved) };
  expect(await newestState(store, { ...report, applied })).toMatchObject({ appliedIndex: resumed, membersSince: 8 });
  expect(await newestState(store, report)).toMatchObject({ membersSince: 8 });
});
