// Nothing deletes the last copy of a commit (the table in docs/SAFETY.md).

import { readdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { nodeId } from '../../../base/brands.ts';
import { requireWholeLog } from '../../../cli/container/whole-log.ts';
import { existingCluster } from '../../../cli/local/cluster-dir.ts';
import { findMysqld } from '../../../config/install/mysql-provision.ts';
import { GtidSet } from '../../../mysql/gtid/gtid-set.ts';
import { allPids } from '../../../observe/pids/pids-file.ts';
import { kill, TestCluster } from '../../support/cluster.ts';
import { eventually } from '../../support/wait.ts';
import { insert, rowsAt, setAsideOn, snapshot, startNodes, stopNodes, TABLE } from './disks.ts';

const CAP_MIB = 16;
/** A clone takes about a minute. */
const CONFIG = `[log]\nkeep_gib = 0.001\ncap_gib = ${CAP_MIB / 1024}\n[recovery]\nclone_max_mib_per_s = 1\n[check]\nenabled = false`;

let cluster: TestCluster;
let rows: number[];

beforeAll(async () => {
  cluster = await TestCluster.start({ config: CONFIG });
  await cluster.sql((await cluster.master()).rw, `${TABLE}; CREATE TABLE d.filler (id SERIAL, v MEDIUMBLOB)`);
  rows = await insert(cluster, 1, 20);
  await cluster.converged();
});
afterAll(() => cluster?.destroy());

const events = (): Promise<string> => cluster.cli(['events', '--json']);
const clones = async (): Promise<number> => (await events()).split('"cloning"').length - 1;

test('`return-volume` does not give up a log that has more than the data beside it', async () => {
  const { id } = (await cluster.replicas())[0]!;
  const dataDir = cluster.nodeDir(id);
  const install = await findMysqld({ env: process.env, progress: () => {} });
  const prove = () =>
    requireWholeLog({ cluster: existingCluster(cluster.dir).name, node: nodeId(id), dataDir }, install);
  await stopNodes(cluster, [id]);
  await prove();
  snapshot(cluster, id);
  await startNodes(cluster, [id]);
  rows.push(...(await insert(cluster, 50, 5)));
  await cluster.converged();
  await stopNodes(cluster, [id]);
  rmSync(join(dataDir, 'mysql'), { recursive: true });
  renameSync(join(dataDir, 'mysql.snapshot'), join(dataDir, 'mysql'));
  await expect(prove()).rejects.toThrow(/has not caught up, so .* is only in its log/);
  await startNodes(cluster, [id]);
  await cluster.converged();
  expect(await clones()).toBe(0);
});

test('data that is moved back during a re-clone is not erased', async () => {
  const { id } = (await cluster.replicas())[0]!;
  const path = (...names: string[]): string => join(cluster.nodeDir(id), ...names);
  writeFileSync(path('mysql', 'only-here'), '');
  await cluster.output('node', 'restart', String(id), '--new-data', '--timeout', '1');
  await eventually('the clone', async () => (await clones()) === 1, { everyMs: 500 });
  await stopNodes(cluster, [id]);
  rmSync(path('mysql'), { recursive: true });
  renameSync(path(setAsideOn(cluster, id)[0]!), path('mysql'));
  await startNodes(cluster, [id]);
  await cluster.converged();
  expect(await events()).toContain('the re-clone was called off');
  expect(readdirSync(cluster.nodeDir(id), { recursive: true }).join()).toContain('only-here');
  expect(await cluster.adminQuery(id, 'SELECT id FROM d.ledger')).toHaveLength(rows.length);
});

test('a log at its cap keeps what only the master has executed, although a replica has begun to clone', async () => {
  const master = await cluster.healthyMaster();
  // The replicas create this table with another character set, and cannot apply its rows (mysql/REPLICATION-FAULTS.md).
  await cluster.sql(
    master.rw,
    'USE d; CREATE TEMPORARY TABLE tmp (id INT PRIMARY KEY, v VARCHAR(100)) CHARSET latin1; CREATE TABLE t LIKE tmp',
  );
  const before = GtidSet.parse((await cluster.converged()).gtid);
  const earlierClones = await clones();
  const replicas = await cluster.replicas();
  const locks = await Promise.all(replicas.map(({ id }) => cluster.admin(id)));
  for (const lock of locks) await lock.query('LOCK TABLES d.t READ');
  await cluster.sql(master.rw, "INSERT INTO d.t VALUES (1, 'a')");
  const [executed] = await cluster.sql<{ gtids: string }>(master.rw, 'SELECT @@gtid_executed AS gtids');
  const blocking = `${GtidSet.parse(executed!.gtids).subtract(before)}`;
  rows.push(...(await insert(cluster, 100, 30)));
  await cluster.sql(master.rw, "INSERT INTO d.filler (v) VALUES (REPEAT('x', 1 << 20));".repeat(2 * CAP_MIB));
  for (const lock of locks) lock.destroy();

  await eventually('a clone', async () => (await clones()) > earlierClones, { everyMs: 500 });
  // The nodes decide on a purge every few seconds.
  for (const until = Date.now() + 20_000; Date.now() < until; await events())
    for (const { rpc } of replicas) expect(GtidSet.parse(await cluster.purgedAt(rpc)).contains(blocking)).toBe(false);
  expect((await events()).match(/"clon(ing|ed)"/g)?.at(-1)).toBe('"cloning"');

  const pids = allPids(master.pids);
  for (const pid of pids) kill(pid, 'SIGSTOP');
  try {
    await eventually('the advice', async () => /skip-transaction/.test((await cluster.status()).warnings.join()));
    await cluster.cli(['skip-transaction', blocking, '--discard-its-changes']);
    const { rw } = await cluster.master();
    expect(await rowsAt(cluster, rw)).toEqual(rows);
  } finally {
    for (const pid of pids) kill(pid, 'SIGCONT');
  }
});
