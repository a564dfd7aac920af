// An operator treats a node like a stock server. Each case ends without loss, with a refusal, or with an alarm.

import { execFileSync, spawnSync } from 'node:child_process';
import { globSync, readFileSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { nodePaths } from '../../../mysqld/host/files/node-paths.ts';
import { mysqldCommand } from '../../../mysqld/mysqld-command.ts';
import { kill, TestCluster } from '../../support/cluster.ts';
import { testMysqlInstall } from '../../support/mysqld.ts';
import { eventually } from '../../support/wait.ts';

let cluster: TestCluster;
let rows = 0;

beforeAll(async () => {
  const config =
    '[flow]\nkill_blockers_after_ms = 0\n[mysqld]\nmax_relay_log_size = 65536\nreplica_parallel_workers = 2\n';
  cluster = await TestCluster.start({ config });
  await asRoot('CREATE DATABASE d; CREATE TABLE d.t (id INT AUTO_INCREMENT PRIMARY KEY, v MEDIUMTEXT)');
  await cluster.converged();
});
afterAll(() => cluster?.destroy());

const asRoot = async (sql: string) => cluster.sql((await cluster.master()).rw, sql);
const pathsOf = (id: number) => nodePaths(cluster.nodeDir(id));
const shell = (id: number, command: string) => spawnSync('sh', ['-c', command], { cwd: pathsOf(id).datadir });
const relayLogs = (id: number) => readFileSync(pathsOf(id).relayIndex, 'utf8').trim().split('\n');
const setAside = (id: number) => globSync(`${cluster.nodeDir(id)}/mysql.set-aside-*`);

/** Every second row fills a relay log file. */
async function write(count: number): Promise<void> {
  await asRoot("INSERT INTO d.t (v) VALUES (REPEAT('x', 40000));".repeat(count));
  rows += count;
}

async function expectAllRows(): Promise<void> {
  await write(1);
  for (const { id } of (await cluster.converged()).nodes) {
    expect(await cluster.adminQuery(id, 'SELECT COUNT(*) AS n FROM d.t'), `node ${id}`).toEqual([{ n: rows }]);
  }
}

/** Returns a replica with several relay logs that its applier has yet to open, and the session that holds it up. */
async function laggingReplica() {
  await cluster.healthy();
  const [replica] = await cluster.replicas();
  const blocker = await cluster.admin(replica!.id);
  await blocker.on('error', () => {}).query('LOCK TABLES d.t READ');
  await write(14);
  await eventually('the relay logs', () => relayLogs(replica!.id).length >= 6);
  return { ...replica!, blocker };
}

test('root can neither shut mysqld down, nor change semi-sync, nor remove logs with SQL', async () => {
  const semiSync = ['enabled = OFF', 'wait_for_replica_count = 1'].map(
    (each) => `SET GLOBAL rpl_semi_sync_source_${each}`,
  );
  for (const sql of ['SHUTDOWN', 'RESET REPLICA ALL', 'PURGE BINARY LOGS BEFORE NOW()', ...semiSync]) {
    await expect(asRoot(sql), sql).rejects.toMatchObject({ errno: 1227 });
  }
});

test('a master whose binlogs are deleted just before a rotation goes on with a higher number', async () => {
  const { id, pids } = await cluster.master();
  await cluster.adminQuery(id, 'FLUSH LOCAL BINARY LOGS');
  await write(1);
  const admin = await cluster.admin(id);
  shell(id, 'rm binlog.0*');
  await admin.query('FLUSH LOCAL BINARY LOGS').finally(() => admin.destroy());
  await expectAllRows();
  expect((await cluster.master()).pids.mysqld).toBe(pids.mysqld);
});

test.each(['rm relay.0*', 'rm relay*'])('a replica that lags needs no clone after %s', async (command) => {
  const { id, blocker } = await laggingReplica();
  const { gtid } = await cluster.status();
  await eventually('the receiver has it all', async () => {
    const [status] = await cluster.adminQuery(id, 'SHOW REPLICA STATUS');
    return String(status?.Retrieved_Gtid_Set).endsWith(gtid.slice(gtid.lastIndexOf('-')));
  });
  shell(id, command);
  blocker.destroy();
  await cluster.converged();
  await expectAllRows();
  expect(setAside(id)).toEqual([]);
});

test('a replica needs no clone if its relay logs are deleted while its mysqld is down', async () => {
  const { id, pids } = await laggingReplica();
  kill(pids.agent, 'SIGSTOP');
  try {
    kill(pids.mysqld);
    await eventually('mysqld has ended', () => !cluster.owns(pids.mysqld!));
    shell(id, 'rm relay.0*');
  } finally {
    kill(pids.agent, 'SIGCONT');
  }
  await expectAllRows();
  expect(setAside(id)).toEqual([]);
});

test('a replica that gives the name of a deleted relay log to a new one is re-cloned', async () => {
  const { id, pids, blocker } = await laggingReplica();
  const newest = () => relayLogs(id).at(-1);
  kill(pids.agent, 'SIGSTOP');
  try {
    await eventually('a name is used twice', async () => {
      shell(id, `rm ${newest()}`);
      await write(2);
      return new Set(relayLogs(id)).size < relayLogs(id).length;
    });
    blocker.destroy();
  } finally {
    kill(pids.agent, 'SIGCONT');
  }
  await eventually('the data is set aside', () => setAside(id).length === 1);
  await expectAllRows();
});

test('nodes that all start without their stores keep their data, and serve again when the stores are back', async () => {
  const ids = [1, 2, 3];
  const stores = ids.map((id) => `${cluster.nodeDir(id)}/store`);
  const { datadir } = pathsOf((await cluster.master()).id);
  const binlogs = () => globSync(`${datadir}/binlog.0*`).map((file) => [file, statSync(file).size]);
  await write(3);
  await cluster.killAll();
  const before = { binlogs: binlogs(), setAside: ids.map(setAside) };
  expect(before.binlogs).not.toEqual([]);
  for (const store of stores) renameSync(store, `${store}.away`);
  await cluster.refused('cluster', 'start', '--detach', '--timeout', '1');
  for (const id of ids) {
    await eventually(`node ${id} waits`, async () => /keeps its data/.test((await cluster.node(id)).reason));
  }
  expect(binlogs()).toEqual(before.binlogs);
  expect(JSON.stringify(await cluster.statusByCommand())).toContain('All nodes have lost the log');

  await cluster.cli(['cluster', 'stop']);
  for (const store of stores) {
    rmSync(store, { recursive: true });
    renameSync(`${store}.away`, store);
  }
  await cluster.resume();
  await expectAllRows();
  expect(ids.map(setAside)).toEqual(before.setAside);
});

/** Stops the node, and lets a mysqld with stock settings create a table in its directory. */
async function writeByHand(id: number, ...options: string[]): Promise<void> {
  cluster.expectDifferences(/by_hand/);
  const { datadir, runDir } = pathsOf(id);
  await cluster.cli(['node', 'stop', String(id)]);
  writeFileSync(`${runDir}/by-hand.sql`, 'CREATE TABLE d.by_hand (id INT PRIMARY KEY);\nSHUTDOWN;\n');
  const own = [
    `--datadir=${datadir}`,
    '--user=root',
    '--skip-networking',
    '--loose-mysqlx=0',
    '--secure-file-priv=NULL',
  ];
  const files = [`--socket=${runDir}/stock.sock`, `--init-file=${runDir}/by-hand.sql`];
  const { file, args } = mysqldCommand(testMysqlInstall(), '/dev/null', [...own, ...files, ...options]);
  execFileSync(file, args, { stdio: 'pipe', timeout: 120_000 });
}

test('a node raises an alarm after a stock mysqld without a binlog ran on its directory', async () => {
  const { id } = (await cluster.replicas())[0]!;
  await writeByHand(id, '--skip-log-bin', '--gtid-mode=OFF');
  await cluster.cli(['node', 'start', String(id)]);
  expect((await cluster.node(id)).unlogged?.why).toContain('another mysqld');
  expect(await cluster.adminQuery(id, 'TABLE d.by_hand')).toEqual([]);
  await expectAllRows();
});

test('a node keeps its data and waits for the operator if that mysqld wrote to the binlog', async () => {
  const { id } = (await cluster.replicas())[1]!;
  await writeByHand(id);
  await cluster.refused('node', 'start', String(id), '--timeout', '1');
  await eventually('the node keeps its data', async () => (await cluster.node(id)).keepsData);
  expect(globSync(`${pathsOf(id).datadir}/d/by_hand.ibd`)).toHaveLength(1);
  expect(await cluster.cli(['status', '--timeout', '10'])).toContain(`phxsql repair ${id} --from`);
});
