/**
 * Sends random and awkward schemas through the logical copy and the table copier, between servers with unusual settings.
 * It reads both sides itself. PHXSQL_COPY_SEEDS=FIRST-LAST chooses the schemas, and PHXSQL_COPY_SOURCE names the folder
 * of another MySQL for the source. The tests depend on their order.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Connection } from 'mysql2/promise';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { INTERNAL_ACCOUNTS } from '../../../base/accounts.ts';
import { Prng } from '../../../base/prng.ts';
import { probeFolder } from '../../../config/install/mysqld-probe.ts';
import { copyLogically } from '../../../migrate/copy/logical-copy.ts';
import { copyTables } from '../../../migrate/copy/table-copy.ts';
import { ByteSession } from '../../../migrate/shared/byte-session.ts';
import { parseTableChoice } from '../../../migrate/shared/table-choice.ts';
import { ADMIN_PROCEDURE_STATEMENTS } from '../../../mysqld/accounts/admin-procedures.ts';
import { cannotFollow } from '../../../mysqld/host/offline/copy-source.ts';
import { contentsOf, differenceOf, type Query } from '../../support/differential/contents.ts';
import { runSetup, runTransactions, scenarioOf } from '../../support/differential/scenario.ts';
import { createConnection } from '../../support/mysql-client.ts';
import { testMysqlInstall } from '../../support/mysqld.ts';
import { PlainServer } from '../../support/plain-server.ts';
import { count } from '../../support/tier.ts';
import { promisedWithin } from '../../support/wait.ts';
import { ALL_TYPES, allValuesOf } from '../../support/workloads/all-types.ts';
import { GTIDS, MOVER_PASSWORD, StockSource, secretFile } from '../standby/site.ts';
import { LATER_WORK, oddSchema, SERVER_OBJECTS, withExpressions, ZONE } from './awkward.ts';

const [FIRST = 1, LAST = FIRST] = (process.env['PHXSQL_COPY_SEEDS'] ?? count('1-30', '1-4')).split('-').map(Number);
const SEEDS = Array.from({ length: LAST - FIRST + 1 }, (_, i) => FIRST + i);

const SETTINGS = {
  div_precision_increment: '9',
  default_week_format: '3',
  innodb_ft_server_stopword_table: 'odd/words',
  character_set_server: 'latin1',
  explicit_defaults_for_timestamp: 'OFF',
};
const ARGS = [
  ...GTIDS,
  ...Object.entries(SETTINGS).map(([name, value]) => `--${name}=${value}`),
  ...['--sync-binlog=0', '--innodb-flush-log-at-trx-commit=0', '--loose-innodb-native-foreign-keys=ON'],
];
/** Every session of the copiers begins with these. */
const UNUSUAL_DEFAULTS = [
  "sql_mode = 'ANSI,NO_BACKSLASH_ESCAPES,NO_UNSIGNED_SUBTRACTION,PAD_CHAR_TO_FULL_LENGTH,TRADITIONAL'",
  ...[
    'sql_select_limit = 1',
    'max_join_size = 5',
    'sql_safe_updates = ON',
    'sql_quote_show_create = OFF',
    'autocommit = OFF',
  ],
  ...['show_gipk_in_create_table_and_information_schema = OFF', 'sql_generate_invisible_primary_key = ON'],
  ...["init_connect = 'SET NAMES latin1'", "time_zone = 'Somewhere'"],
].map((setting) => `SET GLOBAL ${setting}`);
const OWN_SESSION = `SET sql_mode = 'STRICT_ALL_TABLES', sql_select_limit = 1000000, sql_big_selects = ON, sql_safe_updates = OFF,
  autocommit = ON, show_gipk_in_create_table_and_information_schema = ON, sql_generate_invisible_primary_key = OFF,
  sql_quote_show_create = ON, explicit_defaults_for_timestamp = ON`;

const ODD_VALUES = [
  ...['orders', 'items', 'typed', 'epochs', 'documents'].map((table) => `TABLE odd.${table}`),
  ...['orders', 'items', 'no_rows', 'hidden_key'].map((table) => `SHOW CREATE TABLE odd.${table}`),
  ...['$', '$**.*', '$**[*]'].map(
    (path) =>
      `SELECT JSON_TYPE(part), part FROM odd.documents, JSON_TABLE(v, '${path}' COLUMNS (part JSON PATH '$')) AS t`,
  ),
  'SELECT id, UNIX_TIMESTAMP(at), hour, never FROM odd.visits',
  "SELECT HISTOGRAM->'$.buckets' FROM information_schema.COLUMN_STATISTICS WHERE SCHEMA_NAME = 'odd'",
  allValuesOf('`größe`.`wérte`'),
];

