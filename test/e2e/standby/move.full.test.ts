/** Moves a stock MySQL server into a cluster while an application writes. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { TestCluster } from '../../support/cluster.ts';
import { FULL } from '../../support/tier.ts';
import { eventually, promisedWithin } from '../../support/wait.ts';
import { Application } from './application.ts';
import { filesWith, initStandby, StockSource, statusOf, untilItHas } from './site.ts';

describe.runIf(FULL)('a stock server moves into a cluster under load', () => {
  let home = '';
  let source: StockSource;
  let standby: TestCluster;
  let application: Application;

  beforeAll(async () => {
    home = mkdtempSync(join(tmpdir(), 'phx-e2e-move-'));
    source = await StockSource.make(home);
    await source.start();
    await source.populate();
    await source.allowFollowing();
    await source.server.query(
      'CREATE TABLE shop.ticks (server CHAR(36) PRIMARY KEY)',
      'CREATE EVENT shop.tick ON SCHEDULE EVERY 1 SECOND DO INSERT IGNORE INTO shop.ticks VALUES (@@server_uuid)',
    );
    application = new Application(source.port, 4);
  });
  afterAll(async () => {
    await application?.stop();
    await source?.server.kill();
    await standby?.destroy();
    if (process.env['PHXSQL_TEST_KEEP'] !== '1') rmSync(home, { recursive: true, force: true });
  });

  const caughtUp = async (): Promise<void> => await untilItHas(standby, await source.executed());
  const onMaster = async <Row>(sql: string): Promise<Row[]> =>
    standby.adminQuery<Row>((await standby.master()).id, sql);

  test('the standby copies the server, follows it, and serves reads only', async () => {
    standby = await initStandby(join(home, 'standby'), source.url, source.passwordFile);
    await standby.resume();
    await caughtUp();
    const { rw, http } = await standby.master();
    await eventually('the metric', async () =>
      /^phxsql_standby_following\S* 1$/m.test(await (await fetch(`http://${http.host}:${http.port}/metrics`)).text()),
    );
    const [row] = await standby.sql<{ n: number }>(rw, 'SELECT COUNT(*) AS n FROM shop.orders');
    expect(row?.n).toBeGreaterThan(0);
    await expect(standby.sql(rw, 'INSERT INTO shop.orders VALUES (-1, 0)')).rejects.toMatchObject({ errno: 1290 });
    expect(await standby.cli(['status'])).toContain(
      `The cluster is a standby and serves reads only. It follows MySQL at 127.0.0.1:${source.port}`,
    );
  });

  test('DDL, empty transactions and accounts are followed, but no privilege that would bypass the log', async () => {
    const { epoch } = await standby.status();
    await source.server.query(
      'DROP TABLE IF EXISTS shop.never',
      'CREATE TABLE shop.later (id INT PRIMARY KEY)',
      "CREATE USER dba IDENTIFIED BY 'dba'",
      'GRANT ALL ON *.* TO dba',
      "SET gtid_next = 'aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa:1'",
      'BEGIN',
      'COMMIT',
    );
    await caughtUp();
    await promisedWithin(30_000, 'SUPER is revoked', async () => {
      const rows = await onMaster("SELECT Select_priv AS s, Super_priv AS super FROM mysql.user WHERE User = 'dba'");
      expect(rows).toEqual([{ s: 'Y', super: 'N' }]);
      return true;
    });
    // The source can still revoke what the standby has revoked already.
    await source.server.query('REVOKE SUPER, BACKUP_ADMIN ON *.* FROM dba');
    await caughtUp();
    expect((await standby.status()).epoch).toBe(epoch);
  });

  test('two nodes join, and serve reads on the read-only port', async () => {
    for (const _ of [2, 3]) await standby.cli(['member', 'add', '--timeout', '150']);
    await standby.healthy();
    await source.server.query('INSERT INTO shop.later VALUES (1)');
    const { ro } = await standby.master();
    await eventually('the row', async () => (await standby.sql(ro, 'SELECT id FROM shop.later')).length === 1);
  });

  test("the source's password is in no file, statement history or status", async () => {
    const part = 'the mover';
    const history = await onMaster(`SELECT 1 FROM performance_schema.events_statements_history
      WHERE SQL_TEXT LIKE CONCAT('%the ', 'mover%') UNION SELECT 1
      FROM performance_schema.events_statements_summary_by_digest WHERE QUERY_SAMPLE_TEXT LIKE CONCAT('%the ', 'mover%')`);
    expect(history).toEqual([]);
    expect(await standby.cli(['status', '--json'])).not.toContain(part);
    expect(filesWith(standby.dir, part)).toEqual([]);
  });

  test('promote changes nothing while the source takes writes', async () => {
    expect(await standby.refused('promote', '--timeout', '3')).toMatch(/Nothing was promoted: the (source|standby)/);
    expect((await statusOf(standby)).standby?.state).toBe('following');
  });

  test('promote stops the writes of the source and loses no row', async () => {
    const { rw } = await standby.master();
    application.ports.push(rw.port);
    const said = await standby.cli(['promote', '--stop-source-writes']);
    expect(said).toContain('It has every transaction of the source.');
    await eventually('writes on the cluster', () => (application.ackedAt.get(rw.port) ?? 0) > 100);
    await application.stop();
    await standby.converged();
    for (const id of [1, 2, 3]) {
      const rows = await standby.adminQuery<{ id: string }>(id, "SELECT CONCAT(w, ':', n) AS id FROM shop.orders");
      expect(new Set(rows.map((row) => row.id))).toEqual(application.acked);
    }
  });

  test('the promoted cluster is an ordinary one, which runs the events and does not follow after a failover', async () => {
    await eventually('the event runs here', async () => (await onMaster('SELECT * FROM shop.ticks')).length === 2);
    expect(await standby.refused('promote')).toContain('the cluster is not a standby');
    const before = await standby.healthy();
    await standby.killMysqld(before.master as number);
    await eventually('a new epoch', async () => (await standby.status()).epoch > before.epoch);
    await standby.sql((await standby.master()).rw, 'INSERT INTO shop.later VALUES (2)');
    expect(await onMaster('SELECT * FROM performance_schema.replication_connection_status')).toEqual([]);
    expect((await statusOf(standby)).standby).toBeUndefined();
    await standby.healthy();
    await eventually('equal tables', async () => new Set(await standby.checksums('shop')).size === 1);
  });
});
