// Nodes never mix two histories (docs/SAFETY.md, I10). One cluster meets its own copy, and then a snapshot of a node.

import { cpSync, mkdtempDisposableSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { TestCluster } from '../../support/cluster.ts';
import { eventually } from '../../support/wait.ts';
import {
  check,
  copyWithOtherPorts,
  insert,
  NODES,
  rollBack,
  rowsAt,
  setAsideOn,
  snapshot,
  startNodes,
  stopNodes,
  TABLE,
} from './disks.ts';

let cluster: TestCluster;
let copy: TestCluster;
let rows: number[];

beforeAll(async () => {
  cluster = await TestCluster.start({ config: '[recovery]\ndiverged_data = "erase"' });
  await cluster.sql((await cluster.master()).rw, TABLE);
  rows = await insert(cluster, 1, 20);
  await cluster.converged();
  await cluster.cli(['cluster', 'stop']);
  copy = copyWithOtherPorts(cluster);
  for (const id of [2, 3]) snapshot(cluster, id);
  await cluster.resume();
});
afterAll(() => Promise.all([copy?.destroy(), cluster?.destroy()]));

test('a copy that starts beside its original stands still, takes no write, and says how to go on', async () => {
  const before = await cluster.converged();
  expect(await copy.refused('cluster', 'start', '--detach')).toMatch(/this is a copy.*phxsql init --from-copy/s);
  const { nodes } = await copy.status();
  expect(nodes.map(({ copy: why }) => why)).toEqual(NODES.map(() => expect.stringContaining('this node is a copy')));
  const { rw, http } = nodes[0]!;
  await expect(copy.sql(rw, 'INSERT INTO d.ledger VALUES (999)')).rejects.toThrow(/this node is a copy/);
  await eventually('/ready says so', async () => /^503 .*is a copy/s.test(await check(http, '/ready')));
  await copy.refused('switchover');
  expect(await copy.refused('doctor')).not.toMatch(/Open the rpc port|restart the nodes/);
  await copy.cli(['cluster', 'stop']);

  const after = await cluster.converged();
  expect(after).toMatchObject({ master: before.master, nodes: before.nodes.map(({ rpc }) => ({ rpc })) });
  expect(await rowsAt(cluster, after.nodes[0]!.rw)).toEqual(rows);
  expect(NODES.flatMap((id) => setAsideOn(cluster, id))).toEqual([]);
});

test("a command does not reach the original through a copy that still has the original's ports", async () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'phx-e2e-'));
  cpSync(cluster.dir, folder.path, {
    recursive: true,
    filter: (path) => !/\/(mysql|store|run|tmp|log)(\.snapshot)?$/.test(path),
  });
  const twin = TestCluster.at(folder.path, cluster.offset);
  await twin.refused('sql', '-e', 'INSERT INTO d.ledger VALUES (999)');
  expect(await twin.refused('status')).toContain('of which this one is a copy');
  expect(await rowsAt(cluster, (await cluster.master()).rw)).toEqual(rows);
});

test('after snapshots have returned, the two histories stay apart until the operator keeps the one of the minority', async () => {
  const onlyFirst = await insert(cluster, 100, 10);
  await cluster.converged();
  await stopNodes(cluster, NODES);
  for (const id of [2, 3]) rollBack(cluster, id);
  await startNodes(cluster, [2, 3]);
  const onlySecond = await insert(cluster, 200, 30);
  await startNodes(cluster, [1]);

  const status = await eventually('the alarm', async () => {
    const now = await cluster.status();
    return now.histories?.every(({ place }) => place === 'log') && now.master !== null && now;
  });
  expect(status.histories).toMatchObject([
    { nodes: [2, 3], hasMajority: true, lastCommitAt: expect.any(String) },
    { nodes: [1], hasMajority: false, lastCommitAt: expect.any(String) },
  ]);
  expect(status.histories![0]!.transactions - status.histories![1]!.transactions).toBeGreaterThan(10);
  const advice = /^The nodes have different histories.*phxsql keep-history 1/s;
  await eventually('status names both', async () => advice.test(await cluster.output('status')));
  const [first, second] = status.nodes;
  await eventually('/ready says so', async () => /^503 .*another history/s.test(await check(first!.http, '/ready')));
  expect(await check(first!.http, '/metrics')).toMatch(/^phxsql_history_conflict\S* 1$/m);
  for (const port of [first!.rw, first!.ro]) await expect(rowsAt(cluster, port)).rejects.toThrow(/another history/);
  expect(await rowsAt(cluster, second!.rw)).toEqual([...rows, ...onlySecond]);

  expect(await cluster.refused('keep-history', '1')).toMatch(/Node 2 sets its MySQL data and its log aside.*--yes/s);
  await cluster.cli(['keep-history', '1', '--yes']);
  const healthy = await cluster.converged();
  expect(healthy.histories).toBeUndefined();
  for (const { rw, ro } of healthy.nodes)
    for (const port of [rw, ro]) expect(await rowsAt(cluster, port)).toEqual([...rows, ...onlyFirst]);
  const kept = [expect.stringMatching(/^mysql\.set-aside-/), expect.stringMatching(/^acceptor\.set-aside-/)];
  expect(NODES.map((id) => setAsideOn(cluster, id))).toEqual([[], kept, kept]);
});
