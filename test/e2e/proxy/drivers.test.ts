// Checks that what drivers send keeps the benefits of the statement-aware port, and compares its lists with MySQL's.

import type { Connection, ConnectionOptions, RowDataPacket } from 'mysql2/promise';
import { afterAll, beforeAll, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { MysqldSessions } from '../../../mysql/mysqld-sessions.ts';
import type { FromProxy } from '../../../proxy/routing/view.ts';
import { DEFAULT_SPLIT_LIMITS } from '../../../proxy/split/host.ts';
import { classify } from '../../../proxy/split/sql/classify.ts';
import { KEYWORDS } from '../../../proxy/split/sql/keywords.ts';
import { DEFAULT_TEXT_MODE } from '../../../proxy/split/sql/lexer.ts';
import { isRestored } from '../../../proxy/split/state/restored-variables.ts';
import { DEFAULT_SPLIT_SETTINGS } from '../../support/fakes/split-settings.ts';
import { TestWorker, until } from '../../unit/proxy/fakes.ts';
import { OPENINGS } from './driver-openings.ts';
import { dial, TwoServers, who } from './two-servers.ts';

const LEASE_MS = 3_600_000;
const SETTINGS = `SELECT HEX(CONCAT_WS(' ', @@sql_mode, @@time_zone, @@character_set_client, @@character_set_results,
  @@collation_connection, @@transaction_isolation, @@wait_timeout, @@default_storage_engine)) AS name`;
const TRACKING = "SELECT CONCAT_WS(' ', @@session_track_system_variables, @@session_track_schema) AS name";

let servers: TwoServers;
let proxy: TestWorker;
let epoch = 0;
let drained = false;

beforeAll(async () => {
  servers = await TwoServers.start();
  await servers.both("CREATE USER plain IDENTIFIED BY 'p'; GRANT ALL ON d.* TO plain");
  const mysqld = new MysqldSessions(async (sql) => (await servers.master.query(sql)).map(Object.values));
  const send = async (message: FromProxy): Promise<void> => {
    drained ||= message.kind === 'drained';
    if (message.kind === 'sessionStates')
      proxy.worker.sessionStates.answered(message.ticket, await mysqld.statesOf(message.ids));
  };
  proxy = await TestWorker.start(
    {},
    { split: { limits: DEFAULT_SPLIT_LIMITS, settings: DEFAULT_SPLIT_SETTINGS }, send },
  );
});
afterAll(async () => {
  await proxy?.[Symbol.asyncDispose]();
  await servers?.[Symbol.asyncDispose]();
});
beforeEach(async () => {
  await until(() => proxy.worker.stats.split?.connections === 0, 'the earlier sessions to end');
  epoch += 1;
  proxy.master(1, servers.master.port, epoch, LEASE_MS);
  proxy.replicas({ node: 2, port: servers.replica.port });
});

async function connect(statements: readonly string[], options: ConnectionOptions = {}): Promise<Connection> {
  const connection = await dial(proxy, { user: 'plain', password: 'p', multipleStatements: true, ...options });
  connection.on('error', () => {});
  onTestFinished(() => connection.destroy());
  for (const sql of statements) await connection.query(sql);
  return connection;
}

const connectDirectly = (statements: readonly string[] = []): Promise<Connection> =>
  connect(statements, { port: servers.master.port });

const rowsOf = async (connection: Connection, sql: string): Promise<RowDataPacket[]> =>
  (await connection.query<RowDataPacket[]>(sql))[0];

async function switchOver(): Promise<void> {
  drained = false;
  proxy.set({ drain: { id: epoch, from: 1, to: 2, overdue: false } });
  await until(() => drained, 'the port to be drained');
  proxy.fenced(epoch);
  proxy.endDrain();
  proxy.replicas();
  epoch += 1;
  proxy.master(2, servers.replica.port, epoch, LEASE_MS);
}

describe.each(Object.entries(OPENINGS))('a session of %s', (_, statements) => {
  it('reads on the replica with its settings, and has them after a switchover', async () => {
    const [stock, reader, idle] = [
      await connectDirectly(statements),
      await connect(statements),
      await connect(statements),
    ];
    expect(await rowsOf(reader, 'SHOW WARNINGS')).toEqual(await rowsOf(stock, 'SHOW WARNINGS'));
    // A warning of the last statement keeps the port from asking for the settings before the next one.
    await reader.query('DO 0');
    expect(await who(reader)).toBe('slave');
    expect(await who(reader, `/*phxsql:slave*/ ${SETTINGS}`)).toBe(await who(stock, SETTINGS));
    expect(proxy.worker.stats.split?.tied).toEqual({});
    await switchOver();
    for (const session of [reader, idle])
      for (const sql of [SETTINGS, TRACKING]) expect(await who(session, sql)).toBe(await who(stock, sql));
  });
});

describe('a session that sets session_track_*', () => {
  const OFF = "SET session_track_system_variables = '', session_track_schema = OFF, session_track_state_change = OFF";

  it('does not hide its later changes from the port', async () => {
    const session = await connect([OFF, "SET time_zone = '+03:00'", 'USE information_schema', 'USE d']);
    expect(await who(session, 'SELECT CONCAT(name, HOUR(FROM_UNIXTIME(0))) AS name FROM who')).toBe('slave3');
    await session.query('SET timestamp = 1');
    expect(await who(session)).toBe('master');
  });

  it('has changed nothing if the statement fails', async () => {
    const session = await connect([]);
    const before = await who(session, SETTINGS);
    await expect(session.query(`${OFF}, NAMES latin1 COLLATE latin1_bin, time_zone = 'no'`)).rejects.toThrow(
      'time zone',
    );
    await session.query('DO 0');
    expect(await who(session)).toBe('slave');
    expect(await who(session, `/*phxsql:slave*/ ${SETTINGS}`)).toBe(before);
  });
});

it.each([
  [`SET session_track_system_variables = '', timestamp = 1`, 'variable', 'master'],
  [`SET session_track_system_variables = ''; DO 0`, 'variable', 'master'],
  ['SET session_track_gtids = OFF', 'variable', 'master'],
  ['SET autocommit = 0', 'autocommit_off', 'master'],
  ['CREATE TEMPORARY TABLE x (a INT)', 'temporary_table', 'master'],
  ['SET ROLE NONE', 'role', 'master'],
  ['USE information_schema', 'system_schema', 'master'],
  ['SET @a = 1', 'user_variable', 'slave'],
  ["PREPARE s FROM 'DO 0'", 'sql_prepare', 'slave'],
  ["DO GET_LOCK('l', 0)", 'lock', 'slave'],
])('after %s, a session is tied by the reason %s, and reads on the %s', async (sql, kind, server) => {
  const session = await connect([sql]);
  expect(await who(session, 'SELECT name FROM d.who')).toBe(server);
  expect(proxy.worker.stats.split?.tied).toEqual({ [kind]: 1 });
  expect(proxy.worker.listSessions()[0]?.readsOnMaster !== '').toBe(server === 'master');
});

describe("the server's own lists", () => {
  const NOT_RESTORED = {
    'the port follows it in another way': /^(autocommit|session_track_.*)$/,
    'statements use it up or change it': /^(identity|insert_id|last_insert_id|rand_seed[12]|collation_database)$/,
    'its report does not show NULL or DEFAULT': /^(timestamp|innodb_ft_user_stopword_table|external_table_.*)$/,
    'it is for replaying a binlog': /^(rbr_exec_mode|require_row_format)$/,
    'it changes how a statement is prepared': /^(default_collation_for_utf8mb4|resultset_metadata)$/,
  };
  /** A stored function may have such a name in another version. */
  const KEYWORDS_OF_SOME_VERSIONS =
    `ABSENT ALLOW_MISSING_FILES AUTHENTICATION AUTO AUTO_REFRESH AUTO_REFRESH_SOURCE BERNOULLI
    BULK CHALLENGE_RESPONSE DUALITY EXTERNAL EXTERNAL_FORMAT FACTOR FILES FILE_FORMAT FILE_NAME FILE_PATTERN FILE_PREFIX
    FINISH GENERATE GTIDS GTID_ONLY GUIDED HEADER INITIAL INITIATE LIBRARY MANUAL MASKING MATERIALIZED PARALLEL PARAMETERS
    PARSE_TREE POLICY QUALIFY REGISTRATION RELATIONAL S3 SETS STRICT_LOAD TABLESAMPLE UNREGISTER URI URL VALIDATE VECTOR
    VERIFY_KEY_CONSTRAINTS`.split(/\s+/);
  const NO_SUCH_FUNCTION = 1305;
  const NOT_FOR_CLIENTS = 3566;

  const namesOf = async (sql: string): Promise<string[]> =>
    (await servers.master.query(sql)).map((row) => String(Object.values(row)[0]));
  const errorOf = (connection: Connection, sql: string): Promise<number> =>
    connection.query(sql).then(
      () => 0,
      ({ errno }) => errno,
    );
  const isUnknown = (name: string): boolean =>
    classify(Buffer.from(`SELECT ${name}(1)`), DEFAULT_TEXT_MODE).whyOnlyMaster !== '';

  it('have no variable that any account may set and that ties a session without a reason', async () => {
    const stock = await connectDirectly();
    const settable: string[] = [];
    for (const name of await namesOf('SHOW SESSION VARIABLES'))
      if ((await errorOf(stock, `SET SESSION ${name} = @@SESSION.${name}`)) === 0) settable.push(name);
    const restored = settable.filter((name) => isRestored(name, 'OFF'));
    expect(restored.length).toBeGreaterThan(80);
    const statements = restored.map((name) => `SET SESSION ${name} = @@SESSION.${name}`);
    const session = await connect(statements);
    expect(await who(session)).toBe('slave');
    const all = `SELECT ${restored.map((name) => `@@SESSION.${name}`)}`;
    await switchOver();
    expect(await rowsOf(session, all)).toEqual(await rowsOf(await connectDirectly(statements), all));
    // MySQL 8.0 also lets any account set variables that later versions have restricted or removed.
    const [version] = await namesOf('SELECT VERSION()');
    const isExplained = (name: string): boolean => Object.values(NOT_RESTORED).some((names) => names.test(name));
    if (!version?.startsWith('8.0.'))
      expect(settable.filter((name) => !restored.includes(name) && !isExplained(name))).toEqual([]);
  });

  it('have no keyword or built-in function that the port takes for a stored function, nor the reverse', async () => {
    const stock = await connectDirectly();
    const call = (name: string): Promise<number> => errorOf(stock, `PREPARE p FROM 'SELECT ${name}(1)'`);
    const keywords = await namesOf('SELECT WORD FROM information_schema.KEYWORDS');
    const topics = await namesOf("SELECT UPPER(name) FROM mysql.help_topic WHERE name REGEXP '^[a-z_0-9]+$'");
    expect(Math.min(keywords.length, topics.length)).toBeGreaterThan(300);
    const missed: string[] = [];
    for (const name of [...keywords, ...topics].filter(isUnknown)) {
      if (KEYWORDS_OF_SOME_VERSIONS.includes(name) || /^(GET_)?MASTER_/.test(name)) continue;
      if (![NO_SUCH_FUNCTION, NOT_FOR_CLIENTS].includes(await call(name))) missed.push(name);
    }
    expect(missed).toEqual([]);
    // INTERSECT came with 8.0.31.
    for (const word of KEYWORDS) if (word !== 'INTERSECT') expect(await call(word), word).not.toBe(NO_SUCH_FUNCTION);
  });
});
