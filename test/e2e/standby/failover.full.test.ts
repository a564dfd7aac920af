/** A standby cluster changes its master in every way while its source is under load, and keeps following. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { kill, type TestCluster } from '../../support/cluster.ts';
import { FULL } from '../../support/tier.ts';
import { eventually } from '../../support/wait.ts';
import { Application } from './application.ts';
import { initStandby, StockSource, stopWith, untilItHas } from './site.ts';

describe.runIf(FULL)('a standby keeps following through changes of its master', () => {
  let home = '';
  let source: StockSource;
  let standby: TestCluster;
  let application: Application;
  let skipped = '';

  beforeAll(async () => {
    home = mkdtempSync(join(tmpdir(), 'phx-e2e-standby-failover-'));
    source = await StockSource.make(home);
    await source.start();
    await source.populate();
    await source.allowFollowing();
    // Without a key, a transaction that is applied twice shows as a second row and stops nothing.
    await source.server.query('CREATE TABLE shop.notes (note VARCHAR(20))');
    standby = await initStandby(join(home, 'standby'), source.url, source.passwordFile);
    await standby.resume();
    for (const _ of [2, 3]) await standby.cli(['member', 'add', '--timeout', '150']);
    await standby.healthy();
    application = new Application(source.port, 2);
  });
  afterAll(async () => {
    await application?.stop();
    await source?.server.kill();
    await standby?.destroy();
    if (process.env['PHXSQL_TEST_KEEP'] !== '1') rmSync(home, { recursive: true, force: true });
  });

  const caughtUp = async (): Promise<void> => await untilItHas(standby, await source.executed());
  const laterThan = (epoch: number): Promise<boolean> =>
    eventually('a new epoch', async () => (await standby.status()).epoch > epoch);

  test("its master is lost with the source's transactions unacknowledged, and an XA transaction prepared", async () => {
    await source.server.query("XA START 'x'", "INSERT INTO shop.notes VALUES ('xa')", "XA END 'x'", "XA PREPARE 'x'");
    await caughtUp();
    const { epoch } = await standby.status();
    const { id, pids } = await standby.healthyMaster();
    const admin = (await standby.admin(id)).on('error', () => {});
    kill(pids.binlogsvr, 'SIGSTOP');
    try {
      await source.server.query("INSERT INTO shop.notes VALUES ('waits')");
      await eventually('the applier waits for an ack', async () => {
        const [rows] = await admin.query("SHOW GLOBAL STATUS LIKE 'Rpl_semi_sync_source_wait_sessions'");
        return Number((rows as { Value: string }[])[0]?.Value) > 0;
      });
      expect((await admin.query('SELECT note FROM shop.notes'))[0]).toEqual([]);
    } finally {
      admin.destroy();
      for (const pid of [pids.supervisor, pids.mysqld, pids.binlogsvr]) kill(pid);
    }
    await laterThan(epoch);
    await source.server.query("XA COMMIT 'x'");
    await caughtUp();
    await standby.healthy();
  });

  test('the next master skips a transaction if the one that was asked to is lost first', async () => {
    await source.server.query('SET sql_log_bin = 0', "INSERT INTO shop.notes VALUES ('local')", 'SET sql_log_bin = 1');
    const gtid = await stopWith(standby, source, "DELETE FROM shop.notes WHERE note IN ('xa', 'local')");
    const tooMany = await standby.refused('skip-transaction', `${gtid}-99999999`, '--discard-its-changes');
    expect(tooMany).toContain(`the standby has stopped at ${gtid}`);
    const { epoch } = await standby.status();
    const { id } = await standby.master();
    // While this session owns the GTID, the master cannot commit it.
    const owner = (await standby.admin(id)).on('error', () => {});
    await owner.query('SET gtid_next = ?', [gtid]);
    const skipping = standby.cli(['skip-transaction', gtid, '--discard-its-changes', '--json']);
    await eventually('the log has the request', async () =>
      (await standby.cli(['events'])).includes("the standby's source was updated"),
    );
    await standby.killNode(id);
    expect(JSON.parse(await skipping)).toEqual({ skipped: gtid });
    skipped = gtid;
    await laterThan(epoch);
    await caughtUp();
    await standby.healthy();
  });

  test('it keeps following after a switchover', async () => {
    const { epoch } = await standby.status();
    await standby.cli(['switchover', '--timeout', '60']);
    await laterThan(epoch);
    await caughtUp();
    await standby.healthy();
  });

  test('every node has each row once, and none was cloned again', async () => {
    await application.stop();
    await caughtUp();
    await standby.converged();
    for (const id of [1, 2, 3]) {
      const rows = await standby.adminQuery<{ id: string }>(id, "SELECT CONCAT(w, ':', n) AS id FROM shop.orders");
      expect(new Set(rows.map((row) => row.id))).toEqual(application.acked);
      const notes = await standby.adminQuery(id, 'SELECT note FROM shop.notes ORDER BY 1');
      expect(notes).toEqual([{ note: 'waits' }, { note: 'xa' }]);
    }
    expect((await standby.cli(['events'])).match(/the re-clone has finished/g)).toHaveLength(2);
  });

  test('it follows after a restart, and promote --when-read-only names the skipped transaction', async () => {
    await standby.cli(['follow', source.url, '--password-file', source.passwordFile]);
    await standby.cli(['cluster', 'stop']);
    await standby.resume();
    const refusal = () => standby.refused('promote', '--when-read-only', '--timeout', '1');
    // The skipped transaction has left a row on the standby.
    expect(await refusal()).toContain('`shop`.`notes` differs on the standby: it has 1 extra row');
    await source.server.query('SET sql_log_bin = 0', "INSERT INTO shop.notes VALUES ('xa')", 'SET sql_log_bin = 1');
    expect(await refusal()).toContain('is not read-only yet');
    await source.server.query("INSERT INTO shop.notes VALUES ('last')", 'SET GLOBAL read_only = ON');
    const outcome = JSON.parse(await standby.cli(['promote', '--when-read-only', '--json']));
    expect(outcome).toMatchObject({ missing: '', skipped, sourceIsReadOnly: true, sourceIsSuperReadOnly: false });
    const notes = await standby.sql((await standby.master()).rw, 'SELECT note FROM shop.notes ORDER BY 1');
    expect(notes).toEqual([{ note: 'last' }, { note: 'waits' }, { note: 'xa' }]);
  });
});
