/** Sources that cannot be followed, a source that changes or breaks, and a promotion without the source. */
import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { TestCluster } from '../../support/cluster.ts';
import { FULL } from '../../support/tier.ts';
import { eventually } from '../../support/wait.ts';
import { GTIDS, initStandby, phxsql, StockSource, secretFile, statusOf, untilItHas } from './site.ts';

describe.runIf(FULL)('a standby whose source has faults, and is lost in the end', () => {
  let home = '';
  let source: StockSource;
  let standby: TestCluster;

  beforeAll(async () => {
    home = mkdtempSync(join(tmpdir(), 'phx-e2e-lost-source-'));
    source = await StockSource.make(home);
  });
  afterAll(async () => {
    await source?.server.kill();
    await standby?.destroy();
    if (process.env['PHXSQL_TEST_KEEP'] !== '1') rmSync(home, { recursive: true, force: true });
  });

  /** Returns what `init --follow` says. It must leave nothing behind. */
  async function refused(passwordFile = source.passwordFile): Promise<string> {
    const dir = join(home, 'refused');
    const where = ['--dir', dir, '--port-offset', String(source.port - 3306)];
    const { code, stderr } = await phxsql('init', '--follow', source.url, '--password-file', passwordFile, ...where);
    expect({ code, isLeft: existsSync(dir) }, stderr).toEqual({ code: 1, isLeft: false });
    return stderr;
  }
  const caughtUp = async (): Promise<void> => await untilItHas(standby, await source.executed());
  const warned = (pattern: RegExp): Promise<string> =>
    eventually('a warning', async () => {
      const warnings = (await standby.status()).warnings.join('\n');
      expect(warnings).toMatch(pattern);
      return warnings;
    });

  test('init names every fault of the source at once, before it copies anything', async () => {
    expect(await refused()).toMatch(/Cannot log in to the source at 127\.0\.0\.1:\d+/);
    await source.start(['--gtid-mode=OFF', '--binlog-format=STATEMENT']);
    await source.populate();
    await source.server.query('CREATE TABLE shop.old (id INT) ENGINE=MyISAM', 'GRANT SELECT ON shop.* TO mover');
    expect(await refused(secretFile(home, 'wrong', 'wrong'))).toMatch(/Access denied[\s\S]*--password-file must hold/);
    const said = await refused();
    for (const fault of [
      'gtid_mode is OFF',
      'binlog_format is STATEMENT',
      "Fix: GRANT REPLICATION SLAVE, REPLICATION CLIENT ON *.* TO 'mover'@'%'",
      "Fix: GRANT BACKUP_ADMIN ON *.* TO 'mover'@'%'",
      'its clone plugin is not installed',
      'tables that are not InnoDB: shop.old (MyISAM)',
    ]) {
      expect(said).toContain(fault);
    }
    expect(said).not.toContain('copying');
  });

  test('a table that CLONE would empty is refused even if the account cannot see it', async () => {
    await source.server.stop();
    await source.start([...GTIDS, '--partial-revokes=ON', '--character-set-server=latin1']);
    await source.allowFollowing();
    await source.server.query('REVOKE SELECT ON shop.* FROM mover');
    expect(await refused()).toContain('tables that are not InnoDB: shop.old (MyISAM)');
    await source.server.query('DROP TABLE shop.old');
  });

  test("the source may replace the passwords of the standby's own accounts, even just before a crash", async () => {
    standby = await initStandby(join(home, 'standby'), source.url, source.passwordFile);
    await standby.resume();
    await source.server.query(
      'CREATE USER writer',
      'GRANT INSERT ON *.* TO writer',
      'REVOKE INSERT ON shop.* FROM writer',
    );
    await caughtUp();
    // The stopped agent cannot repair the accounts before mysqld dies.
    const { pids } = await standby.master();
    const admin = await standby.admin(1);
    process.kill(pids.agent as number, 'SIGSTOP');
    try {
      await source.server.query(
        'SET sql_log_bin = 0',
        'CREATE USER phxsql_agent@localhost, phxsql_sync@localhost',
        'SET sql_log_bin = 1',
        "ALTER USER phxsql_agent@localhost IDENTIFIED BY 'theirs', phxsql_sync@localhost IDENTIFIED BY 'theirs'",
      );
      await admin.query('DO WAIT_FOR_EXECUTED_GTID_SET(?, 30)', [await source.executed()]);
      await expect(standby.adminQuery(1, 'SELECT 1')).rejects.toThrow(/Access denied/);
      admin.destroy();
      process.kill(pids.mysqld as number, 'SIGKILL');
    } finally {
      process.kill(pids.agent as number, 'SIGCONT');
    }
    await source.server.query('INSERT INTO shop.orders VALUES (1, 1)');
    await caughtUp();
    await eventually('the passwords are restored', async () =>
      (await standby.cli(['events'])).includes("restored the passwords of the cluster's accounts"),
    );
    expect(await standby.adminQuery(1, 'SELECT * FROM shop.orders')).toEqual([{ w: 1, n: 1 }]);
  });

  test('a new password on the source shows in the status, and follow gives it to the standby', async () => {
    await source.server.query("ALTER USER mover IDENTIFIED BY 'the next one'");
    const [dump] = await source.server.query<{ id: number }>(
      "SELECT ID AS id FROM information_schema.PROCESSLIST WHERE COMMAND LIKE 'Binlog Dump%' ORDER BY ID DESC",
    );
    await source.server.query(`KILL ${dump?.id}`, 'INSERT INTO shop.orders VALUES (1, 2)');
    await warned(/the standby does not follow MySQL at .*Access denied/);
    await standby.cli(['follow', source.url, '--password-file', secretFile(home, 'mover.password', 'the next one')]);
    await caughtUp();
    await eventually('the warning is gone', async () => (await statusOf(standby)).standby?.error === null);
  });

  test('a transaction that cannot be applied stops the standby, which keeps serving reads', async () => {
    const { epoch } = await standby.status();
    await source.server.query(
      'SET sql_log_bin = 0',
      'DELETE FROM shop.orders WHERE n = 2',
      'SET sql_log_bin = 1',
      'INSERT INTO shop.orders VALUES (1, 2)',
    );
    await warned(/applier error 1062 in transaction \S+ on table shop\.orders \(Duplicate entry '…'\)/);
    const said = await standby.refused('promote', '--stop-source-writes');
    expect(said).toMatch(/Nothing was promoted: the standby lacks 1 transaction of the source/);
    expect(await source.server.query('SELECT @@read_only AS refuses')).toEqual([{ refuses: 0 }]);
    expect(await standby.sql((await standby.master()).rw, 'SELECT * FROM shop.orders')).toHaveLength(2);
    expect((await standby.status()).epoch).toBe(epoch);
  });

  test('without its source, only promote --force opens writes, and it says what may be missing', async () => {
    const [uuid, last] = /^(.*):1-(\d+)$/.exec(await source.executed())?.slice(1) ?? [];
    await source.server.kill();
    expect(await standby.refused('promote')).toMatch(/Nothing was promoted[\s\S]*use --force/);
    const said = await standby.cli(['promote', '--force']);
    expect(said).toMatch(/its last transactions may be missing\. Its last message came at 20\d\d/);
    expect(said).toContain(`received but could not apply 1 transaction of the source: ${uuid}:${last}`);
    await standby.sql((await standby.master()).rw, 'INSERT INTO shop.orders VALUES (2, 1)');

    await source.start([...GTIDS, '--partial-revokes=ON']);
    const query = /^ {2}(SELECT .*);$/m.exec(said)?.[1];
    expect(await source.server.query(`${query} AS missing`)).toEqual([{ missing: `${uuid}:${last}` }]);
    expect(await standby.refused('follow', source.url, '--password-file', source.passwordFile)).toContain(
      'not a standby',
    );
  });
});
