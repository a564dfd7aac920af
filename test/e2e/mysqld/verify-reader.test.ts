import { type Connection, createConnection, type RowDataPacket } from 'mysql2/promise';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { makeAccounts, missingAccounts } from '../../../agent/mysqld/accounts.ts';
import type { MysqldServer } from '../../../agent/mysqld/mysqld-server.ts';
import { INTERNAL_ACCOUNTS, internalPassword } from '../../../base/accounts.ts';
import { nodeId } from '../../../base/brands.ts';
import { silentLogger } from '../../../base/ports.ts';
import { definitionDifference } from '../../../node/check/definition.ts';
import { NodeReader } from '../../../node/check/node-reader.ts';
import type { KeyRange, KeyValue, Table } from '../../../node/check/table.ts';
import { startTestMysqld, type TestMysqld } from '../../support/mysqld.ts';
import { VERIFIED_TABLES } from '../../support/workloads/verified-tables.ts';

const SECURITY = { clusterSecret: 's'.repeat(64), tls: null };
const ALL: KeyRange = { after: null, upTo: null };

describe('the queries of phxsql verify on a real mysqld', () => {
  let server: TestMysqld;
  /** Runs without the binlog, because nothing sends acks in this test. */
  let admin: Connection;
  let reader: NodeReader;
  beforeAll(async () => {
    server = await startTestMysqld();
    admin = await createConnection(server.connectionOptions());
    await admin.query('SET sql_log_bin = 0; SET GLOBAL super_read_only = 0; SET GLOBAL offline_mode = 0');
    await admin.query(VERIFIED_TABLES);
    const work = async (statements: readonly string[]) => {
      const results: unknown[] = [];
      for (const statement of statements) results.push((await admin.query(statement))[0]);
      return results;
    };
    const made = { admin: { work }, rootPassword: async () => '' } as unknown as MysqldServer;
    await makeAccounts(made, await missingAccounts(made), SECURITY, silentLogger);
    const address = { rw: 0, ro: 0, dump: 0, rpc: 0, http: 0, mysql: server.port };
    reader = await NodeReader.open({ id: nodeId(1), host: '127.0.0.1', ...address }, SECURITY);
  });
  afterAll(async () => {
    reader?.destroy();
    admin?.destroy();
    await server?.[Symbol.asyncDispose]();
  });

  const sumOf = async (table: Table, range = ALL): Promise<readonly [rows: bigint, sum: bigint]> => {
    await reader.snapshot();
    const { text } = await reader.checksum(table, range);
    await reader.leave();
    const [rows = '', sum = ''] = text.split(':');
    return [BigInt(rows), BigInt(sum)];
  };

  test('every table is the sum of its chunks', async () => {
    const tables = await reader.tables();
    expect(tables.length).toBe(6);
    let chunks = 0;
    for (const [schema, name] of tables) {
      const table = (await reader.table(schema, name)) as Table;
      const whole = await sumOf(table);
      const [[count]] = await admin.query<RowDataPacket[]>('SELECT COUNT(*) AS n FROM ??.??', [schema, name]);
      expect([name, whole[0]]).toEqual([name, BigInt(count!['n'])]);
      let [rows, sum] = [0n, 0n];
      for (let after: KeyValue | null = null; table.key.length > 0; ) {
        chunks += 1;
        await reader.snapshot();
        const upTo: KeyValue | null = await reader.bound(table, after, 70);
        const listed = await reader.rows(table, { after, upTo });
        await reader.leave();
        const part = await sumOf(table, { after, upTo });
        expect(part[0]).toBe(BigInt(listed.length));
        rows += part[0];
        sum += part[1];
        if (upTo === null) break;
        expect(listed.at(-1)?.key).toEqual(upTo);
        after = upTo;
      }
      if (table.key.length > 0) expect([name, rows, sum]).toEqual([name, ...whole]);
    }
    // 900 rows by 70, and three tables with fewer.
    expect(chunks).toBe(13 + 3);
  });

  test('a different value in any column gives a different checksum', async () => {
    const table = (await reader.table('v', 'kinds')) as Table;
    const columns = table.columns.filter(({ name, virtual }) => name !== 'id' && !virtual);
    expect(columns.length).toBe(16);
    for (const { name } of columns) {
      const before = await sumOf(table);
      await admin.query('UPDATE v.kinds SET ?? = NULL WHERE id = -5', [name]);
      expect([name, await sumOf(table)]).not.toEqual([name, before]);
    }
  });

  test('each change of a definition is named, and a new AUTO_INCREMENT value or a rebuild is none', async () => {
    await admin.query(`CREATE DATABASE w; CREATE TABLE w.p (id INT PRIMARY KEY);
      CREATE TABLE w.t (id INT PRIMARY KEY AUTO_INCREMENT, p INT, v VARCHAR(20), KEY (p), CONSTRAINT c CHECK (v <> 'x'));
      INSERT INTO w.t (v) VALUES ('about this')`);
    const changeOf = async (sql: string, table = 't'): Promise<string> => {
      const read = async () => {
        await reader.snapshot();
        return reader.definition('w', table).finally(() => reader.leave());
      };
      const before = await read();
      await admin.query(sql);
      return definitionDifference(before, await read()).replace('its definition differs: ', '');
    };
    const addKey = 'ALTER TABLE w.t ADD CONSTRAINT k FOREIGN KEY (p) REFERENCES w.p (id)';
    for (const [sql, named] of [
      ['SET NAMES latin1; ALTER TABLE w.t AUTO_INCREMENT = 50, FORCE; SET NAMES utf8mb4', ''],
      ['ALTER TABLE w.t MODIFY v VARCHAR(30)', 'column `v`'],
      ['ALTER TABLE w.t ALTER p SET DEFAULT 1', 'column `p`'],
      ['ALTER TABLE w.t CHARSET latin1', 'options'],
      ['ALTER TABLE w.t ALTER CHECK c NOT ENFORCED', 'check `c`'],
      ['ALTER TABLE w.t DROP CHECK c', 'check `c` (missing)'],
      [addKey, 'foreign key `k` (extra)'],
      [`ALTER TABLE w.t DROP FOREIGN KEY k; ${addKey} ON DELETE CASCADE`, 'foreign key `k`'],
      ['CREATE FULLTEXT INDEX f ON w.t (v)', 'index `f` (extra), stopwords of index `f` (extra)'],
      [
        'DROP INDEX f ON w.t; SET innodb_ft_enable_stopword = OFF; ALTER TABLE w.t ADD FULLTEXT f (v), FORCE',
        'stopwords of index `f`',
      ],
    ] as const) {
      expect(await changeOf(sql), sql).toBe(named);
    }
    const partition = 'DROP TABLE w.t; ALTER TABLE w.p PARTITION BY HASH (id) PARTITIONS 1';
    expect(await changeOf(partition, 'p')).toBe('partition `p0` (extra)');
  });

  test('its account reads the tables of users only', async () => {
    const user = { user: INTERNAL_ACCOUNTS.verify, password: internalPassword(SECURITY.clusterSecret, 'verify') };
    const connection = await createConnection({ host: '127.0.0.1', port: server.port, ...user });
    for (const table of ['mysql.user', 'performance_schema.threads', 'sys.processlist']) {
      await expect(connection.query(`SELECT * FROM ${table}`), table).rejects.toMatchObject({ errno: 1142 });
    }
    connection.destroy();
  });
});
