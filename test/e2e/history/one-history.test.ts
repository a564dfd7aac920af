// Nodes never mix two histories (docs/SAFETY.md, I10). One cluster meets its own copy, and then a snapshot of a node.

import { cpSync, mkdtempDisposableSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { TestCluster } from '../../support/cluster.ts';
import { eventually } from '../../support/wait.ts';
import {
  check,
  copyWithOtherPorts,
  forgetFounding,
  insert,
  moveDisks,
  NODES,
  rollBack,
  rowsAt,
  setAsideOn,
  snapshot,
  startNodes,
  stopNodes,
  TABLE,
  untilItWaitsForItsCluster,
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
  await eventually('/ready says so', async () => /^503 .*is a copy/s.test(await check(copy, http, '/ready')));
  await copy.refused('switchover');
  expect(await copy.refused('doctor')).not.toMatch(/Open the rpc port|restart the nodes/);
  expect(await copy.refused('not-a-copy', '--yes')).toMatch(/is still a copy: the original node \d runs/);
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

test('nodes that all boot without their disks wait for them, also if an earlier release has founded the cluster', async () => {
  // That release has written no record, so each node does so when it next starts.
  await stopNodes(cluster, NODES);
  forgetFounding(cluster);
  await startNodes(cluster, NODES);
  await stopNodes(cluster, NODES);
  for (const id of NODES) moveDisks(cluster, id, '', '.disk');
  await startNodes(cluster, NODES);
  await untilItWaitsForItsCluster(cluster, NODES);
  expect(await cluster.refused('doctor')).toMatch(/Disks that are not mounted/);
  await stopNodes(cluster, NODES);
  for (const id of NODES) {
    for (const disk of ['store', 'mysql']) rmSync(join(cluster.nodeDir(id), disk), { recursive: true, force: true });
    moveDisks(cluster, id, '.disk', '');
  }
  await startNodes(cluster, NODES);
  const { nodes, histories } = await cluster.converged();
  expect(histories).toBeUndefined();
  for (const { ro } of nodes) expect(await rowsAt(cluster, ro)).toEqual(rows);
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
  await eventually('/ready says so', async () =>
    /^503 .*another history/s.test(await check(cluster, first!.http, '/ready')),
  );
  expect(await check(cluster, first!.http, '/metrics')).toMatch(/^phxsql_history_conflict\S* 1$/m);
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

test('the copy stands still after its original has stopped, until the operator says that it is the cluster', async () => {
  const { id } = (await cluster.viewAt((await cluster.master()).rpc)).history!;
  await cluster.cli(['cluster', 'stop']);
  const advice = await copy.refused('cluster', 'start', '--detach');
  expect(advice).toMatch(/keep every data_dir, and run `phxsql not-a-copy/);
  expect(await copy.refused('not-a-copy')).toMatch(/two clusters.*Nothing was changed/s);
  expect((await copy.status()).nodes.filter(({ copy: why }) => why !== undefined)).toHaveLength(3);

  await copy.cli(['not-a-copy', '--yes']);
  const more = await insert(copy, 300, 10);
  for (const { ro, rpc } of (await copy.converged()).nodes) {
    expect(await rowsAt(copy, ro)).toEqual([...rows, ...more]);
    expect(await copy.viewAt(rpc)).toMatchObject({ voting: true, history: { id } });
  }
  expect(NODES.flatMap((node) => setAsideOn(copy, node))).toEqual([]);
  expect(JSON.parse(await copy.cli(['not-a-copy', '--yes', '--json']))).toEqual({ nodes: [] });
});
