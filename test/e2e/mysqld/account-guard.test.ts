import type { Connection } from 'mysql2/promise';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import type { TaskContext } from '../../../agent/shared/context.ts';
import { AccountGuard } from '../../../agent/tasks/guards/account-guard.ts';
import { INTERNAL_ACCOUNTS, internalPassword } from '../../../base/accounts.ts';
import { silentLogger } from '../../../base/ports.ts';
import { switchOff } from '../../../base/rules.ts';
import { systemClock } from '../../../base/system/system-clock.ts';
import { makeAccounts, missingAccounts, passwordStatements } from '../../../mysqld/accounts/accounts.ts';
import { AdminConnection } from '../../../mysqld/host/connections/admin-connection.ts';
import type { Row } from '../../../mysqld/mysqld-admin.ts';
import { unlessTableIsMissing } from '../../../mysqld/mysqld-admin.ts';
import type { MysqldServer } from '../../../mysqld/mysqld-server.ts';
import { APPLIER_SETTINGS } from '../../../mysqld/settings/applier-settings.ts';
import { sqlText } from '../../../mysqld/sql-text.ts';
import { HandClock } from '../../support/fakes/hand-clock.ts';
import { createConnection } from '../../support/mysql-client.ts';
import { startTestMysqld, type TestMysqld } from '../../support/mysqld.ts';

const SECURITY = { clusterSecret: 's'.repeat(64), tls: null };
const clock = new HandClock();

let server: TestMysqld;
/** The one session of the agent, which is never opened again. */
let agent: Connection;
let made: MysqldServer;
let guard: AccountGuard;
let repairs = 0;

async function run(statements: readonly string[]): Promise<Row[][]> {
  const results: Row[][] = [];
  for (const statement of statements) {
    const [rows] = await agent.query(statement);
    results.push(Array.isArray(rows) ? (rows as Row[]) : []);
  }
  return results;
}

beforeAll(async () => {
  server = await startTestMysqld({ cnfOverrides: ['rpl_semi_sync_source_enabled=OFF'] });
  agent = await createConnection(server.connectionOptions());
  await run(['SET GLOBAL read_only = OFF, offline_mode = OFF', 'CREATE DATABASE d', 'CREATE TABLE d.t (id INT)']);
  made = {
    admin: { work: run },
    startup: { partialRevokes: false },
    rootPassword: async () => 'pw',
  } as unknown as MysqldServer;
  await makeAccounts(made, await missingAccounts(made), SECURITY, silentLogger);
  await run(passwordStatements(SECURITY));
  guard = new AccountGuard({
    clock,
    role: () => 'master',
    admin: { runInBackground: run },
    options: { self: { id: 1 }, security: SECURITY },
    views: { view: { open: true, master: 1, epoch: 1 } },
    watch: { pid: 1, probe: { superReadOnly: false } },
    log: { ...silentLogger, event: () => (repairs += 1) },
  } as unknown as TaskContext);
  await guardFor(3);
});
afterAll(async () => {
  agent?.destroy();
  await server?.[Symbol.asyncDispose]();
});

/** Lets the guard work for so many seconds of its clock. A look that fails is repeated, as the agent does it. */
async function guardFor(seconds: number): Promise<void> {
  for (let step = 0; step < seconds * 2; step += 1) {
    await guard
      .due()?.()
      .catch(() => {});
    await clock.pass(500);
  }
}

async function as(user: string, password: string, sql: string): Promise<unknown> {
  const connection = await createConnection({ socketPath: server.socket, user, password, multipleStatements: true });
  return (await connection.query(sql).finally(() => connection.destroy()))[0];
}
const asRoot = (sql: string): Promise<unknown> => as('root', 'pw', sql);

async function expectAccountsToWork(): Promise<void> {
  const uses = {
    agent: 'XA RECOVER; SELECT COUNT(*) FROM information_schema.TABLES',
    sync: 'SHOW REPLICAS',
    clone: 'LOCK INSTANCE FOR BACKUP',
    verify: 'SELECT * FROM d.t',
    proxy: 'SELECT COUNT(*) FROM mysql.user',
  } as const;
  for (const account of Object.keys(uses) as (keyof typeof uses)[]) {
    await as(INTERNAL_ACCOUNTS[account], internalPassword(SECURITY.clusterSecret, account), uses[account]);
  }
}

test('intact accounts are left alone', async () => {
  await expectAccountsToWork();
  expect({ repairs, warnings: guard.warnings.join('') }).toEqual({ repairs: 0, warnings: '' });
});

test("without the repair, one DELETE locks the cluster's own accounts out", async () => {
  onTestFinished(() => guardFor(4));
  const restore = switchOff('service-accounts-are-repaired');
  await asRoot("DELETE FROM mysql.user WHERE User = 'phxsql_sync'; CALL mysql.phxsql_flush_privileges()");
  await guardFor(4).finally(restore);
  await expect(expectAccountsToWork()).rejects.toMatchObject({ errno: 1045 });
});

