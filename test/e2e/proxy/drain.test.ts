// Tests that the relayed ports close connections only between transactions, in front of a real mysqld.

import { once } from 'node:events';
import type { Socket } from 'node:net';
import { getPriority, setPriority } from 'node:os';
import { PassThrough, Readable } from 'node:stream';
import { createConnection as beginLogin } from 'mysql2';
import type { Connection, ConnectionOptions } from 'mysql2/promise';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { CHANGE_USER_MS, MysqldSessions } from '../../../mysql/mysqld-sessions.ts';
import { COMMAND, encodeQuery } from '../../../mysql/protocol/command.ts';
import { encodePacket } from '../../../mysql/protocol/packet.ts';
import { encodeStatementCommand } from '../../../mysql/protocol/statement.ts';
import { openWorkFunctionStatements } from '../../../mysqld/accounts/open-work-function.ts';
import { askOwnMysqldOften } from '../../../node/main/own-mysqld.ts';
import type { ProxyLimits } from '../../../proxy/net/limits.ts';
import type { FromProxy } from '../../../proxy/routing/view.ts';
import { DEFAULT_SPLIT_LIMITS } from '../../../proxy/split/host.ts';
import { mysqldSource } from '../../../sync/mysqld-source.ts';
import { DEFAULT_READER_SETTINGS, DEFAULT_SPLIT_SETTINGS } from '../../support/fakes/split-settings.ts';
import { createConnection } from '../../support/mysql-client.ts';
import { startTestMysqld, type TestMysqld } from '../../support/mysqld.ts';
import { eventually } from '../../support/wait.ts';
import { TestWorker, until } from '../../unit/proxy/fakes.ts';
import { RawSession } from './raw-session.ts';

const TLS = { ssl: { rejectUnauthorized: false } };
const INSERT = 'INSERT INTO t VALUES (1)';

let server: TestMysqld;
let sessions: MysqldSessions;
let proxy: TestWorker;
let reports = 0;
let questions = 0;
let failingQuestions = 0;
let ownPassword = '';

async function supervise(message: FromProxy): Promise<void> {
  const { worker } = proxy;
  if (message.kind === 'drained') reports += 1;
  if (message.kind !== 'sessionStates') return;
  // As in the supervisor, a question that has failed gets an empty list.
  const states = await sessions.statesOf(message.ids).catch(() => []);
  worker.sessionStates.answered(message.ticket, questions < failingQuestions ? [] : states);
  if (worker === proxy.worker) questions += 1;
}

beforeAll(async () => {
  server = await startTestMysqld({ name: 'drained' });
  await server.query(`SET GLOBAL rpl_semi_sync_source_enabled = OFF, GLOBAL read_only = 0, GLOBAL offline_mode = 0,
    GLOBAL local_infile = 1; CREATE USER app IDENTIFIED BY 'secret'; GRANT ALL ON d.* TO app;
    GRANT RELOAD, BACKUP_ADMIN ON *.* TO app;
    CREATE USER other IDENTIFIED WITH sha256_password BY 'secret'; GRANT ALL ON d.* TO other;
    CREATE USER phxsql_proxy IDENTIFIED BY 'own'; GRANT EXECUTE ON mysql.* TO phxsql_proxy;
    CREATE DATABASE d; CREATE TABLE d.t (id INT PRIMARY KEY);
    CREATE TABLE d.many (id INT PRIMARY KEY); INSERT INTO d.many VALUES ${Array.from({ length: 100 }, (_, id) => `(${id})`)}`);
  for (const sql of openWorkFunctionStatements('')) await server.query(sql);
  const { user = '', password = '', socketPath = '' } = server.connectionOptions();
  sessions = new MysqldSessions(askOwnMysqldOften(mysqldSource({ user, password }), socketPath));
  expect(await sessions.list()).toEqual([]);
});
afterAll(() => server?.[Symbol.asyncDispose]());
beforeEach(async () => {
  await server.query('DELETE FROM d.t');
  await startProxy();
  [reports, questions, failingQuestions, ownPassword] = [0, 0, 0, 'own'];
});
afterEach(() => proxy.worker.close());

async function startProxy(limits: Partial<ProxyLimits> = {}): Promise<void> {
  const ownLogin = {
    limits: { ...DEFAULT_SPLIT_LIMITS, backendConnectMs: 60_000 },
    settings: { ...DEFAULT_SPLIT_SETTINGS, ownPasswords: () => [ownPassword] },
  };
  const readers = { ...DEFAULT_READER_SETTINGS, ...ownLogin, masterStandsIn: true };
  proxy = await TestWorker.start(limits, { ownLogin, readers, send: (message) => void supervise(message) });
  proxy.master(1, server.port, 1);
}