let home = '';
let source: StockSource;
let copy: PlainServer;
let warnings: readonly string[];

async function connect({ socket }: PlainServer): Promise<Connection> {
  const connection = await createConnection({
    socketPath: socket,
    user: 'root',
    typeCast: (field) => field.buffer()?.toString('latin1') ?? null,
  });
  await connection.query(OWN_SESSION);
  return connection;
}

async function sessionOn(server: PlainServer): Promise<Query> {
  const connection = await connect(server);
  onTestFinished(() => connection.destroy());
  return async (sql) => (await connection.query(sql))[0] as Record<string, unknown>[];
}

/**
 * A column that was created with its collation shows its character set too, and the series of MySQL differ in the
 * introducers that they show before ASCII text. Neither changes anything.
 */
const comparable = <T>(value: T): T =>
  JSON.parse(JSON.stringify(value).replaceAll(/CHARACTER SET \w+ (?=COLLATE)|_(latin1|utf8mb4)(?='[ -&(-~]*')/g, ''));

async function expectSame(queries: readonly string[]): Promise<void> {
  const [original, copied] = [await sessionOn(source.server), await sessionOn(copy)];
  for (const sql of queries) {
    const rows = await original(sql);
    expect(rows, sql).not.toEqual([]);
    expect.soft(comparable(await copied(sql)), sql).toEqual(comparable(rows));
  }
}

async function expectSameSchema(schema: string): Promise<void> {
  const read = async (server: PlainServer) => comparable(await contentsOf(await sessionOn(server), schema));
  const original = await read(source.server);
  expect(original.tables).not.toEqual({});
  expect(differenceOf(original, await read(copy))).toBeNull();
}

async function expectOddValues(): Promise<void> {
  await expectSame(ODD_VALUES);
  const query = await sessionOn(copy);
  const finds = async (column: string, word: string) =>
    (await query(`SELECT id FROM odd.texts WHERE MATCH (${column}) AGAINST ('${word}')`)).length;
  expect([await finds('grams', 'java'), await finds('plain', 'about'), await finds('plain', 'banned')]).toEqual([
    1, 1, 0,
  ]);
  await query('INSERT INTO odd.no_rows (at) VALUES (NOW())');
  expect(await query('SELECT a + 0e0 AS a, b + 0e0 AS b FROM odd.no_rows')).toEqual([
    { a: '1234567', b: String(Math.fround(1.2345678)) },
  ]);
}

async function restore(tables: readonly string[], into: string): ReturnType<typeof copyTables> {
  const open = ({ socket }: PlainServer) => ByteSession.open('a server', { socketPath: socket, user: 'root' });
  using past = await open(source.server);
  return await copyTables(past, () => open(copy), parseTableChoice(tables, into), {});
}

beforeAll(async () => {
  home = mkdtempSync(join(tmpdir(), 'phx-copies-'));
  const other = process.env['PHXSQL_COPY_SOURCE'];
  source = await StockSource.make(home, other ? await probeFolder(other, 'env') : undefined);
  await source.start(ARGS);
  await source.populate();
  const { server } = source;
  await server.query(
    'GRANT SELECT, SHOW VIEW, TRIGGER, EVENT, LOCK TABLES, REPLICATION SLAVE, REPLICATION CLIENT ON *.* TO mover',
  );
  for (const statements of [ZONE, oddSchema(new Prng(FIRST)), ALL_TYPES, SERVER_OBJECTS])
    await server.query(OWN_SESSION, ...statements);
  for (const seed of SEEDS) {
    const scenario = withExpressions(scenarioOf(seed), new Prng(seed));
    await runSetup(() => connect(server), `s${seed}`, scenario);
    await runTransactions(() => connect(server), `s${seed}`, scenario);
  }
  await server.query(...UNUSUAL_DEFAULTS, 'FLUSH TABLES');
  copy = PlainServer.at(join(home, 'copy'));
  const { report, comparison } = await copyLogically({
    install: testMysqlInstall(),
    datadir: copy.datadir,
    agentAccount: { user: INTERNAL_ACCOUNTS.agent, password: 'agent' },
    syncAccount: { user: INTERNAL_ACCOUNTS.sync, password: 'sync' },
    settings: SETTINGS,
    source: { socketPath: server.socket, user: 'mover', password: MOVER_PASSWORD },
    partialRevokes: false,
    say: () => {},
    refusal: (faults) => cannotFollow('the source', faults),
  });
  ({ warnings } = report);
  expect([comparison.differences, comparison.skipped]).toEqual([[], {}]);
  // Root has arrived without the privileges that could bypass a cluster's log.
  const initFile = secretFile(home, 'init.sql', 'GRANT ALL ON *.* TO root@localhost;');
  await copy.start([...ARGS, '--server-id=2', `--init-file=${initFile}`]);
  await copy.query(...ADMIN_PROCEDURE_STATEMENTS, ...UNUSUAL_DEFAULTS);
});
afterAll(async () => {
  await source?.server.kill();
  await copy?.kill();
  rmSync(home, { recursive: true, force: true });
});

