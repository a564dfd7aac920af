// Changes what a hand-over depends on after it was checked: first between a hosted server and a cluster, and then
// between that cluster and its standby. An application keeps a ledger of its acknowledged rows all the time.

import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { allPids } from '../../../observe/pids/pids-file.ts';
import { kill, type TestCluster } from '../../support/cluster.ts';
import { writeUnlogged } from '../../support/faults/unlogged.ts';
import { createConnection } from '../../support/mysql-client.ts';
import { eventually } from '../../support/wait.ts';
import { Application } from './application.ts';
import { APP, initStandby, StockSource, statusOf, untilItHas } from './site.ts';
import { argumentsFor, secretOf, untilItFollows, urlOf } from './two-sites.ts';

const PROMOTE = ['promote', '--stop-source-writes'];
const KEEP = [...PROMOTE, '--keep-source', '--cluster-ca', 'none'];
const ORDERS = "SELECT CONCAT(w, ':', n) AS id FROM shop.orders";
const BEAT = 'INSERT INTO mysql.rds_heartbeat2 VALUES (1, 1) ON DUPLICATE KEY UPDATE value = value + 1';

let home = '';
let source: StockSource;
let near: TestCluster;
let far: TestCluster;
let application: Application;
let heartbeat: NodeJS.Timeout;

const sql = async <T>(site: TestCluster, text: string) => await site.sql<T>((await site.master()).rw, text);
const wayBack = async () => JSON.stringify((await statusOf(near)).wayBack);

/** Waits for new writes, and checks that `read` gives every row that was acknowledged before. */
async function keepsLedger(read: (query: string) => Promise<{ id: string }[]>): Promise<void> {
  const before = application.acked.size;
  await eventually('writes', () => application.acked.size > before);
  const acked = new Set(application.acked);
  expect(acked.difference(new Set((await read(ORDERS)).map(({ id }) => id)))).toEqual(new Set());
}

beforeAll(async () => {
  home = mkdtempSync(join(tmpdir(), 'phx-e2e-hand-over-'));
  source = await StockSource.make(home);
  await source.start();
  await source.populate();
  await source.server.query(
    'GRANT ALL ON *.* TO mover',
    "CREATE USER root@'%' IDENTIFIED BY 'test root password'",
    "GRANT ALL ON *.* TO root@'%' WITH GRANT OPTION",
    'CREATE TABLE mysql.rds_heartbeat2 (id INT PRIMARY KEY, value BIGINT)',
  );
  heartbeat = setInterval(() => void source.server.query(BEAT).catch(() => {}), 300);
  application = new Application(source.port, 2);
  near = await initStandby(join(home, 'near'), source.url, source.passwordFile, '--logical');
  await near.resume();
  await untilItHas(near, await source.executed());
  application.ports.push((await near.master()).rw.port);
});

afterAll(async () => {
  clearInterval(heartbeat);
  await application?.stop();
  await far?.destroy();
  await near?.destroy();
  await source?.server.kill();
  rmSync(home, { recursive: true, force: true });
});

test('a promotion is refused while an XA transaction could still commit on the source', async () => {
  const client = await createConnection({ host: '127.0.0.1', port: source.port, ...APP, multipleStatements: true });
  // In a table that others write, it would already keep the proof from getting its lock.
  await client.query('CREATE TABLE shop.payments (id INT PRIMARY KEY)');
  await client.query("XA START 'x'; INSERT INTO shop.payments VALUES (1); XA END 'x'");
  expect(await near.refused(...PROMOTE)).toMatch(/accepts writes again.*1 open XA transaction/s);
  await client.query("XA PREPARE 'x'");
  await client.end();
  await untilItHas(near, await source.executed());
  const refusal = await near.refused(...PROMOTE, '--timeout', '5');
  expect(refusal).toContain('1 prepared XA transaction');
  expect(refusal).not.toContain('super_read_only');
  await source.server.query("XA COMMIT 'x'");
});

test('the settings of the old server are compared before the promotion', async () => {
  await source.server.query('SET GLOBAL div_precision_increment = 9');
  expect(await near.refused(...KEEP)).toContain("div_precision_increment = '9', and the cluster has '4'");
  await source.server.query('SET GLOBAL div_precision_increment = DEFAULT');
  expect(await near.cli(KEEP)).toContain('is read-only and follows the cluster');
  expect(await sql(near, 'TABLE shop.payments')).toEqual([{ id: 1 }]);
  await keepsLedger((query) => sql(near, query));
});

