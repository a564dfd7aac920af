// Compares two real servers whose data or settings differ in small ways.

import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import { atLeast, parseMysqlVersion } from '../../../base/mysql-install.ts';
import { SMALLEST_CHANGES } from '../../support/differential/smallest-changes.ts';
import { testMysqlInstall } from '../../support/mysqld.ts';
import { type Compared, compared, ReadServer } from '../../support/read-server.ts';

let first: ReadServer;
let second: ReadServer;
const onBoth = (sql: string): Promise<unknown[]> =>
  Promise.all([first, second].map(async ({ admin }) => (await admin.query(sql))[0]));

beforeAll(async () => {
  [first, second] = await Promise.all([ReadServer.start(1), ReadServer.start(2)]);
  await onBoth('CREATE DATABASE e; USE e');
});
afterEach(() => onBoth("SET GLOBAL init_connect = '', GLOBAL max_allowed_packet = DEFAULT"));
afterAll(() => Promise.all([first, second].map((server) => server?.[Symbol.asyncDispose]())));

const compare = (name: string, schema = 'e'): Promise<Compared> => compared([first, second], { schema, name });

const EQUAL = { aspects: [], comparison: { skipped: null } };
const ODD_SETTINGS = `SET GLOBAL max_allowed_packet = 1024, GLOBAL init_connect = "SET NAMES latin1;
  SET sql_mode = 'ANSI,PAD_CHAR_TO_FULL_LENGTH,NO_BACKSLASH_ESCAPES', time_zone = '+05:00', timestamp = 1, autocommit = 0,
    sql_select_limit = 0, max_join_size = 1, completion_type = 'RELEASE', sql_quote_show_create = 0,
    show_gipk_in_create_table_and_information_schema = OFF"`;

test('the smallest change of each type is found, and the settings of a server neither hide nor cause a difference', async () => {
  await onBoth(`CREATE TABLE 订单 (id INT PRIMARY KEY, ${SMALLEST_CHANGES.map(([type], i) => `c${i} ${type}`)}, CHECK (id > 0));
    INSERT INTO 订单 VALUES (1, ${SMALLEST_CHANGES.map(([, from]) => from)})`);
  await second.admin.query(ODD_SETTINGS);
  expect(await compare('订单')).toMatchObject({ aspects: [], comparison: { skipped: null, rows: 1 } });
  await first.admin.query(ODD_SETTINGS);
  expect(await (await first.open()).tables()).toEqual([{ schema: 'e', name: '订单' }]);
  for (const [i, [type, from, to]] of SMALLEST_CHANGES.entries()) {
    await second.admin.query(`UPDATE 订单 SET c${i} = ${to}`);
    expect.soft((await compare('订单')).aspects, `${type} ${to}`).toEqual(['rows']);
    await second.admin.query(`UPDATE 订单 SET c${i} = ${from}`);
  }
  expect(await compare('订单')).toMatchObject(EQUAL);
});

test('a row that is longer than max_allowed_packet is compared, and so is a primary key that MySQL hides', async () => {
  const columns = Array.from({ length: 30 }, (_, i) => `c${i} VARCHAR(160) DEFAULT '${'x'.repeat(160)}'`);
  await onBoth(`SET sql_generate_invisible_primary_key = ON; CREATE TABLE wide (${columns});
    SET sql_generate_invisible_primary_key = OFF; INSERT INTO wide VALUES (); ${ODD_SETTINGS}`);
  expect(await compare('wide')).toMatchObject(EQUAL);
  await second.admin.query('UPDATE wide SET my_row_id = 2');
  expect((await compare('wide')).aspects).toEqual(['rows']);
});

/** Gives an empty table another column on each server, and compares it. */
async function compareColumns(ours: string, theirs: string): Promise<Compared> {
  await onBoth('DROP TABLE IF EXISTS own');
  const others = "id INT PRIMARY KEY, f FLOAT DEFAULT 1.5, g FLOAT DEFAULT (id / 3), h FLOAT, e ENUM('why?', 'it''s')";
  await first.admin.query(`CREATE TABLE own (${others}, \`v\`\`1\` ${ours})`);
  await second.admin.query(`CREATE TABLE own (${others}, \`v\`\`1\` ${theirs})`);
  return await compare('own');
}
const OTHER_DEFINITION = { aspects: ['definition'], comparison: { skipped: null } };