test.each([
  "DELETE FROM mysql.user WHERE User <> 'root'",
  "UPDATE mysql.user SET Host = '%' WHERE Host = 'localhost'",
  "UPDATE mysql.user SET authentication_string = '' WHERE User <> 'root'",
  "UPDATE mysql.user SET account_locked = 'Y', ssl_type = 'X509' WHERE User <> 'root'",
  "UPDATE mysql.user SET Repl_slave_priv = 'N', Super_priv = 'N'",
  "DELETE FROM mysql.global_grants WHERE USER <> 'root'",
  'TRUNCATE TABLE mysql.db; TRUNCATE TABLE mysql.tables_priv',
])('the accounts are repaired, once, after: %s', async (damage) => {
  const before = repairs;
  await asRoot(damage);
  await run(['FLUSH PRIVILEGES']);
  await guardFor(6);
  await expectAccountsToWork();
  expect(repairs).toBe(before + 1);
});

test('a grant table that was dropped is created again', async () => {
  await asRoot('DROP TABLE mysql.db, mysql.role_edges');
  await guardFor(4);
  await run(['FLUSH PRIVILEGES']);
  await expectAccountsToWork();
});

test('a dropped mysql.user does not fail a promotion, whose guard then restores the accounts', async () => {
  await run(['DROP TABLE mysql.user']);
  expect(await missingAccounts(made)).toEqual([]);
  expect(await run(APPLIER_SETTINGS).catch(unlessTableIsMissing)).toEqual([]);
  await guardFor(4);
  await expectAccountsToWork();
  await makeAccounts(made, ['root'], SECURITY, silentLogger);
});

test("the agent's sessions do not inherit autocommit or sql_mode from the application's defaults", async () => {
  await run(["SET GLOBAL autocommit = 0, GLOBAL sql_mode = 'NO_BACKSLASH_ESCAPES'"]);
  const login = {
    socket: server.socket,
    user: 'phxsql_agent',
    password: internalPassword(SECURITY.clusterSecret, 'agent'),
  };
  const connection = new AdminConnection(login, systemClock);
  try {
    const statements = [
      'SELECT 1 FROM mysql.user',
      'SET GLOBAL super_read_only = OFF',
      `SELECT ${sqlText('a\\b')} AS text`,
    ];
    expect((await connection.run(statements, 10_000)).at(-1)).toEqual([{ text: 'a\\b' }]);
  } finally {
    connection.destroy();
    await run(['SET GLOBAL autocommit = 1, GLOBAL sql_mode = DEFAULT']);
  }
});

test('the administration procedures refuse bad input, and callers who only have EXECUTE on everything', async () => {
  await asRoot("CREATE USER app; GRANT EXECUTE ON *.* TO app; SET PASSWORD FOR app = 'app'");
  const strict = "CALL mysql.phxsql_set_session('innodb_strict_mode', 'off'); SELECT @@innodb_strict_mode AS strict";
  await expect(as('app', 'app', strict)).rejects.toThrow(/You need the CREATE USER privilege/);
  await asRoot('GRANT EXECUTE ON PROCEDURE mysql.phxsql_set_session TO app');
  expect(await as('app', 'app', strict)).toContainEqual([{ strict: 0 }]);
  const slow = `CALL mysql.phxsql_set_global('long_query_time', 0.25); CALL mysql.phxsql_set_global('slow_query_log', 1);
    CALL mysql.phxsql_flush_logs('slow'); SELECT @@GLOBAL.long_query_time AS seconds, @@slow_query_log AS logs`;
  expect(await asRoot(slow)).toContainEqual([{ seconds: 0.25, logs: 1 }]);
  for (const [call, refusal] of [
    ["set_session('sql_log_bin', 0)", /cannot be set here/],
    ["set_global('read_only', 1)", /cannot be set here/],
    ["set_global('innodb_flush_log_at_timeout', 600)", /cannot be set here/],
    ["set_global('general_log', 'maybe')", /must be ON or OFF/],
    ["set_global('long_query_time', NULL)", /must be a number/],
    ["flush_logs('audit')", /must be one of/],
  ] as const) {
    await expect(asRoot(`CALL mysql.phxsql_${call}`), call).rejects.toThrow(refusal);
  }
});

test('root cannot remove the plugins or the marker that the cluster depends on', async () => {
  for (const statement of ['UNINSTALL PLUGIN rpl_semi_sync_source', 'UNINSTALL PLUGIN clone']) {
    await expect(asRoot(statement), statement).rejects.toThrow(/force_plus_permanent/);
  }
  await expect(asRoot('DROP PROCEDURE mysql.phxsql_wildcard_grants')).rejects.toThrow(/SYSTEM_USER/);
});

test.each(["ALTER USER root@'%' ACCOUNT LOCK", "RENAME USER root@'%' TO boss@'%'", "DROP USER boss@'%'"])(
  'a new master has nothing to create after: %s',
  async (statement) => {
    await run([statement]);
    expect(await missingAccounts(made)).toEqual([]);
  },
);