test.each(SEEDS)('Both copies of random schema %i equal it.', async (seed) => {
  const schema = `s${seed}`;
  await expectSameSchema(schema);
  await copy.query(OWN_SESSION, `DROP DATABASE ${schema}`);
  expect(await restore([schema], schema)).toMatchObject({ warnings: [], renamedConstraints: [] });
  await expectSameSchema(schema);
});

test('The logical copy has the awkward values.', expectOddValues);

test('The logical copy has the accounts and the options of schemas, and names what it lacks.', async () => {
  await expectSame([
    'SHOW CREATE DATABASE frozen',
    'SHOW CREATE EVENT shop.missed',
    'SHOW GRANTS FOR ops',
    "SELECT password_last_changed FROM mysql.user WHERE user = 'ops'",
    'TABLE mysql.password_history',
  ]);
  for (const password of ['old', 'new'])
    (await createConnection({ socketPath: copy.socket, user: 'ops', password })).destroy();
  await expect(copy.query('CALL mysql.rds_kill()')).rejects.toThrow('only stands in');
  expect(warnings).toEqual([
    expect.stringMatching(/stand-ins.* mysql.rds_kill/),
    'These FEDERATED servers of the source were not copied: far.',
  ]);
});

test('Dropped tables return to their schema with their values, their foreign key and the names of their checks.', async () => {
  const tables = ['texts', 'orders', 'items', 'no_rows', 'typed', 'documents', 'epochs', 'visits', 'hidden_key'].map(
    (name) => `odd.${name}`,
  );
  await copy.query(OWN_SESSION, `DROP TABLE ${tables}`, 'DROP DATABASE `größe`');
  expect(await restore(tables, 'odd')).toMatchObject({ leftOut: [], warnings: [], renamedConstraints: [] });
  expect(await restore(['größe'], 'größe')).toMatchObject({ warnings: [] });
  await expectOddValues();
});

test('A table beside its original gets other names for its constraints.', async () => {
  expect((await restore(['odd.orders'], 'odd.past')).renamedConstraints).toEqual([
    { from: 'is_mail', to: 'past_chk_1' },
  ]);
});

test('The copy follows later work on the source.', async () => {
  await source.server.query(OWN_SESSION, ...LATER_WORK);
  const query = await sessionOn(copy);
  await query(
    `CHANGE REPLICATION SOURCE TO SOURCE_HOST = '127.0.0.1', SOURCE_PORT = ${source.port}, SOURCE_AUTO_POSITION = 1, GET_SOURCE_PUBLIC_KEY = 1`,
  );
  await query(`START REPLICA USER = 'mover' PASSWORD = ${JSON.stringify(MOVER_PASSWORD)}`);
  const state = `SELECT GTID_SUBTRACT('${await source.executed()}', @@gtid_executed) AS lacks, MAX(LAST_ERROR_MESSAGE) AS error
    FROM performance_schema.replication_applier_status_by_worker`;
  await promisedWithin(60_000, 'the applier ends', async () =>
    (await query(state)).some(({ lacks, error }) => !lacks || error),
  );
  expect(await query(state)).toEqual([{ lacks: '', error: '' }]);
});
