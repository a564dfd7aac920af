// Moves from a stock server into a cluster, and back. The full tier uses MySQL 8.4, three nodes and failovers.

import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { wayBackIn } from '../../../mysqld/standby-source.ts';
import type { TestCluster } from '../../support/cluster.ts';
import { noOtherMysql, otherMysql } from '../../support/mysql-versions.ts';
import { FULL } from '../../support/tier.ts';
import { eventually } from '../../support/wait.ts';
import { Application } from './application.ts';
import { initStandby, StockSource, statusOf, untilItHas } from './site.ts';

const IS_OLDER = FULL && noOtherMysql() === '';
const KEEP = ['promote', '--stop-source-writes', '--keep-source'];
const COMPARED = [
  'SELECT COUNT(*) AS n, BIT_XOR(CRC32(CONCAT(w, "-", n))) AS sum FROM shop.orders',
  'TABLE shop.named',
  'SHOW CREATE TABLE shop.notes',
  'SHOW GRANTS FOR reader',
  'SELECT COUNT(*) AS runs FROM shop.runs',
];

let home = '';
let source: StockSource;
let cluster: TestCluster;
let application: Application;

const keep = (): string[] => [...KEEP, '--cluster-ca', join(cluster.dir, 'ca', 'ca.pem')];
const sql = async (text: string) => await cluster.sql((await cluster.master()).rw, text);
const wayBackIs = (state: string, error = '') =>
  eventually(`the way back is ${state}`, async () => {
    const { wayBack } = await statusOf(cluster);
    expect([wayBack?.state, wayBack?.error ?? '']).toEqual([state, expect.stringContaining(error)]);
    return true;
  });

async function untilTheServerHasAll(): Promise<void> {
  const wait = `SELECT WAIT_FOR_EXECUTED_GTID_SET('${(await cluster.status()).gtid}', 1) AS late`;
  await eventually('the old server has all', async () => {
    const [row] = await source.server.query<{ late: number }>(wait);
    expect(Number(row?.late), JSON.stringify((await statusOf(cluster)).wayBack)).toBe(0);
    return true;
  });
}

beforeAll(async () => {
  home = mkdtempSync(join(tmpdir(), 'phx-e2e-way-back-'));
  source = await StockSource.make(home, IS_OLDER ? await otherMysql('8.4.2') : undefined);
  await source.start();
  await source.populate();
  await source.allowFollowing();
  await source.server.query('GRANT SELECT, SHOW VIEW, TRIGGER, LOCK TABLES, EVENT ON *.* TO mover');
  application = new Application(source.port, 2);
  cluster = await initStandby(
    join(home, 'cluster'),
    source.url,
    source.passwordFile,
    ...(IS_OLDER ? ['--logical'] : []),
  );
  await cluster.resume();
  for (let added = 0; FULL && added < 2; added += 1) await cluster.cli(['member', 'add']);
  await untilItHas(cluster, await source.executed());
  application.ports.push(...(await cluster.healthy()).nodes.map(({ rw }) => rw.port));
});

afterAll(async () => {
  await application?.stop();
  await cluster?.destroy();
  await source?.server.kill();
  if (process.env['PHXSQL_TEST_KEEP'] !== '1') rmSync(home, { recursive: true, force: true });
});