async function dial(options: ConnectionOptions, port = proxy.worker.ports.rw): Promise<Connection> {
  const login = { host: '127.0.0.1', port, database: 'd', user: 'app', password: 'secret', multipleStatements: true };
  const connection = await createConnection({ ...login, ...options });
  onTestFinished(() => connection.destroy());
  return connection.on('error', () => {});
}

const drain = (overdue = false): void => proxy.set({ drain: { id: 1, from: 1, to: 2, overdue } });
const undo = (): void => {
  const { drain: _, ...view } = proxy.worker.stats.view;
  proxy.worker.setView(view);
};
const drained = (): Promise<void> => until(() => reports > 0, 'the report');
const rows = async (): Promise<number> => (await server.query('SELECT id FROM d.t')).length;
const running = (): Promise<unknown> =>
  eventually('a running statement', async () => (await sessions.list()).some((each) => each.statementMs > 5));

async function expectClosed(connection: Connection): Promise<void> {
  await expect(connection.query('INSERT INTO t VALUES (99)')).rejects.toThrow();
  await drained();
  expect(await server.query('SELECT id FROM d.t WHERE id = 99')).toEqual([]);
}

/** Inserts rows until twenty in a row have needed no question to the supervisor. Returns how many that took. */
async function insertUntilQuick(connection: Connection): Promise<number> {
  let inserts = 0;
  await eventually('statements without a question', async () => {
    const before = questions;
    for (const end = inserts + 20; inserts < end; inserts += 1)
      await connection.query(`INSERT INTO t VALUES (${1000 + inserts})`);
    return questions === before;
  });
  return inserts;
}

