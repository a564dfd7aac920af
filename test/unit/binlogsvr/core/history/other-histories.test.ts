import { expect, test } from 'vitest';
import { monoMs, nodeId } from '../../../../../base/brands.ts';
import { OtherHistories } from '../../../../../binlogsvr/core/history/other-histories.ts';
import { MemoryDisk } from '../../../../support/fakes/memory-store.ts';
import { reopen } from './scene.ts';

const NOW = monoMs(50_000);

const load = async (disk: MemoryDisk): Promise<OtherHistories> => OtherHistories.load(await reopen(disk));

const entry = (node: number, storeId: string, transactions = 1) => ({
  node: nodeId(node),
  storeId,
  id: 'other',
  transactions,
  lastCommitAt: 100 + transactions,
});

const meet = (others: OtherHistories, { node, storeId, id, ...extent }: ReturnType<typeof entry>): Promise<void> =>
  others.met(node, storeId, id, extent, NOW);

test('each store of each node is on disk once, and the list follows its further writes', async () => {
  const disk = new MemoryDisk();
  const others = await load(disk);
  const met = [entry(2, 'a'), entry(2, 'b'), entry(3, 'a')];
  for (const each of met) await meet(others, each);
  await meet(others, entry(2, 'b', 9));
  expect(others.list).toEqual(met.with(1, entry(2, 'b', 9)));
  expect((await load(disk)).list).toEqual(met);
});

test('only the newest 16 stores are kept', async () => {
  const disk = new MemoryDisk();
  const others = await load(disk);
  const met = Array.from({ length: 20 }, (_, i) => entry(2, `store ${i}`));
  for (const each of met) await meet(others, each);
  expect([others.list, (await load(disk)).list]).toEqual([met.slice(4), met.slice(4)]);
});

test('a node that is gone or admitted is no longer present, and stays in the list until that is forgotten', async () => {
  const disk = new MemoryDisk();
  const others = await load(disk);
  for (const node of [2, 3]) await meet(others, entry(node, 'a'));
  expect([4999, 5000].map((ms) => others.present(monoMs(NOW + ms)))).toEqual([[2, 3], []]);
  others.admitted(nodeId(2));
  expect([others.present(NOW), others.list.length]).toEqual([[3], 2]);
  await others.forget();
  expect([others.present(NOW), others.list, (await load(disk)).list]).toEqual([[], [], []]);
});

test('the list that an earlier release has stored is read', async () => {
  const disk = new MemoryDisk();
  disk.meta.set('other-histories', '[{"node":2,"storeId":"a","id":"other","transactions":1,"lastCommitAt":101}]');
  expect((await load(disk)).list).toEqual([entry(2, 'a')]);
});