test('the promotion says what the old server needs, and then makes it a replica', async () => {
  expect(await cluster.refused(...KEEP)).toMatch(/could not check the nodes' certificates.*ca\.pem.*--cluster-ca/s);
  const fixes = [...(await cluster.refused(...keep())).matchAll(/Fix: (.*)\.$/gm)].map(([, fix = '']) => fix);
  expect(fixes).toHaveLength(2);
  await source.server.query(...fixes.flatMap((fix) => fix.split('; ')), 'SET sql_log_bin = 1');
  expect(await cluster.cli(keep())).toMatch(
    /\nIt has every transaction of the source.\n.* is read-only and follows the cluster/,
  );
  await sql(`CREATE TABLE shop.notes (id INT PRIMARY KEY); ALTER TABLE shop.notes ADD note TEXT, ADD INDEX (note(9));
    INSERT INTO shop.notes VALUES (1, 'ü'); CREATE VIEW shop.named AS SELECT note FROM shop.notes;
    CREATE USER reader IDENTIFIED BY 'a password'; GRANT SELECT ON shop.* TO reader;
    CREATE TABLE shop.runs (id INT AUTO_INCREMENT PRIMARY KEY);
    CREATE EVENT shop.tick ON SCHEDULE EVERY 1 SECOND DO INSERT INTO shop.runs VALUES ();
    CREATE EVENT shop.off ON SCHEDULE EVERY 1 SECOND DISABLE DO DO 1`);
  await untilTheServerHasAll();
  await wayBackIs('following');
  expect((await statusOf(cluster)).holds).toMatchObject([{ name: 'old-server' }]);
});

test.runIf(FULL)('the old server goes on when its node is lost, and after its own restart', async () => {
  await cluster.killNode(1);
  await eventually('a new master', async () => ((await cluster.status()).master ?? 1) !== 1);
  await untilTheServerHasAll();
  await cluster.healthy();
  await source.server.kill();
  await wayBackIs('stopped', 'cannot be asked');
  // This server runs with --no-defaults, so it does not load what is persisted.
  expect(readFileSync(join(source.server.datadir, 'mysqld-auto.cnf'), 'utf8')).toContain('super_read_only');
  // The application would write to it.
  application.ports.shift();
  await source.start();
  await wayBackIs('stopped', 'read_only = OFF');
  await source.server.query('SET GLOBAL super_read_only = ON');
  application.ports.push(source.port);
  await wayBackIs('following');
  await untilTheServerHasAll();
});

test('the status says why the old server has stopped, and a swap is refused until it is resumed', async () => {
  await source.server.query('STOP REPLICA');
  await wayBackIs('stopped', 'its applier has stopped');
  expect((await statusOf(cluster)).warnings.join()).toContain('phxsql way-back resume');
  const { http } = await cluster.master();
  const metrics = async () => await (await fetch(`http://${http.host}:${http.port}/metrics`)).text();
  await eventually('the metric', async () => /^phxsql_way_back_following\S* 0$/m.test(await metrics()));
  expect(await cluster.refused('swap')).toContain('its applier has stopped');
  await cluster.cli(['way-back', 'resume']);
  await wayBackIs('following');
  const [channel] = await source.server.query<{ Source_SSL_CA_File: string }>('SHOW REPLICA STATUS');
  expect(channel?.Source_SSL_CA_File).toBe(keep().at(-1));
});

test('the old server refuses dump ports whose certificates are from another authority', async () => {
  const other = join(source.server.datadir, 'ca.pem');
  expect(await cluster.refused('way-back', 'resume', '--cluster-ca', other)).toMatch(
    /certificate verify failed.*must hold the cluster's authority/s,
  );
  await cluster.cli(['way-back', 'resume', ...keep().slice(-2)]);
  await wayBackIs('following');
});

test('a comparison counts for the old server only if it has read that very address', async () => {
  const verifiedAt = async () => wayBackIn(await cluster.viewAt((await cluster.master()).rpc))?.verifiedAt;
  const verify = (url: string) =>
    cluster.cli(['verify', '--load', '100', '--password-file', source.passwordFile, '--source', url]);
  // For all that the cluster can tell, another address leads to another of its replicas.
  expect(await verify(source.url.replace('127.0.0.1', 'localhost'))).toContain('found no difference');
  expect(await verifiedAt()).toBeUndefined();
  await verify(source.url);
  await expect.poll(verifiedAt).toBeGreaterThan(0);
});

test('a swap goes back, with all rows, accounts, views and events', async () => {
  expect(await cluster.cli(['swap'])).toContain('takes the writes now');
  const before = application.ackedAt.get(source.port) ?? 0;
  await eventually('writes on the old server', () => (application.ackedAt.get(source.port) ?? 0) > before);
  expect(await statusOf(cluster)).toMatchObject({ standby: { state: 'following' }, holds: [] });
  const events = await source.server.query(
    "SELECT STATUS = 'ENABLED' AS runs FROM information_schema.EVENTS ORDER BY EVENT_NAME",
  );
  expect(events).toEqual([{ runs: 0 }, { runs: 1 }]);
  await application.stop();
  await source.server.query('DROP EVENT shop.tick');
  await eventually('equal data', async () => {
    for (const query of COMPARED)
      expect(JSON.stringify(await sql(query)), query).toBe(JSON.stringify(await source.server.query(query)));
    return true;
  });
  const rows = await source.server.query<{ id: string }>("SELECT CONCAT(w, ':', n) AS id FROM shop.orders");
  expect(application.acked.difference(new Set(rows.map(({ id }) => id)))).toEqual(new Set());
});

test("the statements for a hosted server's owner work in both directions", async () => {
  const { wayBack } = JSON.parse(await cluster.cli([...keep(), '--print-sql', '--json']));
  const password = JSON.parse(await cluster.cli(['account', 'replica', 'show', '--json'])).password;
  await source.server.query(...wayBack.statements.map((each: string) => each.replace("'PASSWORD'", `'${password}'`)));
  await wayBackIs('following');
  await sql('INSERT INTO shop.orders VALUES (-1, 0)');
  await untilTheServerHasAll();
  const printed = [...(await cluster.cli(['demote'])).matchAll(/^ {2}(.*);$/gm)].map(([, each = '']) => each);
  await source.server.query(...printed);
  await eventually('the cluster follows', async () => {
    const { standby, wayBack: left, holds } = await statusOf(cluster);
    expect([standby?.state, left, holds]).toEqual(['following', undefined, []]);
    return true;
  });
});

test('the arrangement can be ended', async () => {
  await cluster.cli(keep());
  await cluster.cli(['way-back', 'end']);
  expect(await source.server.query('SHOW REPLICA STATUS')).toEqual([]);
  const { wayBack, holds } = await statusOf(cluster);
  expect([wayBack, holds]).toEqual([undefined, []]);
});