describe.each([
  ['plain', {}],
  ['TLS', TLS],
  ['compressed', { compress: true }],
])('a %s session in a drain', (_, options) => {
  it.each([
    ['BEGIN', [INSERT, 'COMMIT']],
    ['BEGIN', ['COMMIT AND CHAIN', 'BEGIN', INSERT, 'COMMIT']],
    ['SET autocommit = 0; SELECT * FROM t', [INSERT, 'COMMIT']],
    ['LOCK TABLES t WRITE', [INSERT, 'UNLOCK TABLES']],
    ['/* app */ lock tables t write', [INSERT, 'UNLOCK TABLES']],
    ['DO 1; LOCK TABLES t WRITE', [INSERT, 'UNLOCK TABLES']],
    ["XA START 'x'", [INSERT, "XA END 'x'", "XA COMMIT 'x' ONE PHASE"]],
    ["XA START 'x'", [INSERT, "XA END 'x'", "XA PREPARE 'x'", "XA COMMIT 'x'"]],
    [`XA START 'x'; ${INSERT}; XA END 'x'; XA PREPARE 'x'`, ['SELECT * FROM t', "XA COMMIT 'x'"]],
    [`${INSERT}; XA START 'x'; XA END 'x'; XA PREPARE 'x'`, ["XA COMMIT 'x'"]],
    ["SELECT GET_LOCK('a', 0), GET_LOCK('b', 0)", ["DO RELEASE_LOCK('a')", INSERT, "DO RELEASE_LOCK('b')"]],
    [`${INSERT}; FLUSH TABLES WITH READ LOCK`, ['SELECT * FROM t', 'UNLOCK TABLES']],
    ['LOCK INSTANCE FOR BACKUP', [INSERT, 'UNLOCK INSTANCE']],
  ])('goes on from %s with %j, and is closed then', async (first, rest) => {
    const connection = await dial(options);
    onTestFinished(async () => void (await server.query("XA ROLLBACK 'x'").catch(() => {})));
    await connection.query(first);
    drain();
    for (const sql of rest) {
      expect(reports).toBe(0);
      await connection.query(sql);
    }
    await expectClosed(connection);
    expect(await rows()).toBe(1);
  });

  it.each([
    ['BEGIN', 'COMMIT'],
    ["DO GET_LOCK('long', 0)", "DO RELEASE_LOCK('long')"],
  ])('does not wait for the supervisor before each statement after %s', async (first, last) => {
    const connection = await dial(options);
    await connection.query(first);
    drain();
    const inserts = await insertUntilQuick(connection);
    await connection.query(last);
    await expectClosed(connection);
    expect(await rows()).toBe(inserts);
  });

  it('is closed although its COMMIT looks like an earlier statement', async () => {
    const connection = await dial(options);
    await connection.query('BEGIN');
    drain();
    const inserts = await insertUntilQuick(connection);
    for (const sql of ['DO 1+1', 'COMMIT']) await connection.query(sql);
    await drained();
    await expectClosed(connection);
    expect(await rows()).toBe(inserts);
  });

  it('begins no further transaction after such a COMMIT', async () => {
    const connection = await dial(options);
    await connection.query('BEGIN');
    drain();
    await insertUntilQuick(connection);
    for (const sql of ['DO 1+1', 'COMMIT']) await connection.query(sql);
    await expect(connection.query('BEGIN')).rejects.toThrow();
    await drained();
  });

  it('gets the whole answer within a transaction, and then sends no COMMIT, if the drain becomes overdue', async () => {
    const [holder, connection] = [await dial({}, server.port), await dial(options)];
    await holder.query("DO GET_LOCK('go', 10)");
    await connection.query('BEGIN');
    drain();
    await insertUntilQuick(connection);
    const { toClients } = proxy.worker.stats.rw.bytes;
    const answer = connection.query("SELECT HEX(RANDOM_BYTES(1000)) FROM many UNION ALL SELECT GET_LOCK('go', 60)");
    await until(() => proxy.worker.stats.rw.bytes.toClients > toClients, 'the first rows');
    await running();
    drain(true);
    await running();
    expect(reports).toBe(0);
    await holder.end();
    await answer;
    connection.commit().catch(() => {});
    await drained();
    expect(await rows()).toBe(0);
  });

  it('keeps a transaction that a failed statement has begun', async () => {
    const connection = await dial(options);
    await connection.query('SET autocommit = 0');
    await expect(connection.query(`${INSERT}, (1)`)).rejects.toMatchObject({ errno: 1062 });
    drain();
    await connection.execute(INSERT);
    connection.unprepare(INSERT);
    await connection.commit();
    await expectClosed(connection);
  });

  it.each([
    'SET autocommit = 0',
    'SELECT * FROM missing',
    `${INSERT}, (1)`,
    'TRUNCATE t',
    'SHOW TABLES',
    'BEGIN; ROLLBACK',
    'SET TRANSACTION READ ONLY',
    `XA START 'x'; ${INSERT}; XA END 'x'; XA PREPARE 'x'; XA COMMIT 'x'; DO 0`,
  ])('is closed at once after %s', async (sql) => {
    const connection = await dial(options);
    await connection.query(sql).catch(() => {});
    drain();
    await expectClosed(connection);
  });

  it('is closed after a command that gets no answer', async () => {
    const connection = await dial(options);
    await connection.execute(INSERT);
    const { fromClients } = proxy.worker.stats.rw.bytes;
    connection.unprepare(INSERT);
    await until(() => proxy.worker.stats.rw.bytes.fromClients > fromClients, 'the command');
    drain();
    await drained();
    expect(proxy.worker.stats.rw.sessions).toEqual({});
  });

  it('gets the whole answer of a running statement, even if the drain is overdue', async () => {
    const [holder, connection] = [await dial({}, server.port), await dial(options)];
    await holder.query("DO GET_LOCK('go', 10)");
    const answer = connection.query(
      "SELECT GET_LOCK('go', 60) AND RELEASE_LOCK('go') AS got, REPEAT('x', 100000) AS text",
    );
    await running();
    drain(true);
    await running();
    expect(reports).toBe(0);
    await holder.end();
    expect((await answer)[0]).toMatchObject([{ got: 1, text: expect.stringMatching(/^x{100000}$/) }]);
    await expectClosed(connection);
  });

  it('sends no COMMIT once the drain is overdue, and goes on if the switchover is undone', async () => {
    const connection = await dial(options);
    await connection.query(`BEGIN; ${INSERT}`);
    drain(true);
    const [commit, next] = [connection.commit(), dial(options)];
    await drained();
    await until(() => proxy.worker.stats.rw.waiting === 1, 'a waiting client');
    expect(await sessions.list()).toContainEqual(expect.objectContaining({ id: connection.threadId, state: 'open' }));
    undo();
    await commit;
    expect((await (await next).query('SELECT id FROM t'))[0]).toEqual([{ id: 1 }]);
  });
});

