// A cluster that began as one node is founded once, and a move is no copy (docs/SAFETY.md, I10).

import { mkdirSync, mkdtempSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { configFileOf } from '../../../cli/local/cluster-dir.ts';
import { TestCluster } from '../../support/cluster.ts';
import { TEST_ROOT_PASSWORD } from '../../support/evidence/node-logs.ts';
import { PlainServer } from '../../support/plain-server.ts';
import { eventually } from '../../support/wait.ts';
import {
  copyWithOtherPorts,
  insert,
  NODES,
  rollBack,
  rowsAt,
  snapshot,
  startNodes,
  stopNodes,
  TABLE,
  untilItWaitsForItsCluster,
} from './disks.ts';

const home = mkdtempSync(join(tmpdir(), 'phx-e2e-once-'));
const rows: number[] = [];
let cluster: TestCluster;

const write = async (to = cluster): Promise<void> => void rows.push(...(await insert(to, rows.length + 1, 10)));

/** Leaves only the files that a host has in /etc/phxsql. Returns a function that mounts the disk again. */
function unmount(id: number): () => void {
  const [dir, disk] = [cluster.nodeDir(id), mkdtempSync(join(home, 'disk-'))];
  const dataIn = (folder: string): string[] => readdirSync(folder).filter((name) => !/\.(toml|pem)$/.test(name));
  for (const name of dataIn(dir)) renameSync(join(dir, name), join(disk, name));
  return () => {
    for (const name of dataIn(dir)) rmSync(join(dir, name), { recursive: true });
    for (const name of dataIn(disk)) renameSync(join(disk, name), join(dir, name));
  };
}

async function expectLedger(of = cluster): Promise<void> {
  const { nodes, histories } = await of.converged();
  expect(histories).toBeUndefined();
  for (const { rw, ro } of nodes) for (const port of [rw, ro]) expect(await rowsAt(of, port)).toEqual(rows);
}

beforeAll(async () => {
  const server = await PlainServer.make(home);
  try {
    await server.start(['--gtid-mode=ON', '--enforce-gtid-consistency=ON']);
    const root = [`CREATE USER root IDENTIFIED BY '${TEST_ROOT_PASSWORD}'`, 'GRANT ALL ON *.* TO root'];
    await server.query(...TABLE.split('; '), ...root);
    await server.stop();
  } finally {
    await server.kill();
  }
  cluster = TestCluster.at(join(home, 'cluster'), TestCluster.nextOffset());
  await cluster.cli(['init', '--adopt', '--datadir', server.datadir, '--port-offset', String(cluster.offset)]);
  await cluster.resume();
  await write();
});
afterAll(async () => {
  await cluster?.destroy();
  rmSync(home, { recursive: true, force: true });
});

test('a lone node whose whole directory is missing gets no new date, and waits', async () => {
  await cluster.cli(['cluster', 'stop']);
  renameSync(cluster.nodeDir(1), join(home, 'away'));
  mkdirSync(cluster.nodeDir(1));
  await cluster.refused('cluster', 'start', '--detach', '--timeout', '1');
  await untilItWaitsForItsCluster(cluster, [1]);
  await cluster.cli(['cluster', 'stop']);
  rmSync(cluster.nodeDir(1), { recursive: true });
  renameSync(join(home, 'away'), cluster.nodeDir(1));
  await cluster.resume();
  await expectLedger();
});

test('the lone founder boots first and without its disk, takes no write, and rejoins the others', async () => {
  for (const _ of [2, 3]) await cluster.cli(['member', 'add']);
  await write();
  await cluster.converged();
  await stopNodes(cluster, NODES);
  unmount(1);
  await startNodes(cluster, [1]);
  await untilItWaitsForItsCluster(cluster, [1]);
  await expect(cluster.sql((await cluster.node(1)).rw, TABLE)).rejects.toThrow(/phxsql/);
  await startNodes(cluster, [2, 3]);
  await write();
  await expectLedger();
  await eventually('its vote', async () => (await cluster.viewAt((await cluster.node(1)).rpc)).voting);
});

test('all nodes get new addresses, and one comes from an older snapshot', async () => {
  await stopNodes(cluster, [3]);
  snapshot(cluster, 3);
  await startNodes(cluster, [3]);
  await write();
  const { id } = (await cluster.viewAt((await cluster.converged()).nodes[0]!.rpc)).history!;
  await cluster.cli(['cluster', 'stop']);
  const moved = copyWithOtherPorts(cluster);
  onTestFinished(() => moved.destroy());
  rollBack(moved, 3);
  await moved.resume();
  await write(moved);
  await expectLedger(moved);
  for (const { rpc } of (await moved.status()).nodes) {
    expect((await moved.viewAt(rpc)).history?.id).toBe(id);
    await eventually('its vote', async () => (await moved.viewAt(rpc)).voting);
  }
  expect(await moved.cli(['events'])).not.toMatch(/is a copy/);
});

test('a restore with the same files begins a new cluster, and so does a new found_until', async () => {
  const [file, target] = [configFileOf(cluster.dir, 1), join(home, 'backups')];
  await cluster.resume();
  const backedUp = await rowsAt(cluster, (await cluster.healthyMaster()).rw);
  await cluster.converged();
  await cluster.cli(['backup', 'create', '--to', target]);
  await stopNodes(cluster, NODES);
  unmount(1);
  await cluster.cliAt(['restore', '--from', target, '--config', file]);
  await startNodes(cluster, [1]);
  const { rw } = await cluster.node(1);
  expect(await eventually('the restored rows', () => rowsAt(cluster, rw))).toEqual(backedUp);

  await stopNodes(cluster, [1]);
  unmount(1);
  writeFileSync(file, readFileSync(file, 'utf8').replace(/^found_until = .*/m, 'found_until = "2999-01-01"'));
  await startNodes(cluster, [1]);
  await eventually('an empty cluster', () => cluster.sql(rw, TABLE));
});
