// Swaps a cluster with a standby of one node, and back. swap.full.test.ts has the distance, the faults and the backups.

import { cpSync, mkdtempSync, renameSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { sourceHistoryIn } from '../../../mysqld/site-facts.ts';
import { TestCluster } from '../../support/cluster.ts';
import { eventually } from '../../support/wait.ts';
import { Application } from './application.ts';
import { APP, initStandby, statusOf } from './site.ts';
import { argumentsFor, secretOf, untilItFollows, urlOf } from './two-sites.ts';

const ORDERS = "SELECT CONCAT(w, ':', n) AS id FROM shop.orders";

let home = '';
let near: TestCluster;
let far: TestCluster;
let application: Application;

const sql = async <T>(site: TestCluster, text: string) => await site.sql<T>((await site.master()).rw, text);

beforeAll(async () => {
  home = mkdtempSync(join(tmpdir(), 'phx-e2e-swap-'));
  near = await TestCluster.start();
  await sql(
    near,
    `CREATE DATABASE shop; CREATE TABLE shop.orders (w INT, n INT, PRIMARY KEY (w, n));
     CREATE USER app IDENTIFIED BY '${APP.password}'; GRANT ALL ON shop.* TO app;
     CREATE TABLE shop.runs (id INT AUTO_INCREMENT PRIMARY KEY);
     CREATE EVENT shop.tick ON SCHEDULE EVERY 1 SECOND DO INSERT INTO shop.runs VALUES ()`,
  );
  application = new Application((await near.master()).rw.port, 2);
  far = await initStandby(join(home, 'far'), await urlOf(near), secretOf(near));
  await far.resume();
  await untilItFollows(far, near);
  application.ports.push((await far.master()).rw.port);
});

afterAll(async () => {
  await application?.stop();
  await near?.destroy();
  await far?.destroy();
  if (process.env['PHXSQL_TEST_KEEP'] !== '1') rmSync(home, { recursive: true, force: true });
});

/** Waits until clients and the event write at `site`, and checks that it has every acknowledged row. */
async function takesWrites(site: TestCluster, other: TestCluster): Promise<void> {
  await untilItFollows(other, site);
  const runs = async () => (await sql(site, 'TABLE shop.runs')).length;
  const [ackedBefore, runsBefore] = [application.acked.size, await runs()];
  await eventually('writes', async () => application.acked.size > ackedBefore && (await runs()) > runsBefore);
  const acked = [...application.acked];
  const rows = new Set((await sql<{ id: string }>(site, ORDERS)).map(({ id }) => id));
  expect(acked.filter((id) => !rows.has(id))).toEqual([]);
  await expect(sql(other, 'INSERT INTO shop.orders VALUES (-1, 0)')).rejects.toMatchObject({ errno: 1290 });
}

test('a swap is refused before it stops a write', async () => {
  const { epoch } = await near.healthy();
  const toFar = await argumentsFor(far);
  expect(await near.refused('swap', ...(await argumentsFor(near)))).toContain('this cluster itself');
  await sql(near, "XA START 'x'; INSERT INTO shop.orders VALUES (-2, 0); XA END 'x'; XA PREPARE 'x'");
  expect(await near.refused('swap', ...toFar)).toContain('an XA transaction is prepared');
  await sql(near, "XA ROLLBACK 'x'");
  expect(await near.refused('swap')).toContain('keeps no old server');
  expect((await near.status()).epoch).toBe(epoch);
});

test.each([
  [
    "XA START 'y'; INSERT INTO shop.orders VALUES (-4, 0); XA END 'y'; XA PREPARE 'y'",
    'an XA transaction was prepared',
  ],
  ['CREATE TABLE shop.late (id INT PRIMARY KEY)', 'DDL, an account statement'],
])('the log drops a demotion after %s', async (statements, why) => {
  await near.healthy();
  const { rpc, rw } = await near.master();
  const swap = near.refused('swap', ...(await argumentsFor(far)));
  await eventually('the request', async () => Boolean((await near.viewAt(rpc)).sites?.nextSource), { everyMs: 20 });
  await near.sql(rw, statements);
  expect(await swap).toContain(`The cluster was not demoted: ${why}`);
  if (statements.startsWith('XA')) {
    await sql(near, "XA COMMIT 'y'");
    application.acked.add('-4:0');
  }
  await takesWrites(near, far);
});

test('a swap gives the writes to the standby, and the cluster follows it', async () => {
  const swapped = JSON.parse(await near.cli(['swap', ...(await argumentsFor(far)), '--json']));
  expect(swapped).toMatchObject({ sourceIsPromoted: true, follows: true });
  await takesWrites(far, near);
  expect(await near.cli(['swap', ...(await argumentsFor(far))])).toContain('takes the writes now');
  expect(await near.refused('promote')).toContain('has not been demoted in favour of this cluster');
});

test('a single node is demoted, and only the other site can then be promoted', async () => {
  // Only the cluster's own account can write to a standby.
  await near.adminQuery((await near.master()).id, 'CREATE DATABASE hidden');
  const toNear = await argumentsFor(near);
  const refusal = await far.refused('demote', ...toNear);
  expect(refusal).toContain('the other site has 1 transaction');
  const harmless = /--harmless '(.*)'/.exec(refusal)?.[1] ?? '';
  expect(await far.refused('demote', ...toNear, '--harmless', harmless)).toContain('database hidden exists only on');
  await sql(far, 'DROP DATABASE IF EXISTS hidden');
  expect(await far.cli(['demote', ...toNear, '--harmless', harmless])).toContain('Run `phxsql promote` there');
  await eventually('the warning', async () => (await statusOf(far)).warnings.join().includes('neither site takes'));
  expect(await far.refused('promote')).toContain('has given its writes to the other site');
  expect(await near.cli(['promote'])).toContain('It has every transaction of the source');
  await takesWrites(near, far);
});

test('a standby stops when its source returns to a snapshot, although the GTIDs fit', async () => {
  await near.cli(['swap', ...(await argumentsFor(far))]);
  await application.stop();
  await sql(far, 'DROP EVENT shop.tick');
  const [data, snapshot] = [far.nodeDir(1), join(home, 'snapshot')];
  await far.cli(['cluster', 'stop']);
  cpSync(data, snapshot, { recursive: true });
  await far.resume();
  await sql(far, 'INSERT INTO shop.orders VALUES (-3, 0)');
  await untilItFollows(near, far);
  const { rpc } = await near.master();
  const { chosenIndex } = await statusOf(far);
  await sql(far, 'INSERT INTO shop.orders VALUES (-3, 1)');
  await eventually(
    'the standby notes the history',
    async () => (sourceHistoryIn(await near.viewAt(rpc))?.history.index ?? 0) > chosenIndex,
  );
  await far.cli(['cluster', 'stop']);
  rmSync(data, { recursive: true });
  renameSync(snapshot, data);
  await far.resume();
  await eventually('the alarm', async () => (await statusOf(near)).standby?.error?.includes('has gone back'));
  expect(await near.refused('follow', ...(await argumentsFor(far)))).toContain('has gone back');
  expect(await far.refused('swap', ...(await argumentsFor(near)))).toContain('Nothing was changed');
  expect(await sql(near, 'SELECT n FROM shop.orders WHERE w = -3')).toHaveLength(2);
});