it('lets a transaction with TLS finish although the proxy cannot log in itself', async () => {
  ownPassword = 'outdated';
  const connection = await dial(TLS);
  await connection.query('BEGIN');
  drain();
  await connection.query(INSERT);
  await connection.commit();
  await expectClosed(connection);
  expect(await rows()).toBe(1);
});

describe('the login slots of an address', () => {
  const NEVER_MS = 3_600_000;
  const tls = (maxVersion: string): ConnectionOptions => ({ ssl: { ...TLS.ssl, maxVersion } });
  const kinds = [tls('TLSv1.2'), tls('TLSv1.3'), { compress: true }, { ...TLS, compress: true }];

  // No slot comes free because time has passed.
  beforeEach(async () => {
    await proxy.worker.close();
    const times = { unseenLoginMs: NEVER_MS, handshakeMs: NEVER_MS, writeWaitMs: NEVER_MS, readWaitMs: NEVER_MS };
    await startProxy({ addressLoginsMax: 4, ...times });
    proxy.replicas({ node: 3, port: server.port });
    await server.query('SET GLOBAL connect_timeout = 3600');
  });

  it.each(kinds)('are given back by an idle pool with %j', async (options) => {
    const { rw, ro } = proxy.worker.ports;
    await Promise.all(Array.from({ length: 20 }, (_, i) => dial({ ...options, connectTimeout: 0 }, i % 2 ? ro : rw)));
    expect([proxy.worker.stats.rw.sessions, proxy.worker.stats.ro.sessions]).toEqual([{ 1: 10 }, { 3: 10 }]);
  });

  it.each(kinds)('are kept by clients with %j that never send their password', async (options) => {
    const stalled: ReturnType<typeof beginLogin>[] = [];
    for (let i = 0; i < 4; i += 1) {
      await new Promise<void>((asked) => {
        const never = (): Promise<Buffer> => new Promise(() => asked());
        const authPlugins = { sha256_password: () => never };
        const login = { host: '127.0.0.1', port: proxy.worker.ports.rw, user: 'other', authPlugins, connectTimeout: 0 };
        stalled.push(beginLogin({ allowPublicKeyRetrieval: true, ...options, ...login }).on('error', () => {}));
      });
    }
    const next = dial({ ...options, connectTimeout: 0 });
    await until(() => proxy.worker.stats.rw.waiting === 1, 'the next client to wait');
    if ('ssl' in options) await until(() => questions > 0, 'a question');
    // This answer comes after those to the proxy's questions.
    expect(await sessions.list()).not.toContainEqual(expect.objectContaining({ account: 'other' }));
    expect(proxy.worker.stats.rw).toMatchObject({ waiting: 1, sessions: { 1: 4 } });
    for (const client of stalled) client.destroy();
    await next;
  });
});

it.each([{}, TLS])('lets a client finish sending a file, with %j', async (options) => {
  const connection = await dial(options);
  const file = new PassThrough();
  const loaded = connection.query({ sql: "LOAD DATA LOCAL INFILE 'f' INTO TABLE t", infileStreamFactory: () => file });
  await once(file, 'resume');
  drain();
  file.end('1\n2\n');
  await loaded;
  await expectClosed(connection);
  expect(await rows()).toBe(2);
});

it('expects no more from a client once mysqld has answered its login, LOAD DATA or COM_CHANGE_USER', async () => {
  const connection = await dial(TLS, server.port);
  const [thread] = await server.query(
    `SELECT THREAD_OS_ID AS id FROM performance_schema.threads WHERE PROCESSLIST_ID = ${connection.threadId}`,
  );
  // With a low priority, the thread often loses the processor between its answer and the end of the statement.
  setPriority(Number(thread?.['id']), Math.min(getPriority() + 10, 19));
  await server.query('SET GLOBAL thread_cache_size = 0'); // No later session may inherit that thread.
  const expectNoInput = async ({ threadId }: Connection): Promise<void> =>
    expect((await sessions.statesOf([threadId]))[0]).toBeOneOf(['running', 'idle']);
  const infileStreamFactory = () => Readable.from([Buffer.from('1\n')]);
  for (let i = 0; i < 100; i += 1) {
    await connection.query({ sql: "LOAD DATA LOCAL INFILE 'f' INTO TABLE t", infileStreamFactory });
    await expectNoInput(connection);
    const began = performance.now();
    await connection.changeUser({ user: 'app', password: 'secret' });
    const states = await sessions.statesOf([connection.threadId]);
    if (performance.now() - began < CHANGE_USER_MS / 2) expect(states).not.toContain('unknown');
    const fresh = await dial(TLS, server.port);
    await expectNoInput(fresh);
    await fresh.end();
  }
});