test('an old server that has followed with other settings is no way back until it is compared', async () => {
  expect(await near.refused('config', 'set', 'div_precision_increment=9')).toContain('the old server would apply');
  await source.server.query("SET GLOBAL time_zone = '+05:00'");
  await expect.poll(wayBack).toContain("it has time_zone = '+05:00'");
  expect(await near.refused('swap')).toContain('SET PERSIST time_zone');
  expect(await near.refused('verify', '--source')).toContain('SET PERSIST time_zone');
  await source.server.query('SET GLOBAL time_zone = DEFAULT');
  await expect.poll(wayBack).toContain('has followed with other settings');
  expect((await statusOf(near)).warnings.join()).toContain('and run `phxsql verify --source');
  expect(await near.refused('swap')).toContain('phxsql verify --source');
  expect(await near.refused('way-back', 'resume')).toContain('phxsql verify --source');
  await near.cli(['verify', '--source', '--load', '100']);
  await expect.poll(wayBack).toContain('"following"');
});

test("--harmless also covers the service's later heartbeats", async () => {
  // A hosted service has only read_only, which does not stop its own account.
  await source.server.query('SET GLOBAL super_read_only = OFF', BEAT);
  const harmless = /--harmless '(.*)'/.exec(await near.refused('swap'))?.[1] ?? '';
  await source.server.query(BEAT);
  expect(await near.cli(['swap', '--harmless', harmless])).toContain('takes the writes now');
  await keepsLedger((query) => source.server.query(query));
});

test('a source that a promotion has stopped is read-only after its restart too', async () => {
  expect(await near.cli(PROMOTE)).toContain('It has every transaction of the source');
  expect(readFileSync(join(source.server.datadir, 'mysqld-auto.cnf'), 'utf8')).toContain('super_read_only');
  await keepsLedger((query) => sql(near, query));
  clearInterval(heartbeat);
  await source.server.kill();
});

test('a standby does not acknowledge the XA COMMIT of a client', async () => {
  far = await initStandby(join(home, 'far'), await urlOf(near), secretOf(near));
  await far.resume();
  for (let added = 0; added < 2; added += 1) await far.cli(['member', 'add']);
  await sql(near, "XA START 'y'; INSERT INTO shop.orders VALUES (-2, 0); XA END 'y'; XA PREPARE 'y'");
  await untilItFollows(far, near);
  await expect(sql(far, "XA COMMIT 'y'")).rejects.toThrow();
  await sql(near, "XA ROLLBACK 'y'");
  await untilItFollows(far, near);
  await far.healthy();
  for (const id of [1, 2, 3]) expect(await far.adminQuery(id, 'SELECT n FROM shop.orders WHERE w = -2')).toEqual([]);
});

test('a standby that has given up a write without a master cannot take over', async () => {
  await sql(near, 'CREATE TABLE shop.notes (id INT PRIMARY KEY, n INT); INSERT INTO shop.notes VALUES (1, 1)');
  await untilItFollows(far, near);
  await far.healthy();
  await far.keepDifferences(/^shop\.notes$/);
  const [master, replicas] = [await far.master(), await far.replicas()];
  const locks = [];
  for (const { id } of replicas) {
    await eventually('the row', async () => (await far.adminQuery(id, 'TABLE shop.notes')).length === 1);
    await writeUnlogged(far, id, 'DELETE FROM shop.notes');
    locks.push(await far.admin(id));
    await locks.at(-1)?.query('LOCK TABLES shop.notes READ');
  }
  await application.stop();
  await sql(near, 'UPDATE shop.notes SET n = 2');
  await untilItHas(far, (await near.status()).gtid);
  for (const pid of allPids(master.pids)) kill(pid, 'SIGSTOP');
  onTestFinished(() => {
    for (const pid of allPids(master.pids)) kill(pid, 'SIGKILL');
  });
  for (const lock of locks) lock.destroy();
  const advice = async () => /skip-transaction (\S+)/.exec((await far.status()).warnings.join())?.[1];
  const gtid = await eventually('the advice', advice);
  await far.cli(['skip-transaction', gtid, '--discard-its-changes']);
  await untilItFollows(far, near);
  expect(await near.refused('swap', ...(await argumentsFor(far)))).toContain(`has skipped 1 transaction (${gtid})`);
  expect(await far.cli(['promote', '--force'])).toContain(`It was told to skip 1 transaction of the source: ${gtid}`);
});
