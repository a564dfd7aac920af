import { afterAll, beforeAll, expect, test } from 'vitest';
import type { DamageNote } from '../../../mysqld/damage/damage-notes.ts';
import { lookUp } from '../../../mysqld/damage/look-up.ts';
import { SLOW_TABLES_SQL } from '../../../mysqld/objects/keyless-tables.ts';
import { largestTables } from '../../../node/disk/tables.ts';
import { startTestMysqld, type TestMysqld } from '../../support/mysqld.ts';

let server: TestMysqld;

beforeAll(async () => {
  server = await startTestMysqld({ cnfOverrides: ['rpl_semi_sync_source_enabled=OFF'] });
  await server.query('SET GLOBAL super_read_only = 0');
});
afterAll(() => server?.[Symbol.asyncDispose]());

test('there is a warning for tables with no key, or only unique keys that may be NULL', async () => {
  await server.query(`CREATE DATABASE k;
    CREATE TABLE k.none (n INT, KEY (n)); CREATE TABLE k.nullable (a INT NOT NULL, b INT, UNIQUE (a, b));
    CREATE TABLE k.primary_key (n INT PRIMARY KEY); CREATE TABLE k.unique_key (a INT NOT NULL, b INT, UNIQUE (a), UNIQUE (b))`);
  const rows = await server.query(SLOW_TABLES_SQL);
  expect(rows.map(({ name }) => name)).toEqual(['k.none', 'k.nullable']);
});

test('the largest and the damaged tables have their own names, wherever those have slashes', async () => {
  const names = ['`c/names`.x', 'c.`other/x`', '`a/b/c`.`d/e`', 'c.größe'];
  const parts = '`c/names`.parts';
  await server.query(`DROP DATABASE IF EXISTS k; CREATE DATABASE c; CREATE DATABASE \`c/names\`; CREATE DATABASE \`a/b/c\`;
    ${names.map((name) => `CREATE TABLE ${name} (id INT PRIMARY KEY);`).join('')}
    CREATE TABLE ${parts} (id INT PRIMARY KEY) PARTITION BY HASH (id) PARTITIONS 2`);
  const largest = await largestTables((sql) => server.query(sql));
  const [row] = await server.query("SELECT SPACE FROM information_schema.INNODB_TABLESPACES WHERE NAME = 'c/names/x'");
  const note = { kind: 'page', space: Number(row?.['SPACE']), schema: '', name: '' } as DamageNote;
  expect(await lookUp(note, (sql) => server.query(sql))).toMatchObject({ schema: 'c/names', name: 'x' });
  expect(largest.map(({ name }) => name).sort()).toEqual([...names, parts].sort());
});