it('answers the pipelined commands that have reached mysqld, and runs no later one', async () => {
  const [holder, connection] = [await dial({}, server.port), await dial({ flags: ['-CLIENT_QUERY_ATTRIBUTES'] })];
  const { stream } = (connection as unknown as { connection: { stream: Socket } }).connection;
  const send = (...all: string[]): boolean =>
    stream.write(Buffer.concat(all.map((sql) => encodePacket(encodeQuery(sql), 0))));
  let received = '';
  stream.removeAllListeners('data').on('data', (chunk: Buffer) => {
    received += chunk;
  });
  await holder.query("DO GET_LOCK('go', 10)");
  send("DO GET_LOCK('go', 60), RELEASE_LOCK('go')", INSERT, "SELECT 'the last answer'");
  await running();
  drain();
  send('INSERT INTO t VALUES (2)');
  await until(() => questions > 0, 'a question');
  await Promise.all([once(stream, 'close'), holder.end()]);
  expect(received).toContain('the last answer');
  expect(await rows()).toBe(1);
});

it('does not wait for a client that has not logged in', async () => {
  await proxy.rw().read(1);
  drain();
  await drained();
  expect(proxy.worker.stats.rw.sessions).toEqual({ 1: 1 });
});

it.each(['TLSv1.2', 'TLSv1.3'])('shows a client with %s a lost connection, and no TLS error', async (maxVersion) => {
  const connection = await dial({ ssl: { ...TLS.ssl, maxVersion } });
  const failed = once(connection, 'error');
  drain();
  // With OpenSSL 1.1, mysqld sends an error packet instead of an alert.
  expect(String(await failed)).toMatch(/Connection lost|error reading communication packets/);
});

it('asks mysqld once about all idle sessions, and not during a plain transaction', async () => {
  const writer = await dial({});
  await writer.query('BEGIN');
  for (let i = 0; i < 40; i += 1) await dial({});
  await eventually('all sessions sleep', async () => (await sessions.list()).every(({ state }) => state !== 'running'));
  drain();
  await until(() => proxy.worker.stats.rw.sessions[1] === 1, 'the idle sessions to be closed');
  await writer.query(INSERT);
  expect(questions).toBe(1);
  await writer.commit();
  await expectClosed(writer);
});

it('asks again about the holder of a lock if the master has not answered', async () => {
  const holder = await dial({});
  await holder.query("DO GET_LOCK('job', 0)");
  failingQuestions = 1;
  drain();
  await holder.query("DO RELEASE_LOCK('job')");
  await expectClosed(holder);
});

describe('a plain session with a prepared statement in progress', () => {
  const command = (type: number, ...rest: number[]): Buffer =>
    Buffer.concat([encodeStatementCommand(type, 1), Buffer.from(rest)]);
  const prepare = async (sql: string): Promise<RawSession> => {
    const client = await RawSession.open(proxy.worker.ports.rw, { user: 'app', password: 'secret', database: 'd' });
    await client.ask(Buffer.concat([Buffer.from([COMMAND.STMT_PREPARE]), Buffer.from(sql)]), 3);
    return client;
  };

  it('may fetch from its cursor', async () => {
    await server.query('INSERT INTO d.t VALUES (1)');
    using client = await prepare("SELECT CONCAT('row ', id) FROM t");
    await client.ask(command(COMMAND.STMT_EXECUTE, 1, 1, 0, 0, 0), 3);
    drain();
    expect(String((await client.ask(command(COMMAND.STMT_FETCH, 9, 0, 0, 0), 2))[0])).toContain('row 1');
    await drained();
  });

  it('may use its long data', async () => {
    using client = await prepare('INSERT INTO t VALUES (LENGTH(?))');
    client.send(command(COMMAND.STMT_SEND_LONG_DATA, 0, 0, ...Buffer.from('long')));
    await client.ask(Buffer.from([COMMAND.PING]), 1);
    drain();
    await client.ask(command(COMMAND.STMT_EXECUTE, 0, 1, 0, 0, 0, 0, 1, 0xfe, 0), 1);
    await drained();
    expect(await server.query('SELECT id FROM d.t')).toEqual([{ id: 4 }]);
  });
});

