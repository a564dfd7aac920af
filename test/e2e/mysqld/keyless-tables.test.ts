import { createConnection, type RowDataPacket } from 'mysql2/promise';
import { expect, test } from 'vitest';
import { SLOW_TABLES_SQL } from '../../../mysqld/objects/keyless-tables.ts';
import { startTestMysqld } from '../../support/mysqld.ts';

test('there is a warning for tables with no key, or only unique keys that may be NULL', async () => {
  await using server = await startTestMysqld();
  const admin = await createConnection(server.connectionOptions());
  await admin.query(`SET sql_log_bin = 0; SET GLOBAL super_read_only = 0; CREATE DATABASE k;
    CREATE TABLE k.none (n INT, KEY (n)); CREATE TABLE k.nullable (a INT NOT NULL, b INT, UNIQUE (a, b));
    CREATE TABLE k.primary_key (n INT PRIMARY KEY); CREATE TABLE k.unique_key (a INT NOT NULL, b INT, UNIQUE (a), UNIQUE (b))`);
  const [rows] = await admin.query<RowDataPacket[]>(SLOW_TABLES_SQL);
  admin.destroy();
  expect(rows.map(({ name }) => name)).toEqual(['k.none', 'k.nullable']);
});