test.each(['FLOAT', 'FLOAT NOT NULL', 'FLOAT UNSIGNED ZEROFILL INVISIBLE'])(
  'a default of %s that differs only beyond the digits that MySQL prints is found',
  async (type) => {
    await second.admin.query(ODD_SETTINGS);
    expect(await compareColumns(`${type} DEFAULT 1.2345678`, `${type} DEFAULT 1.2345678`)).toMatchObject(EQUAL);
    expect(await compareColumns(`${type} DEFAULT 1.2345678`, `${type} DEFAULT 1.23457`)).toMatchObject(
      OTHER_DEFINITION,
    );
  },
);

test.each(['ENUM', 'SET'])('an emoji that a member of an %s has lost is found without a row', async (type) => {
  const listOf = (last: string): string =>
    `${type}('a''', 'b\\\\', ${Array.from({ length: 61 }, (_, i) => `'?${i}'`)}, '${last}') NOT NULL`;
  await second.admin.query(ODD_SETTINGS);
  expect(await compareColumns(listOf('👍'), listOf('👍'))).toMatchObject(EQUAL);
  const showsMembers = atLeast(parseMysqlVersion(testMysqlInstall().version)!, [9, 7, 0]);
  expect(await compareColumns(listOf('👍'), listOf('?'))).toMatchObject(showsMembers ? OTHER_DEFINITION : EQUAL);
});

test('a server that refuses to show the exact members is compared in all else', async () => {
  await second.admin.query("SET GLOBAL init_connect = 'SET cte_max_recursion_depth = 0'");
  expect(await compareColumns('INT', 'INT')).toMatchObject(EQUAL);
  await second.admin.query('INSERT INTO own (id) VALUES (1)');
  expect((await compare('own')).aspects).toEqual(['rows']);
});

test('a JSON value or a routine that MySQL cannot print is reported as not compared', async () => {
  for (const [i, { admin }] of [first, second].entries()) {
    await admin.query(`CREATE TABLE documents (id INT PRIMARY KEY, n INT, j JSON);
      INSERT INTO documents VALUES (1, 1, JSON_ARRAY(REPEAT('a', 3000000), ${i}));
      CREATE FUNCTION f () RETURNS LONGTEXT DETERMINISTIC RETURN '${'a'.repeat(1_100_000)}${i}'`);
  }
  expect((await compare('documents')).aspects).toEqual(['rows']);
  await onBoth('SET GLOBAL max_allowed_packet = 1048576');
  const skipped = { why: expect.stringContaining('a value is larger than max_allowed_packet'), lasting: true };
  expect(await compare('routines', '')).toMatchObject({ aspects: [], comparison: { skipped } });
  const documents = await compare('documents');
  expect(documents).toMatchObject({ aspects: [], comparison: { skipped } });
  expect(documents.comparison.outcome.has('rows')).toBe(false);
  await second.admin.query('UPDATE documents SET n = 2');
  expect(await compare('documents')).toMatchObject({ aspects: ['rows'], comparison: { skipped } });
});

test('FULLTEXT indexes that differ only in their entries of deleted rows are equal, and other stopwords are not', async () => {
  await onBoth(`CREATE TABLE posts (id INT PRIMARY KEY, v TEXT, FULLTEXT (v));
    INSERT INTO posts VALUES (1, 'hello world'), (2, 'hello again')`);
  // This writes the index's cache to disk, as a restart does.
  await second.admin.query('SET GLOBAL innodb_optimize_fulltext_only = ON; OPTIMIZE TABLE posts');
  await onBoth("UPDATE posts SET v = 'hello about' WHERE id = 1");
  const limited = await onBoth("SELECT 1 FROM posts WHERE MATCH (v) AGAINST ('hello' IN BOOLEAN MODE) LIMIT 1");
  expect(limited[0]).not.toEqual(limited[1]);
  expect((await compare('posts')).comparison.outcome.get('fulltext')).toEqual([[1, 2]]);
  await second.admin.query('SET innodb_ft_enable_stopword = OFF; ALTER TABLE posts FORCE');
  expect((await compare('posts')).aspects).toEqual(['fulltext']);
});