it('lets a client with TLS finish a COM_CHANGE_USER, and closes it then', async () => {
  const asked = Promise.withResolvers<void>();
  const password = Promise.withResolvers<Buffer>();
  const answer = (): Promise<Buffer> => {
    asked.resolve();
    return password.promise;
  };
  const connection = await dial({ ...TLS, authPlugins: { sha256_password: () => answer } });
  const changed = connection.changeUser({ user: 'other', password: 'secret' });
  await asked.promise;
  drain();
  password.resolve(Buffer.from('secret\0'));
  await changed;
  await drained();
  await expectClosed(connection);
});

describe('with instruments of performance_schema disabled', () => {
  const enable = (to: string, name: string): Promise<unknown> =>
    server.query(`UPDATE performance_schema.setup_instruments SET ENABLED = '${to}' WHERE NAME = '${name}'`);
  const disable = async (name: string): Promise<void> => {
    onTestFinished(async () => void (await enable('YES', name)));
    await enable('NO', name);
  };

  it('sees a transaction by its locks', async () => {
    await disable('transaction');
    const connection = await dial(TLS);
    await connection.query(`BEGIN; ${INSERT}`);
    drain();
    await connection.commit();
    await expectClosed(connection);
  });

  it.each([{}, TLS])('does not close the unseen holder of a lock that has a waiter, with %j', async (options) => {
    await disable('wait/lock/metadata/sql/mdl');
    const [holder, waiter] = [await dial(options), await dial({}, server.port)];
    await holder.query("DO GET_LOCK('unseen', 10)");
    waiter.query("DO GET_LOCK('unseen', 60)").catch(() => {});
    await running();
    drain(true);
    await drained();
    undo();
    expect((await holder.query("SELECT RELEASE_LOCK('unseen') AS held"))[0]).toEqual([{ held: 1 }]);
  });

  it('keeps a session until the limit if it can see neither', async () => {
    await disable('transaction');
    await disable('wait/lock/metadata/sql/mdl');
    const connection = await dial(TLS);
    await connection.query(`BEGIN; ${INSERT}`);
    drain();
    await connection.commit();
    expect(reports).toBe(0);
    drain(true);
    await drained();
  });
});

it('closes a reader on a stopping replica after its transaction', async () => {
  proxy.replicas({ node: 3, port: server.port });
  const connection = await dial(TLS, proxy.worker.ports.ro);
  await connection.query('BEGIN');
  proxy.set({ stopping: [3] });
  await connection.query('SELECT * FROM t');
  await connection.commit();
  await expect(connection.ping()).rejects.toThrow();
});

describe('a reader that the master serves', () => {
  beforeEach(async () => {
    await proxy.worker.close();
    await startProxy({ readWaitMs: 0, replicaSettleMs: 0 });
  });

  it('leaves after its transaction once a replica is healthy again', async () => {
    const connection = await dial(TLS, proxy.worker.ports.ro);
    await connection.query('BEGIN');
    proxy.replicas({ node: 3, port: server.port });
    await connection.query('SELECT * FROM t');
    const farewell = once(connection, 'error');
    await connection.commit();
    expect((await farewell)[0].message).toContain('a replica is healthy again');
  });

  it('keeps a drain waiting for its lock', async () => {
    const connection = await dial(TLS, proxy.worker.ports.ro);
    await connection.query("SELECT GET_LOCK('reader', 0)");
    drain();
    await connection.query('SELECT 1');
    expect(reports).toBe(0);
    await connection.query("SELECT RELEASE_LOCK('reader')");
    await drained();
    await expect(connection.ping()).rejects.toThrow();
  });

  it('has its statement held by an overdue drain, and goes on if that is undone', async () => {
    const connection = await dial(TLS, proxy.worker.ports.ro);
    await connection.query('BEGIN');
    drain(true);
    await drained();
    const { fromClients } = proxy.worker.stats.ro.bytes;
    let undone = false;
    const held = connection.query('SELECT 1').then(() => undone);
    await until(() => proxy.worker.stats.ro.bytes.fromClients > fromClients, 'the statement');
    expect(await rows()).toBe(0);
    undone = true;
    undo();
    expect(await held).toBe(true);
  });
});

it('takes no new client when its node stops, and lets a transaction finish', async () => {
  const connection = await dial(TLS);
  await connection.query(`BEGIN; ${INSERT}`);
  const closed = proxy.worker.closeBetweenTransactions(600_000).then(() => proxy.worker.close());
  await expect(dial({})).rejects.toMatchObject({ code: 'ECONNREFUSED' });
  await connection.commit();
  await closed;
  expect(await rows()).toBe(1);
});
