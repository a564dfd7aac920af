import type { Connection, RowDataPacket } from 'mysql2/promise';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { silentLogger } from '../../../base/ports.ts';
import { makeAccounts, missingAccounts } from '../../../mysqld/accounts/accounts.ts';
import type { MysqldServer } from '../../../mysqld/mysqld-server.ts';
import { createConnection } from '../../support/mysql-client.ts';
import { startTestMysqld, type TestMysqld } from '../../support/mysqld.ts';

const SECURITY = { clusterSecret: 's'.repeat(64), tls: null };

let server: TestMysqld;
/** Runs without the binlog, because nothing sends acks in this test. */
let admin: Connection;
let made: MysqldServer;
beforeAll(async () => {
  server = await startTestMysqld();
  admin = await createConnection(server.connectionOptions());
  await admin.query('SET sql_log_bin = 0; SET GLOBAL super_read_only = 0; SET GLOBAL read_only = 0');
  await admin.query('SET GLOBAL offline_mode = 0');
  const work = async (statements: readonly string[]) => {
    const results: unknown[] = [];
    for (const statement of statements) results.push((await admin.query(statement))[0]);
    return results;
  };
  made = {
    admin: { work },
    startup: { partialRevokes: false },
    rootPassword: async () => 'pw',
  } as unknown as MysqldServer;
  await makeAccounts(made, await missingAccounts(made), SECURITY, silentLogger);
});
afterAll(async () => {
  admin?.destroy();
  await server?.[Symbol.asyncDispose]();
});

async function logIn(user: string): Promise<{ connection: Connection; id: number }> {
  const connection = await createConnection({ host: '127.0.0.1', port: server.port, user, password: 'pw' });
  connection.on('error', () => {});
  const [[row]] = await connection.query<RowDataPacket[]>('SELECT CONNECTION_ID() AS id');
  return { connection, id: row!['id'] as number };
}

/** Returns the error that `caller` gets for killing a session of `owner`, or '' if the kill works. */
async function kill(caller: string, owner: string): Promise<string> {
  const [by, of] = [await logIn(caller), await logIn(owner)];
  try {
    const refusal = await by.connection.query(`CALL mysql.phxsql_kill(${of.id})`).then(
      () => '',
      (error: Error) => error.message,
    );
    const lives = await of.connection.query('DO 1').then(
      () => true,
      () => false,
    );
    expect(lives).toBe(refusal !== '');
    return refusal;
  } finally {
    by.connection.destroy();
    of.connection.destroy();
  }
}

test('a global EXECUTE cannot kill the sessions of others, but PROCESS or a grant on the procedure can', async () => {
  await admin.query("CREATE ROLE viewers; CREATE USER victim IDENTIFIED BY 'pw'; GRANT PROCESS ON *.* TO viewers");
  for (const user of ['common', 'Root', 'viewer', 'named', 'dba']) {
    await admin.query(`CREATE USER ${user} IDENTIFIED BY 'pw'; GRANT EXECUTE ON *.* TO ${user}`);
  }
  await admin.query('GRANT PROCESS ON *.* TO viewer; GRANT viewers TO dba');
  await admin.query('GRANT EXECUTE ON PROCEDURE mysql.phxsql_kill TO named');
  for (const user of ['common', 'Root']) expect(await kill(user, 'victim'), user).toMatch(/another account/);
  expect(await kill('common', 'common')).toBe('');
  for (const user of ['root', 'viewer', 'named', 'dba']) expect(await kill(user, 'victim'), user).toBe('');
});

test('procedures of an earlier version are replaced', async () => {
  expect(await missingAccounts(made)).toEqual([]);
  await admin.query("ALTER PROCEDURE mysql.phxsql_kill COMMENT 'of before'");
  const missing = await missingAccounts(made);
  expect(missing).toEqual(['kill procedures']);
  await makeAccounts(made, missing, SECURITY, silentLogger);
  expect(await missingAccounts(made)).toEqual([]);
});
