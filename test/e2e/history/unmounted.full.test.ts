// Nodes start without some of their disks, which then return (docs/RECOVERY.md, "Two histories").

import { existsSync, readdirSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { TestCluster } from '../../support/cluster.ts';
import { eventually } from '../../support/wait.ts';
import {
  check,
  forgetFounding,
  insert,
  moveDisks,
  NODES,
  rowsAt,
  setAsideOn,
  startNodes,
  stopNodes,
  TABLE,
} from './disks.ts';

const ERASING = '[recovery]\ndiverged_data = "erase"';

test('a cluster that was founded on empty mount points never mixes with the one on the disks', async () => {
  await using cluster = await TestCluster.start({ config: ERASING });
  await cluster.sql((await cluster.master()).rw, TABLE);
  const onDisks = await insert(cluster, 1, 600);
  await cluster.converged();
  await stopNodes(cluster, NODES);
  for (const id of NODES) moveDisks(cluster, id, '', '.disk');
  forgetFounding(cluster);
  await startNodes(cluster, NODES);
  await cluster.sql((await cluster.master()).rw, TABLE);
  const onMountPoints = await insert(cluster, 1000, 35);
  const [first, second, third] = (await cluster.converged()).nodes;
  const mount = async (id: number): Promise<void> => {
    await stopNodes(cluster, [id]);
    moveDisks(cluster, id, '', '.hidden');
    moveDisks(cluster, id, '.disk', '');
    await startNodes(cluster, [id]);
  };
  const refuses = async ({ http, rw, ro }: NonNullable<typeof first>): Promise<void> => {
    await eventually('/ready says so', async () =>
      /^503 .*another history/s.test(await check(cluster, http, '/ready')),
    );
    for (const port of [rw, ro]) await expect(rowsAt(cluster, port)).rejects.toThrow(/another history/);
  };
  const serves = async ({ rw, ro }: NonNullable<typeof first>, rows: readonly number[]): Promise<void> => {
    for (const port of [rw, ro]) expect(await eventually('an answer', () => rowsAt(cluster, port))).toEqual(rows);
  };

  await mount(1);
  await refuses(first!);
  await serves(second!, onMountPoints);
  expect(await cluster.output('status')).toMatch(/^The nodes have different histories/);

  await mount(2);
  await eventually('a master with the disks', async () => [1, 2].includes((await cluster.status()).master ?? 0));
  await refuses(third!);
  await serves(first!, onDisks);

  await mount(3);
  const { nodes, histories } = await cluster.converged();
  for (const node of nodes) await serves(node, onDisks);
  expect(histories).toMatchObject([{ nodes: NODES, place: 'log' }, { place: 'gone' }]);
  await cluster.cli(['keep-history', '1', '--yes']);
  await eventually('the end of the alarm', async () => (await cluster.status()).histories === undefined);
  expect(NODES.flatMap((id) => setAsideOn(cluster, id))).toEqual([]);
});

test('a node without data founds no cluster over the others when all stores are away', async () => {
  await using cluster = await TestCluster.start({ config: ERASING });
  await cluster.sql((await cluster.master()).rw, TABLE);
  const rows = await insert(cluster, 1, 50);
  await cluster.converged();
  await stopNodes(cluster, NODES);
  const path = (id: number, name: string): string => join(cluster.nodeDir(id), name);
  for (const id of NODES) renameSync(path(id, 'store'), path(id, 'store.disk'));
  rmSync(path(1, 'mysql'), { recursive: true });
  await startNodes(cluster, NODES);

  await eventually('every agent has looked at its data', async () =>
    (await cluster.status()).nodes.every(({ gtidExecuted, reason }) => gtidExecuted !== null || /history/.test(reason)),
  );
  expect(await cluster.refused('cluster', 'start', '--detach', '--timeout', '20')).not.toBe('');
  expect(await cluster.refused('status')).toMatch(/All nodes have lost the log.*data of an earlier cluster/s);
  for (const id of [2, 3]) expect(readdirSync(path(id, 'mysql/d'))).toEqual(['ledger.ibd']);

  await stopNodes(cluster, NODES);
  for (const id of NODES) {
    rmSync(path(id, 'store'), { recursive: true });
    renameSync(path(id, 'store.disk'), path(id, 'store'));
  }
  await startNodes(cluster, NODES);
  for (const { ro } of (await cluster.converged()).nodes) expect(await rowsAt(cluster, ro)).toEqual(rows);
  expect([2, 3].flatMap((id) => setAsideOn(cluster, id))).toEqual([]);
  expect(existsSync(path(1, 'mysql/d/ledger.ibd'))).toBe(true);
});
