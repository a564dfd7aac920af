/** Plants differences in copies on one server. copies.test.ts shows that correct copies pass. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { ConnectionOptions } from 'mysql2/promise';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { PhxError } from '../../../base/errors.ts';
import { copyTables } from '../../../migrate/copy/table-copy.ts';
import { LogicalProof } from '../../../migrate/proof/logical-proof.ts';
import type { Proof } from '../../../migrate/proof/proof.ts';
import { COPY, connectWith, ORIGIN, ProofReader } from '../../../migrate/proof/proof-reader.ts';
import { whileLocked } from '../../../migrate/proof/source-lock.ts';
import { pairSnapshot, proveTable } from '../../../migrate/proof/table-proof.ts';
import { ByteSession } from '../../../migrate/shared/byte-session.ts';
import { parseTableChoice } from '../../../migrate/shared/table-choice.ts';
import { GtidSet } from '../../../mysql/gtid/gtid-set.ts';
import { createConnection } from '../../support/mysql-client.ts';
import { PlainServer } from '../../support/plain-server.ts';
import { WORDINGS } from './wordings.ts';

const [A, B] = [
  { schema: 'p', name: 'a' },
  { schema: 'p', name: 'b' },
] as const;
const STAMPED = "(id, at) VALUES (7, '2020-01-01 23:00:00+00:00')";

let home = '';
let server: PlainServer;
let login: ConnectionOptions;

beforeAll(async () => {
  home = mkdtempSync(join(tmpdir(), 'phx-proof-'));
  server = await PlainServer.make(home);
  await server.start(['--skip-log-bin', '--innodb-flush-log-at-trx-commit=0', '--default-time-zone=+00:00']);
  login = { socketPath: server.socket, user: 'root' };
});
afterAll(async () => {
  await server?.kill();
  rmSync(home, { recursive: true, force: true });
});

const inNewSchema = (...statements: readonly string[]): Promise<unknown> =>
  server.query('DROP DATABASE IF EXISTS p', 'CREATE DATABASE p', 'USE p', 'SET NAMES utf8mb4', ...statements);

const twoTables = (columns: string, ...statements: readonly string[]): Promise<unknown> =>
  inNewSchema(`CREATE TABLE a (${columns})`, `CREATE TABLE b (${columns})`, ...statements);

/** Takes p.b for the copy of p.a. */
async function prove(isStandby = false): Promise<Proof> {
  const renamings = [{ from: A, to: B, leftOut: [], renamed: [{ from: 'a_chk_1', to: 'b_chk_1' }] }];
  const both = { connect: connectWith(login), renamings, isPrivate: true } as const;
  using origin = await ProofReader.of({ ...both, node: ORIGIN, server: 'the origin' });
  using copy = await ProofReader.of({ ...both, node: COPY, server: 'the copy' });
  await Promise.all([origin.snapshot(), copy.snapshot()]);
  const snapshot = pairSnapshot([origin, copy], GtidSet.EMPTY, 0);
  return await proveTable(A, { snapshot: () => snapshot, isStandby });
}

const found = async (isStandby = false): Promise<readonly string[]> =>
  (await prove(isStandby)).differences.map(({ what }) => what);

async function restore(into: string, accepts = false): ReturnType<typeof copyTables> {
  const open = (): Promise<ByteSession> => ByteSession.open('the server', login);
  using past = await open();
  return await copyTables(past, open, parseTableChoice(['p'], into), {}, accepts);
}

