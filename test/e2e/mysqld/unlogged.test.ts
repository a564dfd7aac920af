import type { Connection } from 'mysql2/promise';
import { afterAll, beforeAll, expect, test } from 'vitest';
import {
  FORMERLY_PRIVILEGED_SQL,
  type Occasion,
  UnloggedWrites,
} from '../../../agent/tasks/watches/unlogged-writes.ts';
import { createConnection } from '../../support/mysql-client.ts';
import { startTestMysqld, type TestMysqld } from '../../support/mysqld.ts';
import { eventually } from '../../support/wait.ts';

let server: TestMysqld;
const writes = new UnloggedWrites();

beforeAll(async () => {
  server = await startTestMysqld({
    cnfOverrides: ['rpl_semi_sync_source_enabled=OFF', 'performance_schema_digests_size=200'],
  });
  await server.query(`SET GLOBAL read_only = OFF, offline_mode = OFF;
    CREATE DATABASE d; CREATE TABLE d.t (id INT AUTO_INCREMENT PRIMARY KEY);
    CREATE USER app, dba; GRANT ALL ON d.* TO app, dba;
    CREATE ROLE admins; GRANT SESSION_VARIABLES_ADMIN ON *.* TO admins; GRANT admins TO dba;
    SET DEFAULT ROLE admins TO dba`);
  expect(await warns()).toBe(false);
});
afterAll(() => server?.[Symbol.asyncDispose]());

const INSERT = 'INSERT INTO d.t VALUES ()';
const warns = (occasion?: Occasion) => writes.poll((sql) => server.query(sql), server.pid, occasion);
const logIn = (user: string): Promise<Connection> =>
  createConnection({ host: '127.0.0.1', port: server.port, user, multipleStatements: true });

async function logOut(connection: Connection): Promise<void> {
  await connection.end();
  await eventually('the session is gone', async () => {
    const sql = `SELECT 1 FROM performance_schema.threads WHERE PROCESSLIST_ID = ${connection.threadId}`;
    return (await server.query(sql)).length === 0;
  });
}

async function run(user: string, sql: string): Promise<void> {
  const connection = await logIn(user);
  await connection.query(sql).finally(() => logOut(connection));
}

test('neither a refused SET sql_log_bin nor reading the variable counts as an unlogged write', async () => {
  await expect(run('app', 'SET @@SESSION.SQL_LOG_BIN = 0')).rejects.toMatchObject({ errno: 1227 });
  await run('app', `SET @old = @@SESSION.SQL_LOG_BIN; ${INSERT}`);
  await run('dba', `SET @old = @@sql_log_bin; SET @on = @@sql_log_bin = 1; SET sql_log_bin = ON; ${INSERT}`);
  expect(await warns()).toBe(false);
});

test('a session that turns sql_log_bin off and only reads causes no warning, whatever applications write', async () => {
  await run('dba', 'SET sql_log_bin = 0; SELECT * FROM d.t; DELETE FROM d.t WHERE id < 0');
  await run('app', INSERT);
  expect(await warns()).toBe(false);
});

test.each([
  `SET sql_log_bin = 0; ${INSERT}`,
  `SET @@SESSION.SQL_LOG_BIN= 0; ${INSERT}`,
  `SET LOCAL sql_log_bin = OFF; ${INSERT}`,
  'SET @a = 1, @@sql_log_bin := 0; CREATE TABLE d.u (id INT)',
])('warns once of: %s', async (sql) => {
  await run('dba', sql);
  expect([await warns(), await warns()]).toEqual([true, false]);
});

test('warns of a write long after the variable was turned off', async () => {
  const connection = await logIn('dba');
  await connection.query('SET sql_log_bin = 0');
  expect(await warns()).toBe(false);
  await connection.query(INSERT);
  await logOut(connection);
  expect(await warns()).toBe(true);
});

test('warns of an account that had the privilege only between two polls', async () => {
  await server.query('DROP USER dba, admins');
  expect(await warns()).toBe(false);
  await server.query('GRANT SYSTEM_VARIABLES_ADMIN ON *.* TO app');
  await run('app', `SET sql_log_bin = 0; ${INSERT}`);
  await server.query('REVOKE SYSTEM_VARIABLES_ADMIN ON *.* FROM app');
  expect([await warns('ifClientsCould'), await warns()]).toEqual([true, false]);
});

test('finds and follows a session that keeps the variable off after a REVOKE', async () => {
  await server.query('GRANT SYSTEM_VARIABLES_ADMIN ON *.* TO app');
  const [connection, innocent] = [await logIn('app'), await logIn('app')];
  await connection.query('SET sql_log_bin = 0');
  expect(await server.query(FORMERLY_PRIVILEGED_SQL)).toEqual([]);
  await server.query('REVOKE SYSTEM_VARIABLES_ADMIN ON *.* FROM app');
  expect(await server.query(FORMERLY_PRIVILEGED_SQL)).toEqual([{ id: connection.threadId, user: 'app' }]);
  expect([await warns(), await warns(), await warns()]).toEqual([true, true, false]);
  await connection.query(INSERT);
  await Promise.all([connection, innocent].map(logOut));
  expect([await warns(), await warns()]).toEqual([true, false]);
});

test("without privileged clients the digests are read only after the agent's account has run a SET", async () => {
  const statements: string[] = [];
  const recording = (sql: string) => {
    statements.push(sql);
    return server.query(sql);
  };
  expect(await writes.poll(recording, server.pid)).toBe(false);
  expect(statements.join()).not.toContain('by_digest');
  await server.query(`SET sql_log_bin = 0; ${INSERT}; SET sql_log_bin = ON`);
  expect([await warns(), await warns()]).toEqual([true, false]);
});

test('a revoked grant that was not used counts only if mysqld has no room for further digests', async () => {
  expect(await warns({ revokedFrom: ['app'] })).toBe(false);
  await server.query(Array.from({ length: 200 }, (_, i) => `SELECT 1 AS c${i}`).join(';'));
  expect([await warns(), await warns({ revokedFrom: ['app'] })]).toEqual([false, true]);
});

test('with no room for digests, a revoked grant counts only if its account or a holder of that role has written', async () => {
  await server.query('CREATE USER locked ACCOUNT LOCK; CREATE USER reader; CREATE ROLE inner_role, outer_role');
  await run('reader', 'SET NAMES utf8mb4; SELECT 1');
  expect(await warns({ revokedFrom: ['locked', 'reader', 'inner_role', 'dropped'] })).toBe(false);
  await server.query('GRANT inner_role TO outer_role; GRANT outer_role TO app');
  expect(await warns({ revokedFrom: ['inner_role'] })).toBe(true);
});
