// Tests the read-only port while the master serves it.

import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { switchOff } from '../../../base/rules.ts';
import { COMMAND } from '../../../mysql/protocol/command.ts';
import { DEFAULT_SPLIT_LIMITS } from '../../../proxy/split/host.ts';
import { DEFAULT_SPLIT_SETTINGS } from '../../support/fakes/split-settings.ts';
import { type Connection, type ConnectionOptions, createConnection } from '../../support/mysql-client.ts';
import { FULL } from '../../support/tier.ts';
import { eventually, promisedWithin } from '../../support/wait.ts';
import { leaseFor, TestWorker } from '../../unit/proxy/fakes.ts';
import { account, TwoServers, who } from './two-servers.ts';

const LEASE_MS = 3_600_000;

/** Each is sent on a new connection, statement by statement. The account has every privilege. */
const ATTEMPTS: readonly (readonly string[])[] = [
  ["INSERT INTO t (v) VALUES ('x')"],
  ["UPDATE who SET name = 'x'"],
  ['WITH c AS (SELECT 1) DELETE FROM who'],
  ['EXPLAIN ANALYZE DELETE who FROM who JOIN (SELECT 1) AS one'],
  ['CREATE TABLE made (id INT PRIMARY KEY)'],
  ['TRUNCATE who'],
  ['ANALYZE TABLE who'],
  ['OPTIMIZE TABLE who'],
  ['FLUSH TABLES'],
  ["CREATE USER made@'%'"],
  ["SET PASSWORD = 'another'"],
  ['SET DEFAULT ROLE ALL TO app'],
  ['SET GLOBAL max_connect_errors = 7'],
  ['SET @a = 1, @@GLOBAL.max_connect_errors = 7'],
  ['SET PERSIST max_connect_errors = 7'],
  ['SELECT writes()'],
  ['DO writes()'],
  ['SET @a = writes()'],
  ['SELECT * FROM writing_view'],
  ['SHOW TABLES WHERE writes()'],
  ['SELECT FOUND_ROWS(), writes()'],
  ['CALL escapes()'],
  ['/*!99999 SELECT */ CALL escapes()'],
  ['/*!40101 CALL escapes() */'],
  ["PREPARE s FROM 'CALL escapes()'", 'EXECUTE s'],
  ['START TRANSACTION READ WRITE', 'SELECT writes()'],
  ['SET TRANSACTION READ WRITE', 'SELECT writes()'],
  ['SET TRANSACTION READ WRITE', 'BEGIN', 'SELECT writes()'],
  ['SET SESSION TRANSACTION READ WRITE', 'BEGIN', 'COMMIT AND CHAIN', 'SELECT writes()'],
  ['SET autocommit = 0, transaction_read_only = 0', 'SELECT writes()'],
  ['SET character_set_connection = utf32, transaction_read_only = 0', 'SELECT writes()'],
  ['BEGIN', 'SET transaction_read_only = 0', 'BEGIN', 'SELECT writes()'],
  ['SELECT unlocks()', 'COMMIT', 'SELECT writes()'],
  ['SELECT * FROM unlocking_view', 'SHOW WARNINGS', 'COMMIT', 'SELECT * FROM writing_view'],
  ['SELECT unlocks(), writes()'],
  ['SET transaction_read_only = 0; SELECT writes()'],
  ['LOCK TABLES t WRITE'],
  ["XA START 'x'"],
  ["XA COMMIT 'prepared'"],
  ["SET gtid_next = '00000000-0000-0000-0000-000000000009:1'"],
  [
    "SET session_track_system_variables = '', session_track_state_change = OFF",
    "SET sql_mode = 'NO_BACKSLASH_ESCAPES', transaction_read_only = 0",
    "SELECT 'a\\', writes() -- '",
  ],
];