test.each([
  ["UPDATE b SET s = 'y' WHERE id IN (2400, 2450)", ['columns `s`, `v` have another value at key (2400)']],
  ['DELETE FROM b WHERE id = 1001', ['it lacks 1 row at key (1001)']],
  ['INSERT INTO b (id) VALUES (9000)', ['it has 1 extra row at key (9000)']],
  [
    'ALTER TABLE b MODIFY v CHAR(1) AS (s)',
    ['it has another definition of column `v`', 'column `v` has another value at key (1)'],
  ],
  [
    String.raw`ALTER TABLE b DROP CHECK b_chk_1, ADD CONSTRAINT b_chk_1 CHECK (s <> '\\\\')`,
    ['it has another definition of check `a_chk_1`'],
  ],
  [
    'ALTER TABLE a ADD CONSTRAINT f FOREIGN KEY (id) REFERENCES b (id)',
    ['it has another definition of foreign key `f` (missing)'],
  ],
  ['ALTER TABLE b DROP KEY s', ['it has another definition of index `s` (missing)']],
  ['ALTER TABLE b MODIFY s CHAR(1) FIRST', ['it has another definition of its columns']],
  ['DROP TABLE b', ['the copy has no such table']],
  ['ALTER TABLE b ROW_FORMAT = COMPACT', []],
])('After %s, the comparison says %j.', async (change, expected) => {
  await twoTables(
    String.raw`id INT PRIMARY KEY, s CHAR(1), v CHAR(1) AS (UPPER(s)), KEY (s), CHECK (s <> '\\')`,
    'SET cte_max_recursion_depth = 2500',
    "INSERT INTO a (id, s) WITH RECURSIVE r (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM r WHERE n < 2500) SELECT n, 'x' FROM r",
    'INSERT INTO b (id, s) SELECT id, s FROM a',
    change,
  );
  expect(await found()).toEqual(expected);
});

test.each([
  'KEY i ((HOUR(at)))',
  'KEY i ((DATE(at)) DESC)',
  'KEY i ((HOUR(at) / 7))',
  'KEY i ((HOUR(at) / 7e0))',
  String.raw`UNIQUE KEY i (id, (CONCAT('é\\', at)))`,
  "KEY i ((DATE_FORMAT(at, '%H')))",
  'KEY i ((CAST(JSON_ARRAY(HOUR(at)) AS UNSIGNED ARRAY)))',
  'h INT AS (HOUR(at)), KEY i (h)',
])('A wrong entry in %s is found, although the rows and the definitions are equal.', async (index) => {
  await twoTables(`id INT PRIMARY KEY, at TIMESTAMP, ${index}`, `INSERT INTO a ${STAMPED}`, `INSERT INTO b ${STAMPED}`);
  expect(await prove()).toEqual({ tables: 1, rows: 1, differences: [], skipped: {}, warnings: [] });
  await server.query('TRUNCATE p.b', "SET time_zone = '+05:00'", `INSERT INTO p.b ${STAMPED}`);
  expect(await found()).toEqual([expect.stringMatching(/^index `i` on `\w+` finds 0 rows instead of 1 .* key \(7\)$/)]);
});

test.each([
  ['id INT PRIMARY KEY', 'NOW()', true, null],
  ['id INT NOT NULL UNIQUE', 'NOW()', true, null],
  ['id INT', 'NOW()', false, null],
  ['id INT', '19.95', true, null],
  ['id INT', 'NOW()', true, /`j` has JSON values of other types, so a change would stop the standby/],
  ['id INT PRIMARY KEY', '123456789012345678.12', false, /`j` has another value at key \(1\)/],
])('With %s, JSON that has passed %s as text (standby: %s) fails with %s.', async (id, value, isStandby, fault) => {
  await twoTables(
    `${id}, j JSON`,
    `INSERT INTO a VALUES (1, JSON_OBJECT('in', JSON_ARRAY(${value}))), (2, NULL)`,
    'INSERT INTO b SELECT id, CAST(j AS CHAR) FROM a',
  );
  expect(await found(isStandby)).toEqual(fault === null ? [] : [expect.stringMatching(fault)]);
  if (fault === null) expect((await prove(isStandby)).warnings).toEqual([expect.stringMatching(/p\.a, column `j`/)]);
});

test('An index that MySQL does not use for its expression gives a warning.', async () => {
  await inNewSchema(
    'SET collation_connection = utf8mb4_unicode_ci',
    "CREATE TABLE a (id INT, at TIMESTAMP, KEY i (id, (CONCAT('x', at))))",
    'CREATE TABLE b LIKE a',
    `INSERT INTO a ${STAMPED}`,
    `INSERT INTO b ${STAMPED}`,
  );
  expect((await prove()).warnings).toEqual([expect.stringContaining('index `i` of p.a could not be compared')]);
});

test('A FULLTEXT index with other stopwords gives a warning.', async () => {
  const make = (name: string): string[] => [
    `CREATE TABLE ${name} (id INT PRIMARY KEY, t TEXT, FULLTEXT (t))`,
    `INSERT INTO ${name} VALUES (1, 'about words')`,
  ];
  await inNewSchema(...make('a'), 'SET innodb_ft_enable_stopword = OFF', ...make('b'));
  expect(await prove()).toMatchObject({ differences: [], warnings: [expect.stringMatching(/FULLTEXT.* p\.a/)] });
});

