// Root grants itself the privilege that an error message asks for, and loads data past the log.

import { globSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { kill, TestCluster } from '../../support/cluster.ts';
import { eventually, promisedWithin } from '../../support/wait.ts';

let cluster: TestCluster;
beforeAll(async () => {
  // On a large database the check needs hours to find the difference, so the mark has to work without it.
  cluster = await TestCluster.start({ config: '[check]\nenabled = false\n[recovery]\ndiverged_data = "erase"\n' });
  await cluster.converged();
});
afterAll(() => cluster?.destroy());

const GRANT = 'GRANT SYSTEM_VARIABLES_ADMIN ON *.* TO';
const load = (schema: string) =>
  `SET sql_log_bin = 0; CREATE DATABASE ${schema}; CREATE TABLE ${schema}.t (id INT PRIMARY KEY); INSERT INTO ${schema}.t VALUES (1)`;
const asRoot = async (sql: string) => cluster.sql((await cluster.master()).rw, sql);
const holds = async (user: string) =>
  JSON.stringify(await asRoot(`SHOW GRANTS FOR ${user}`)).includes('VARIABLES_ADMIN');
const marked = async () => (await cluster.status()).nodes.filter(({ unlogged }) => unlogged).map(({ id }) => id);

/** Runs the command that `status` names after these words. */
async function obey(words: string): Promise<void> {
  const status = (await cluster.cli(['status', '--timeout', '10'])).replaceAll(/\s+/g, ' ');
  const [, command] = new RegExp(`${words} \`phxsql ([^\`]+)\``).exec(status) ?? [];
  expect(command, status).toBeDefined();
  await cluster.cliAt(command!.split(' '), 280_000);
}

test('a new grant is revoked with advice, also from a role, and one that was not used marks nothing', async () => {
  await asRoot(`CREATE ROLE "o'neil"; ${GRANT} root, "o'neil"; GRANT BACKUP_ADMIN ON *.* TO root`);
  await promisedWithin(30_000, 'the REVOKE', async () => !(await holds('root')) && !(await holds(`"o'neil"`)));
  expect(await cluster.cli(['events'])).toMatch(/evoked SYSTEM_VARIABLES_ADMIN from 'root'@'%'.*phxsql import/s);
  expect(JSON.stringify(await asRoot('SHOW GRANTS'))).toContain('BACKUP_ADMIN');
  await cluster.cli(['switchover', '--yes', '--timeout', '60']);
  expect(await marked()).toEqual([]);
});

test("an account that the setting names keeps the privilege, and so does Percona Server's own", async () => {
  await cluster.cli(['config', 'set', 'server.privileged_accounts=["root@%"]']);
  const percona = "'percona.telemetry'@localhost";
  await asRoot(`CREATE USER other, ${percona} ACCOUNT LOCK; ${GRANT} root, ${percona}, other`);
  await promisedWithin(30_000, 'the REVOKE', async () => !(await holds('other')));
  expect([await holds('root'), await holds(percona)]).toEqual([true, true]);
});

test('no planned change of master leaves unlogged writes behind, not even those of its own drain', async () => {
  const { id, rw } = await cluster.master();
  await asRoot('CREATE DATABASE kept; CREATE TABLE kept.t (id INT PRIMARY KEY)');
  await cluster.converged();
  const [loader, idle] = [await cluster.connect(rw), await cluster.connect(rw)];
  await loader.on('error', () => {}).query('BEGIN; TABLE kept.t');
  const refused = cluster.refused('switchover', '--yes', '--drain', '30s', '--timeout', '60');
  await new Promise((resolve) => idle.on('error', resolve));
  await loader.query('COMMIT; SET sql_log_bin = 0; INSERT INTO kept.t VALUES (1)');
  expect(await refused).toContain('may hold writes that no other node has');
  for (const command of ['switchover', `node restart ${id}`, `node stop ${id}`]) {
    expect(await cluster.refused(...command.split(' ')), command).toContain('may hold writes');
  }
  expect([(await cluster.master()).id, await marked()]).toEqual([id, [id]]);
});

test('the operator can insist, and can still spread those writes afterwards', async () => {
  const { id } = await cluster.master();
  await cluster.cli(['switchover', '--force', '--timeout', '60']);
  expect(await asRoot('TABLE kept.t')).toEqual([]);
  expect((await cluster.node(id)).suspect).toBeDefined();
  await cluster.converged();
  await obey('To copy them to all nodes, run');
  expect(await marked()).toEqual([]);
  for (const node of [1, 2, 3]) expect(await cluster.adminQuery(node, 'TABLE kept.t')).toEqual([{ id: 1 }]);
});

test('a load is ended with its privilege, a failover still happens, and only the operator gives the writes up', async () => {
  const { id, rw } = await cluster.healthyMaster();
  const loader = await cluster.connect(rw);
  const ended = new Promise((resolve) => loader.on('error', resolve));
  await loader.query(load('lost'));
  await cluster.cli(['config', 'unset', 'server.privileged_accounts']);
  await ended;
  const { supervisor } = (await cluster.node(id)).pids;
  // The node cannot start its mysqld again, so another one has to take over.
  kill(supervisor, 'SIGSTOP');
  await cluster.killMysqld(id);
  await eventually('another master', async () => (await cluster.master()).id !== id);
  await asRoot('CREATE DATABASE lost');
  if (cluster.owns(supervisor!)) kill(supervisor, 'SIGCONT');
  await eventually('the node keeps its data', async () => (await cluster.node(id)).keepsData);
  await obey('no longer fits the log. Run');
  expect(await marked()).toEqual([]);
  expect(globSync(`${cluster.nodeDir(id)}/mysql.set-aside-*/lost/t.ibd`)).toHaveLength(1);
});

test("a dump that sets another server's GTID_PURGED costs no node its data or its place", async () => {
  await cluster.cli(['config', 'set', 'server.privileged_accounts=["root"]']);
  const { id, pids } = await cluster.master();
  await asRoot(`${GRANT} root`);
  await asRoot(`${load('dumped')}; SET GLOBAL gtid_purged = '+3e11fa47-71ca-11e1-9e33-c80aa9429562:1-3'`);
  await eventually('a restart', () => !cluster.owns(pids.mysqld!));
  await eventually('the GTIDs are removed', async () => (await cluster.cli(['events'])).includes('GTID_PURGED'));
  expect((await cluster.converged()).gtid).not.toContain('3e11fa47');
  expect(await marked()).toEqual([id]);
  expect(await cluster.adminQuery(id, 'TABLE dumped.t')).toEqual([{ id: 1 }]);
});