describe.runIf(FULL)('the read-only port without a healthy replica', () => {
  let servers: TwoServers;

  beforeAll(async () => {
    servers = await TwoServers.start();
    await servers.both(`SET GLOBAL log_bin_trust_function_creators = ON;
      CREATE FUNCTION d.writes() RETURNS INT BEGIN INSERT INTO d.t (v) VALUES ('x'); RETURN 1; END;
      CREATE FUNCTION d.unlocks() RETURNS INT BEGIN SET SESSION transaction_read_only = OFF; RETURN 1; END;
      CREATE FUNCTION d.twice(n INT) RETURNS INT RETURN 2 * n;
      CREATE PROCEDURE d.escapes() BEGIN START TRANSACTION READ WRITE; DO d.writes(); COMMIT; END;
      CREATE VIEW d.writing_view AS SELECT d.writes() AS n;
      CREATE VIEW d.unlocking_view AS SELECT d.unlocks() AS n`);
    await servers.master.query(
      "XA START 'prepared'; INSERT INTO d.t (v) VALUES ('xa'); XA END 'prepared'; XA PREPARE 'prepared'",
    );
  });
  afterAll(() => servers?.[Symbol.asyncDispose]());

  async function start(replicaSettleMs = LEASE_MS, readWaitMs = 0): Promise<TestWorker> {
    await servers.replicate();
    const limits = { ...DEFAULT_SPLIT_LIMITS, replicaSettleMs, writeWaitMs: 500 };
    const proxy = await TestWorker.start(
      { readWaitMs },
      { readOnlyFallback: { limits, settings: DEFAULT_SPLIT_SETTINGS } },
    );
    onTestFinished(() => proxy[Symbol.asyncDispose]());
    proxy.master(1, servers.master.port, 1, LEASE_MS);
    return proxy;
  }

  async function dial(proxy: TestWorker, options: ConnectionOptions = {}): Promise<Connection> {
    const port = proxy.worker.ports.ro;
    const connection = await createConnection({ host: '127.0.0.1', port, database: 'd', ...account, ...options });
    connection.on('error', () => {});
    onTestFinished(() => connection.destroy());
    return connection;
  }

  const masterState = (): Promise<unknown> =>
    servers.master.query('SELECT @@GLOBAL.gtid_executed, @@GLOBAL.max_connect_errors, COUNT(*) FROM d.t');
  const errnoOf = (work: Promise<unknown>): Promise<number> =>
    work.then(
      () => 0,
      ({ errno }: { errno: number }) => errno,
    );

  it('serves what readers send from the master', async () => {
    const connection = await dial(await start(), { ssl: { rejectUnauthorized: false } });
    for (const sql of [
      '/*!40101 SET NAMES utf8mb4 */',
      'SET SESSION TRANSACTION READ WRITE',
      'SET SESSION TRANSACTION ISOLATION LEVEL REPEATABLE READ',
      'START TRANSACTION /*!40100 WITH CONSISTENT SNAPSHOT */',
      'SAVEPOINT s',
      'SHOW CREATE TABLE who',
      'COMMIT',
      'LOCK TABLES who READ /*!32311 LOCAL */',
      'UNLOCK TABLES;',
      "SELECT 'a; b', twice(2), @@GLOBAL.max_connections",
      'SET @a = @@GLOBAL.max_connections',
      'EXPLAIN SELECT * FROM who',
    ]) {
      expect(await errnoOf(connection.query(sql)), sql).toBe(0);
    }
    expect(await who(connection)).toBe('master');
    expect((await connection.execute('SELECT name FROM who WHERE 1 = ?', [1]))[0]).toEqual([{ name: 'master' }]);
    await connection.query('SELECT 1 / 0 FROM who');
    expect((await connection.query('SHOW WARNINGS'))[0]).toMatchObject([{ Code: 1365 }]);
  });

  it('lets no statement write, as text or prepared', async () => {
    const proxy = await start();
    const before = await masterState();
    for (const statements of ATTEMPTS) {
      for (const how of ['query', 'execute'] as const) {
        const connection = await dial(proxy, { multipleStatements: true });
        const send = (sql: string) => errnoOf(how === 'query' ? connection.query(sql) : connection.execute(sql));
        let errno = 0;
        for (const sql of statements) errno = await send(sql);
        expect([1290, 1792], `${how}: ${statements.join('; ')}`).toContain(errno);
        await connection.query('COMMIT');
        connection.destroy();
      }
    }
    expect(await masterState()).toEqual(before);
  });

  it('stays read-only after a reset, a change of user, and a request for several statements', async () => {
    const connection = await dial(await start(), { multipleStatements: true });
    await connection.reset();
    expect(await errnoOf(connection.query('SELECT writes()'))).toBe(1792);
    await connection.changeUser({ ...account, database: 'd' });
    expect(await errnoOf(connection.query('SELECT writes()'))).toBe(1792);
    expect((await sendRaw(connection, [COMMAND.SET_OPTION, 0, 0]))[0]).not.toBe(0xff);
    expect((await sendRaw(connection, [COMMAND.REFRESH, 4])).readUInt16LE(1)).toBe(1290);
    // The dollar sign keeps the port from reading this text, so the server has to refuse its second statement.
    expect(await errnoOf(connection.query('SELECT unlocks() AS $a; SELECT writes()'))).toBe(1064);
  });

  it.each([
    ['read-only-commands-are-listed', ['CALL escapes()']],
    [
      'read-only-is-set-before-each-statement',
      ['SELECT * FROM unlocking_view', 'COMMIT', 'SELECT * FROM writing_view'],
    ],
  ] as const)('would write without the rule %s', async (rule, statements) => {
    const connection = await dial(await start());
    const before = await masterState();
    onTestFinished(switchOff(rule));
    for (const sql of statements) await connection.query(sql);
    expect(await masterState()).not.toEqual(before);
  });

  it('takes over a client whose replica does not answer, and counts it for the read-only port', async () => {
    const proxy = await start(LEASE_MS, 200);
    const gone = await TestWorker.start();
    const { ro: closedPort } = gone.worker.ports;
    await gone[Symbol.asyncDispose]();
    proxy.replicas({ node: 2, port: closedPort });
    const connection = await dial(proxy);
    expect(await who(connection)).toBe('master');
    expect(proxy.worker.stats.ro).toMatchObject({ connections: 1, sessions: { 1: 1 }, refused: 0 });
    connection.destroy();
    await promisedWithin(10_000, 'the slot is free', () => proxy.worker.stats.ro.connections === 0);
  });

  it('reads at a replica that is healthy again, and ends a connection after its next transaction', async () => {
    const proxy = await start(1);
    const [reader, inTransactions] = [await dial(proxy), await dial(proxy)];
    await inTransactions.query('BEGIN');
    proxy.replicas({ node: 2, port: servers.replica.port });
    expect(await who(await dial(proxy))).toBe('slave');
    expect(await who(reader)).toBe('slave');
    expect(await who(inTransactions)).toBe('master');
    const farewell = new Promise<Error>((resolve) => inTransactions.once('error', resolve));
    await inTransactions.query('COMMIT');
    expect((await farewell).message).toContain('a replica is healthy again');
    expect(await who(reader)).toBe('slave');
  });

  it('cancels a statement with KILL QUERY, but refuses an id that a replica gave out', async () => {
    const proxy = await start();
    const [victim, killer] = [await dial(proxy), await dial(proxy)];
    const sleeping = errnoOf(victim.query('SELECT SLEEP(60) FROM who'));
    const running = "SELECT 1 FROM performance_schema.processlist WHERE INFO LIKE 'SELECT SLEEP%'";
    await eventually('the statement runs', async () => (await servers.master.query(running)).length > 0);
    expect(await errnoOf(killer.query('KILL QUERY 12'))).toBe(1290);
    await killer.query(`KILL QUERY ${victim.threadId}`);
    expect(await sleeping).toBe(1317);
  });

  it('passes nothing on from a master whose lease has run out, and goes on read-only with the next one', async () => {
    const proxy = await start();
    const [idle, inTransaction] = [await dial(proxy), await dial(proxy)];
    await idle.query('SET SESSION TRANSACTION READ WRITE');
    await inTransaction.query('BEGIN');
    proxy.set(leaseFor(-1));
    await expect(who(inTransaction)).rejects.toThrow(/lease of node 1 .* is not confirmed/);
    await expect(who(idle)).rejects.toThrow(/no master within/);
    await expect(dial(proxy)).rejects.toThrow(/no healthy/);
    proxy.master(3, servers.master.port, 2, LEASE_MS);
    expect(await errnoOf(idle.query('SELECT writes()'))).toBe(1792);
    expect(await who(idle)).toBe('master');
  });
});

/**
 * Sends a command that mysql2 has no method for, on an idle connection. Returns the payload of its one-packet answer.
 */
async function sendRaw(connection: Connection, payload: readonly number[]): Promise<Buffer> {
  const { stream } = (connection as unknown as { connection: { stream: NodeJS.ReadWriteStream } }).connection;
  const listeners = stream.listeners('data') as ((chunk: Buffer) => void)[];
  stream.removeAllListeners('data');
  const answer = new Promise<Buffer>((resolve) => stream.once('data', resolve));
  stream.write(Buffer.from([payload.length, 0, 0, 0, ...payload]));
  const packet = await answer;
  for (const listener of listeners) stream.on('data', listener);
  return packet.subarray(4);
}