test('A virtual column that the origin cannot compute gives a warning, and the others are compared.', async () => {
  await inNewSchema(
    "SET sql_mode = 'NO_UNSIGNED_SUBTRACTION'",
    'CREATE TABLE a (n INT UNSIGNED, v INT AS (n - 5))',
    'CREATE TABLE b LIKE a',
    'INSERT INTO a (n) VALUES (1)',
    'INSERT INTO b (n) VALUES (2)',
    'FLUSH TABLES',
  );
  expect(await prove()).toMatchObject({
    differences: [{ columns: ['n'], key: null }],
    warnings: [expect.stringContaining('the virtual columns of p.a were not compared')],
  });
});

test('A table that cannot be read does not pass.', async () => {
  await twoTables('id INT PRIMARY KEY', 'ALTER TABLE b DISCARD TABLESPACE');
  expect(await prove()).toMatchObject({ tables: 0, skipped: { 'p.a': expect.stringContaining('the copy could not') } });
});

test('A definition that MySQL words differently in the copy is no difference.', async () => {
  await inNewSchema(...WORDINGS);
  expect((await restore('worded')).comparison).toEqual({
    tables: 8,
    rows: 3,
    differences: [],
    skipped: {},
    warnings: [],
  });
});

test('A restored table that differs gets its name only if it is accepted.', async () => {
  await inNewSchema(
    'CREATE TABLE a (id INT PRIMARY KEY, at TIMESTAMP, day DATE AS (DATE(at)) STORED)',
    "SET time_zone = '+05:00'",
    `INSERT INTO a ${STAMPED}`,
  );
  const { message, hint = '' } = (await restore('kept').catch((error: unknown) => error)) as PhxError;
  expect(message).toContain('The copy of p.a differs: column `day` has another value at key (7).');
  await expect(server.query('TABLE kept.a')).rejects.toMatchObject({ errno: 1146 });
  expect(await server.query(/RENAME.*/.exec(hint)?.[0] ?? '', 'SELECT id FROM kept.a')).toEqual([{ id: 7 }]);
  const { comparison } = await restore('accepted', true);
  expect(comparison.differences).toMatchObject([{ table: 'p.a', columns: ['day'], key: '(7)' }]);
  expect(await server.query('SELECT id FROM accepted.a')).toEqual([{ id: 7 }]);
});

test('A logical copy is compared with its snapshot, and later DDL gives only a warning.', async () => {
  await twoTables('id INT PRIMARY KEY', 'INSERT INTO b VALUES (1)');
  using proof = new LogicalProof();
  await proof.connect(login, 1);
  await proof.joinSnapshot();
  await server.query('INSERT INTO p.a VALUES (1)', 'TRUNCATE p.b');
  expect(await proof.prove(login, [B, A], async (table) => table === B)).toMatchObject({
    differences: [{ table: 'p.a', what: 'it has 1 extra row at key (1)' }],
    warnings: [expect.stringContaining('p.b was not compared, because DDL')],
  });
});

test('The lock on a source keeps out cascades, and ends by itself while the work hangs.', async () => {
  await twoTables('id INT PRIMARY KEY', 'ALTER TABLE b ADD FOREIGN KEY (id) REFERENCES a (id) ON DELETE CASCADE');
  let hasWaited = false;
  const locked = whileLocked(login, B, 'READ', async (ended) => {
    await server.query('DELETE FROM p.a');
    hasWaited = ended.aborted;
  });
  await expect(locked).rejects.toMatchObject({ code: 'BUSY' });
  expect(hasWaited).toBe(true);
});

test('A lock that waits for a long transaction is given up, and other writers go on.', async () => {
  await twoTables('id INT PRIMARY KEY');
  const long = await createConnection({ ...login, multipleStatements: true });
  await long.query('BEGIN; INSERT INTO p.a VALUES (1)');
  await expect(whileLocked(login, A, 'WRITE', async () => {})).rejects.toMatchObject({ code: 'BUSY' });
  expect(await server.query('INSERT INTO p.a VALUES (2)', 'TABLE p.a')).toEqual([{ id: 2 }]);
  await long.end();
});
