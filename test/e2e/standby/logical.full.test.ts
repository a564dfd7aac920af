/** Moves a server of the series before into a cluster under load, with the privileges and the heartbeat of a hosted service. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import type { TestCluster } from '../../support/cluster.ts';
import { createConnection } from '../../support/mysql-client.ts';
import { noOtherMysql, otherMysql } from '../../support/mysql-versions.ts';
import { FULL } from '../../support/tier.ts';
import { eventually } from '../../support/wait.ts';
import { ALL_TYPES, allValuesOf } from '../../support/workloads/all-types.ts';
import { Application } from './application.ts';
import { GTIDS, initStandby, phxsql, StockSource, untilItHas } from './site.ts';

const GRANTS = 'SELECT, SHOW VIEW, TRIGGER, EVENT, LOCK TABLES, REPLICATION SLAVE, REPLICATION CLIENT';
const COMPARED = [
  allValuesOf('`größe`.`wérte`'),
  'TABLE `größe`.a_names ORDER BY 1',
  'SELECT COUNT(*) AS n, BIT_XOR(CRC32(CONCAT(id, pad))) AS sum FROM shop.large',
  "SELECT ACTION_STATEMENT, DEFINER FROM information_schema.TRIGGERS WHERE TRIGGER_SCHEMA <> 'sys'",
  "SELECT ROUTINE_DEFINITION FROM information_schema.ROUTINES WHERE ROUTINE_NAME = 'counts'",
  'SELECT EVENT_NAME, TIME_ZONE FROM information_schema.EVENTS',
  'SHOW GRANTS FOR app',
  'SHOW GRANTS FOR legacy',
  "SELECT id, @@lc_time_names FROM shop.texts WHERE MATCH (body) AGAINST ('java') ORDER BY id",
  'TABLE mysql.time_zone_name',
];

describe.runIf(FULL && noOtherMysql() === '').each([
  ['8.0.33', '8.4.2'],
  ['8.4.2', 'the default version'],
])('a logical copy from MySQL %s to %s', (from, to) => {
  let home = '';
  let source: StockSource;
  let standby: TestCluster;
  let application: Application;
  let heartbeat: NodeJS.Timeout;

  beforeAll(async () => {
    home = mkdtempSync(join(tmpdir(), 'phx-e2e-logical-'));
    if (/^\d/.test(to)) vi.stubEnv('PHXSQL_MYSQLD', (await otherMysql(to)).root);
    source = await StockSource.make(home, await otherMysql(from));
    await source.start([
      ...GTIDS,
      '--default-time-zone=+02:00',
      '--loose-mysql-native-password=ON',
      '--innodb-ft-enable-stopword=OFF',
      '--lc-time-names=de_DE',
      '--loose-binlog-transaction-dependency-tracking=WRITESET',
    ]);
    await source.populate();
    await source.server.query(
      ...ALL_TYPES,
      'CREATE TABLE shop.large (id INT PRIMARY KEY, pad VARBINARY(1000))',
      // It is large enough to be copied in two parts.
      `INSERT INTO shop.large WITH RECURSIVE s (n) AS (SELECT 0 UNION ALL SELECT n + 1 FROM s WHERE n < 269)
         SELECT a.n * 1000 + b.n - 5, RANDOM_BYTES(1000) FROM s AS a, s AS b`,
      'ANALYZE TABLE shop.large',
      "INSERT INTO mysql.time_zone VALUES (1, 'N')",
      "INSERT INTO mysql.time_zone_transition_type VALUES (1, 0, 3600, 0, 'S')",
      "INSERT INTO mysql.time_zone_name VALUES ('Somewhere', 1)",
      "SET time_zone = 'Somewhere'",
      'CREATE EVENT shop.daily ON SCHEDULE EVERY 1 DAY DO DO 1',
      'CREATE TABLE shop.texts (id INT PRIMARY KEY, body TEXT, FULLTEXT (body) WITH PARSER ngram)',
      "INSERT INTO shop.texts VALUES (1, 'java')",
      'CREATE PROCEDURE mysql.rds_kill (id INT) KILL id',
      'CREATE TABLE mysql.rds_heartbeat2 (id INT PRIMARY KEY, value BIGINT)',
    );
    const beat = 'INSERT INTO mysql.rds_heartbeat2 VALUES (1, 1) ON DUPLICATE KEY UPDATE value = value + 1';
    heartbeat = setInterval(() => void source.server.query(beat).catch(() => {}), 300);
    application = new Application(source.port, 4);
  });
  afterAll(async () => {
    clearInterval(heartbeat);
    vi.unstubAllEnvs();
    await application?.stop();
    await source?.server.kill();
    await standby?.destroy();
    rmSync(home, { recursive: true, force: true });
  });

  test('The missing privileges are listed, and so is an object that cannot be created.', async () => {
    const init = [
      'init',
      '--follow',
      source.url,
      '--logical',
      '--password-file',
      source.passwordFile,
      '--dir',
      join(home, 'refused'),
    ];
    expect((await phxsql(...init)).stderr).toContain('GRANT SELECT, SHOW VIEW, TRIGGER, EVENT, LOCK TABLES ON *.* TO');
    await source.server.query(
      `GRANT ${GRANTS} ON *.* TO mover`,
      'CREATE TABLE shop.gone (a INT)',
      'CREATE VIEW shop.broken AS SELECT a FROM shop.gone',
      'DROP TABLE shop.gone',
    );
    expect((await phxsql(...init)).stderr).toMatch(/cannot create the view shop.broken .* Fix: change or drop it/);
    await source.server.query('DROP VIEW shop.broken');
  });

  test("The standby copies the server and follows it, past the service's own writes.", async () => {
    standby = await initStandby(join(home, 'standby'), source.url, source.passwordFile, '--logical');
    await standby.resume();
    await source.server.query(
      "ALTER USER root@localhost COMMENT 'changed'",
      'CREATE TABLE shop.later (id INT PRIMARY KEY)',
      "CREATE USER legacy IDENTIFIED WITH mysql_native_password BY 'first', modern IDENTIFIED BY 'other'",
      "ALTER USER legacy IDENTIFIED BY 'second' RETAIN CURRENT PASSWORD",
      'GRANT EXECUTE ON PROCEDURE mysql.rds_kill TO legacy',
    );
    await untilItHas(standby, await source.executed());
    const { host, port } = (await standby.master()).rw;
    const logsIn = (user: string, password: string): Promise<boolean> =>
      createConnection({ host, port, user, password }).then(
        (session) => session.end().then(() => true),
        () => false,
      );
    const hasPlugin = to.startsWith('8.');
    expect([await logsIn('modern', 'other'), await logsIn('legacy', 'second'), await logsIn('legacy', '')]).toEqual([
      true,
      hasPlugin,
      false,
    ]);
    if (!hasPlugin) expect(await standby.cli(['events', '--json'])).toMatch(/needs a new password.*legacy/s);
    if (!hasPlugin) await source.server.query("ALTER USER legacy IDENTIFIED WITH caching_sha2_password BY 'third'");
    await standby.cli(['member', 'add', '--timeout', '150']);
    await untilItHas(standby, await source.executed());
    await standby.cli(['switchover', '--timeout', '60']);
    await untilItHas(standby, await source.executed());
  });

  test('The operator stops the writes, they go on in the cluster, and all tables are equal.', async () => {
    const { rw } = await standby.master();
    application.ports.push(rw.port);
    const promoted = standby.cli(['promote', '--when-read-only']);
    const waitsFrom = application.ackTimes.length;
    await eventually('more writes', () => application.ackTimes.length > waitsFrom + 800);
    await source.server.query('SET GLOBAL read_only = ON');
    expect(await promoted).toContain('It has every transaction of the source.');
    await eventually('writes on the cluster', () => (application.ackedAt.get(rw.port) ?? 0) > 100);
    await application.stop();
    for (const { id } of (await standby.converged()).nodes) {
      const rows = await standby.adminQuery<{ id: string }>(id, "SELECT CONCAT(w, ':', n) AS id FROM shop.orders");
      expect(new Set(rows.map((row) => row.id))).toEqual(application.acked);
      for (const sql of COMPARED)
        expect(await standby.adminQuery(id, sql), sql).toEqual(await source.server.query(sql));
    }
  });
});
