// Tests what sessions of the statement-aware port see of a switchover and of a node that stops, with two real mysqlds.

import type { Connection, RowDataPacket } from 'mysql2/promise';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { switchOff } from '../../../base/rules.ts';
import { MysqldSessions } from '../../../mysql/mysqld-sessions.ts';
import { COMMAND } from '../../../mysql/protocol/command.ts';
import { encodeQueryFor, encodeStatementCommand } from '../../../mysql/protocol/statement.ts';
import { STORED_LOCKS_FUNCTION } from '../../../mysql/stored-locks.ts';
import { lockFunctionStatements } from '../../../mysqld/accounts/lock-function.ts';
import type { FromProxy } from '../../../proxy/routing/view.ts';
import { DEFAULT_SPLIT_LIMITS } from '../../../proxy/split/host.ts';
import type { SplitSettings } from '../../../proxy/split/split-port.ts';
import { DEFAULT_SPLIT_SETTINGS } from '../../support/fakes/split-settings.ts';
import { createConnection } from '../../support/mysql-client.ts';
import type { TestMysqld } from '../../support/mysqld.ts';
import { leaseFor, TestWorker, until } from '../../unit/proxy/fakes.ts';
import { RawSession } from './raw-session.ts';
import { account, dial, TwoServers, who } from './two-servers.ts';

/** Moving a session must need no privilege. */
const PLAIN = { user: 'plain', password: 'p', database: 'd' };
const USERS = "'plain', 'unauthenticated user'";
const LEASE_MS = 3_600_000;
const TLS = { ssl: { rejectUnauthorized: false } };
const COUNT_THREE = 'SELECT SQL_CALC_FOUND_ROWS 1 UNION SELECT 2 UNION SELECT 3 LIMIT 1';
const ON_MASTER = '/*phxsql:master*/ SELECT name FROM who';

let servers: TwoServers;
let proxy: TestWorker;
let reports = 0;
/** Without it, the master does not say what its sessions hold. */
let mysqld: MysqldSessions | null;

async function start(settings: Partial<SplitSettings> = {}): Promise<void> {
  const split = { limits: DEFAULT_SPLIT_LIMITS, settings: { ...DEFAULT_SPLIT_SETTINGS, ...settings } };
  const send = async (message: FromProxy): Promise<void> => {
    if (message.kind === 'drained') reports += 1;
    if (message.kind !== 'sessionStates') return;
    proxy.worker.sessionStates.answered(message.ticket, (await mysqld?.statesOf(message.ids)) ?? []);
  };
  proxy = await TestWorker.start({}, { split, send });
  proxy.master(1, servers.master.port, 1, LEASE_MS);
  proxy.replicas({ node: 2, port: servers.replica.port });
}

async function connect(...statements: string[]): Promise<Connection> {
  const connection = await dial(proxy, PLAIN);
  connection.on('error', () => {});
  for (const sql of statements) await connection.query(sql);
  return connection;
}

const rowsOf = async (connection: Connection, sql: string): Promise<RowDataPacket[]> =>
  (await connection.query<RowDataPacket[]>(sql))[0];

const sessionsOn = (server: TestMysqld, where = 'TRUE'): Promise<readonly { id: number }[]> =>
  server.query<{ id: number }>(`SELECT id FROM information_schema.processlist WHERE user IN (${USERS}) AND ${where}`);

async function untilSessions(server: TestMysqld, count: number, where?: string): Promise<void> {
  await expect.poll(() => sessionsOn(server, where), { timeout: 15_000, interval: 10 }).toHaveLength(count);
}

/** How often the old and the new master have a row with this value. */
const copiesOf = (value: string): Promise<number[]> =>
  Promise.all(
    [servers.master, servers.replica].map(
      async (server) => (await server.query(`SELECT 1 FROM d.t WHERE v = '${value}'`)).length,
    ),
  );

/** Makes every read of d.who on this server wait, until the returned connection ends. */
async function blockReads({ port }: TestMysqld): Promise<Connection> {
  const blocker = await createConnection({ host: '127.0.0.1', port, ...account });
  onTestFinished(() => blocker.destroy());
  await blocker.query('LOCK TABLES d.who WRITE');
  return blocker;
}

function beginDrain(overdue = false): void {
  reports = 0;
  proxy.set({ drain: { id: 1, from: 1, to: 2, overdue } });
}

const drained = (): Promise<void> => until(() => reports > 0, 'the ports to be drained');
const held = (): Promise<void> => until(() => proxy.worker.stats.split?.waiting === 1, 'a command to be held');

async function finishSwitchover(): Promise<void> {
  await drained();
  await servers.master.query('SET GLOBAL offline_mode = ON');
  await servers.replicate();
  proxy.fenced(1);
  proxy.endDrain();
  proxy.replicas();
  proxy.master(2, servers.replica.port, 2, LEASE_MS);
}

function switchOver(): Promise<void> {
  beginDrain();
  return finishSwitchover();
}

beforeAll(async () => {
  servers = await TwoServers.start();
  await servers.both(`CREATE USER plain IDENTIFIED BY 'p'; GRANT ALL ON d.* TO plain;
    CREATE FUNCTION d.writes() RETURNS INT DETERMINISTIC BEGIN INSERT INTO d.t (v) VALUES ('view'); RETURN 1; END;
    CREATE USER phxsql_proxy IDENTIFIED BY 'own'; GRANT SELECT, EXECUTE ON mysql.* TO phxsql_proxy;
    CREATE VIEW d.locking AS SELECT GET_LOCK('l', 0);
    CREATE VIEW d.writing AS SELECT name, d.writes() FROM d.who`);
  await servers.replica.query('SET GLOBAL read_only = OFF');
});
afterAll(() => servers?.[Symbol.asyncDispose]());
beforeEach(async () => {
  mysqld = new MysqldSessions(async (sql) => (await servers.master.query(sql)).map(Object.values));
  await servers.master.query('SET GLOBAL offline_mode = OFF');
  await start();
});
afterEach(async () => {
  await proxy.worker.close();
  for (const server of [servers.master, servers.replica]) await untilSessions(server, 0);
  await servers.replicate();
});

describe('the notice before a drain', () => {
  it.each([{}, TLS])('takes only idle sessions off the master, and holds nobody, with %j', async (options) => {
    const open = async (port: 'rw' | 'split', sql: string): Promise<Connection> => {
      const login = { host: '127.0.0.1', port: proxy.worker.ports[port], ...PLAIN, ...options };
      const connection = (await createConnection(login)).on('error', () => {});
      onTestFinished(() => connection.destroy());
      await connection.query(sql);
      return connection;
    };
    const staying = [
      await open('rw', 'BEGIN'),
      await open('rw', "DO GET_LOCK('relayed', 0)"),
      await open('split', 'BEGIN'),
      await open('split', 'SET @v = 1'),
      await open('split', 'SELECT * FROM locking'),
    ];
    const [relayed, moved] = [await open('rw', 'DO 0'), await open('split', 'DO LAST_INSERT_ID(7)')];
    const prepared = await moved.prepare('SELECT LAST_INSERT_ID() + ? AS n');
    await untilSessions(servers.master, 0, 'time < 3');
    reports = 0;
    proxy.set({ drainNotice: { id: 1, from: 1, to: 2, overdue: false } });
    await drained();
    await untilSessions(servers.master, staying.length);
    for (const connection of staying) await connection.query('DO 0');
    expect(await servers.master.query("SELECT IS_FREE_LOCK('l') + IS_FREE_LOCK('relayed') AS n")).toEqual([{ n: 0 }]);
    await expect(relayed.query('DO 0')).rejects.toThrow();
    expect((await prepared.execute([1]))[0]).toEqual([{ n: 8 }]);
    await open('rw', 'DO 0');
  });

  it.each(['rw', 'split'] as const)('spares a session of the %s port that takes a lock meanwhile', async (port) => {
    const connection = await createConnection({ host: '127.0.0.1', port: proxy.worker.ports[port], ...PLAIN, ...TLS });
    onTestFinished(() => connection.destroy());
    await connection.on('error', () => {}).query('DO 0');
    await untilSessions(servers.master, 0, 'time < 3');
    mysqld = new MysqldSessions(async (sql) => {
      const rows = await servers.master.query(sql);
      await connection.query('SELECT * FROM locking');
      return rows.map(Object.values);
    });
    reports = 0;
    proxy.set({ drainNotice: { id: 1, from: 1, to: 2, overdue: false } });
    await drained();
    expect(await rowsOf(connection, "SELECT RELEASE_LOCK('l') AS held")).toEqual([{ held: 1 }]);
  });
});

describe('a drain of the statement-aware port', () => {
  it('asks once after a failover whether stored code takes locks, and waits for a slow answer', async () => {
    const seconds = (1.2 * DEFAULT_SPLIT_LIMITS.backendConnectMs) / 1000;
    await servers.both(`CREATE FUNCTION mysql.${STORED_LOCKS_FUNCTION}() RETURNS INT NO SQL RETURN SLEEP(${seconds})`);
    await servers.replica.query('SET GLOBAL read_only = OFF');
    await proxy.worker.close();
    await start({ ownPasswords: () => ['own'] });
    const write = "INSERT INTO t (v) VALUES ('slow check')";
    const connections = [await connect(write), await connect(write)];
    await servers.replicate();
    proxy.replicas();
    proxy.master(2, servers.replica.port, 2, LEASE_MS);
    for (const connection of connections) await connection.query(write);
    const calls = `SELECT COUNT_STAR AS calls FROM performance_schema.events_statements_summary_by_digest
      WHERE DIGEST_TEXT LIKE 'SELECT %${STORED_LOCKS_FUNCTION}%'`;
    expect(await servers.replica.query(calls)).toEqual([{ calls: 1 }]);
  });

  it.each([
    ['BEGIN', 'COMMIT'],
    ['LOCK TABLES t WRITE, who READ', 'UNLOCK TABLES'],
    ['SET autocommit = 0;SELECT * FROM who', 'COMMIT'],
    ['SET autocommit = 0;SET TRANSACTION ISOLATION LEVEL READ COMMITTED', 'ROLLBACK'],
  ])('waits from %s until %s', async (begin, end) => {
    const connection = await connect(...begin.split(';'));
    beginDrain();
    expect(await who(connection)).toBe('master');
    expect(reports).toBe(0);
    await connection.query(end);
    const next = who(connection, ON_MASTER);
    await finishSwitchover();
    expect(await next).toBe('slave');
  });

  describe.each([{}, TLS])('with %j', (options) => {
    it.each([
      ['FLUSH TABLES WITH READ LOCK', 'UNLOCK TABLES'],
      ['LOCK INSTANCE FOR BACKUP', 'UNLOCK INSTANCE'],
      ['SET TRANSACTION READ ONLY', 'COMMIT'],
      ["XA START 'x';INSERT INTO t (v) VALUES ('xa');XA END 'x';XA PREPARE 'x'", "XA COMMIT 'x'"],
    ])('waits after %s for %s', async (begin, end) => {
      const connection = (await dial(proxy, options)).on('error', () => {});
      for (const sql of begin.split(';')) await connection.query(sql);
      beginDrain();
      await connection.query('DO 0');
      expect(reports).toBe(0);
      await connection.query(end);
      await drained();
    });
  });

  it('keeps FOUND_ROWS() through two drains, and refuses where it cannot give it', async () => {
    const connection = await connect(COUNT_THREE);
    beginDrain();
    await drained();
    proxy.endDrain();
    await connection.commit();
    await switchOver();
    await connection.commit();
    await expect(connection.execute('SELECT FOUND_ROWS()')).rejects.toMatchObject({ errno: 1105 });
    expect(await who(connection, 'SELECT FOUND_ROWS() AS name')).toBe('3');
  });

  it('refuses a FOUND_ROWS() that a replica has counted before a COMMIT, until the query is repeated', async () => {
    const read = 'SELECT 1 UNION SELECT 2';
    const connection = await connect(read, 'COMMIT');
    await expect(connection.query('SELECT FOUND_ROWS()')).rejects.toMatchObject({ errno: 1105 });
    await connection.query(read);
    expect(await who(connection, 'SELECT FOUND_ROWS() AS name')).toBe('2');
  });

  it('answers SHOW WARNINGS after a read on a replica that stops', async () => {
    const connection = await connect();
    expect(await who(connection)).toBe('slave');
    proxy.replicas();
    expect(await rowsOf(connection, 'SHOW WARNINGS')).toEqual([]);
  });

  it('waits for a transaction that a failed statement has opened', async () => {
    const connection = await connect("INSERT INTO t VALUES (500, '')", 'SET autocommit = 0');
    await expect(connection.query("INSERT INTO t VALUES (500, '')")).rejects.toMatchObject({ errno: 1062 });
    beginDrain();
    expect(await who(connection)).toBe('master');
    expect(reports).toBe(0);
    await connection.rollback();
    await drained();
  });

  it.each(['kept', 'killed'])(
    'runs a held write once, if its early connection to the successor is %s',
    async (fate) => {
      const connection = await connect("SET time_zone = '+03:00', sql_auto_is_null = 0");
      const insert = await connection.prepare('INSERT INTO t (v) VALUES (CONCAT(?, @@time_zone))');
      beginDrain();
      const written = insert.execute([fate]);
      await untilSessions(servers.replica, 1);
      const [early] = await sessionsOn(servers.replica);
      if (fate === 'killed') await servers.replica.query(`KILL ${early!.id}`);
      expect(await copiesOf(`${fate}+03:00`)).toEqual([0, 0]);
      await finishSwitchover();
      await written;
      expect(await copiesOf(`${fate}+03:00`)).toEqual([0, 1]);
      expect((await who(connection, 'SELECT CONNECTION_ID() AS name')) === String(early!.id)).toBe(fate === 'kept');
      // The new master's lease guards the session (I5).
      proxy.set(leaseFor(-1));
      await expect(connection.query('DO 1')).rejects.toMatchObject({ code: 'PROTOCOL_CONNECTION_LOST' });
    },
  );

  it('gives a session the innodb_strict_mode that the successor has after its promotion', async () => {
    const connection = await connect();
    await servers.replica.query('SET GLOBAL innodb_strict_mode = OFF');
    beginDrain();
    const strict = who(connection, 'SELECT @@innodb_strict_mode AS name');
    await untilSessions(servers.replica, 1);
    await servers.replica.query('SET GLOBAL innodb_strict_mode = ON');
    await finishSwitchover();
    expect(await strict).toBe('1');
  });

  it.each(['DO 0', 'SET @v = 1'])('goes on at the old master if the switchover is undone, after %s', async (sql) => {
    const connection = await connect(sql);
    beginDrain();
    const written = connection.query('INSERT INTO t (v) VALUES (?)', [sql]);
    await Promise.all([drained(), held()]);
    proxy.endDrain();
    await written;
    expect(await copiesOf(sql)).toEqual([1, 0]);
    await untilSessions(servers.replica, 0);
  });

  it.each([
    ['SET @v = 1', "INSERT INTO t (v) VALUES ('late')", false],
    ["BEGIN;INSERT INTO t (v) VALUES ('late')", 'COMMIT', true],
  ])('refuses the held command of a session that cannot move: %s', async (before, sql, overdue) => {
    const connection = await connect(...before.split(';'));
    beginDrain(overdue);
    const refused = expect(connection.query(sql)).rejects.toMatchObject({ errno: 1053 });
    await held();
    await finishSwitchover();
    await refused;
    expect(await copiesOf('late')).toEqual([0, 0]);
  });

  it.each([
    ['DO LAST_INSERT_ID(18446744073709551615)', 'SELECT CONCAT(LAST_INSERT_ID())'],
    ["INSERT INTO t (v) VALUES ('a'), ('b')", 'SHOW WARNINGS;SELECT ROW_COUNT()'],
    ["INSERT INTO t (v) VALUES ('a'), ('b')", 'select row_count() as n'],
    ['INSERT IGNORE INTO t (v) VALUES (1 / 0)', 'SELECT ROW_COUNT()'],
    ['INSERT IGNORE INTO t (v) VALUES (1 / 0);SHOW WARNINGS', 'SHOW WARNINGS'],
    ['SELECT SQL_CALC_FOUND_ROWS 1 UNION SELECT 2 UNION SELECT 3 LIMIT 1', 'SHOW WARNINGS;SELECT FOUND_ROWS()'],
    [COUNT_THREE, 'COMMIT;SELECT FOUND_ROWS();SELECT FOUND_ROWS()'],
    [COUNT_THREE, 'DELETE FROM t WHERE id = 0;SELECT FOUND_ROWS()'],
    [COUNT_THREE, "UPDATE t SET v = '' WHERE id = 0;SELECT FOUND_ROWS()"],
    ['SELECT 1 UNION SELECT 2', 'SHOW WARNINGS;SELECT FOUND_ROWS(), ROW_COUNT()'],
    [ON_MASTER, 'SELECT ROW_COUNT()'],
    ['INSERT INTO nowhere VALUES (1)', 'SHOW WARNINGS;SELECT ROW_COUNT()'],
    ['SELECT 1 / 0', 'SHOW WARNINGS'],
  ])('changes no answer when it comes between %s and %s', async (statements, questions) => {
    const answers = async (between: () => unknown): Promise<unknown> => {
      const connection = await connect();
      for (const sql of statements.split(';')) {
        await connection.query(sql).catch((error) => expect(error).toMatchObject({ errno: 1146 }));
      }
      await between();
      return Promise.all(questions.split(';').map((sql) => rowsOf(connection, sql)));
    };
    const undisturbed = await answers(() => {});
    expect(await answers(switchOver)).toEqual(undisturbed);
  });

  it('keeps LAST_INSERT_ID(), but not across a later failover', async () => {
    const connection = await connect("INSERT INTO t (v) VALUES ('id')");
    const inserted = await servers.master.query("SELECT id FROM d.t WHERE v = 'id'");
    await switchOver();
    expect(await rowsOf(connection, 'SELECT LAST_INSERT_ID() AS id')).toEqual(inserted);
    proxy.master(2, servers.replica.port, 3, LEASE_MS);
    await expect(connection.query('SELECT LAST_INSERT_ID()')).rejects.toMatchObject({ errno: 1105 });
  });

  it('ends only the session for which a view has taken a named lock, if the master cannot list locks', async () => {
    mysqld = null;
    await servers.both(lockFunctionStatements('').join('; '));
    await servers.replica.query('SET GLOBAL read_only = OFF');
    await proxy.worker.close();
    await start({ ownPasswords: () => ['own'] });
    const holder = await connect('/*phxsql:master*/ SELECT * FROM locking');
    const other = await connect(ON_MASTER);
    const ended = new Promise((resolve) => holder.once('error', resolve));
    await switchOver();
    expect(await ended).toMatchObject({ message: expect.stringContaining('named lock') });
    expect(await who(other)).toBe('slave');
  });

  it('serves logins, pings, resets, changes of user and reads meanwhile', async () => {
    beginDrain();
    const connection = await connect();
    await connection.ping();
    await connection.changeUser(PLAIN);
    expect(await who(connection)).toBe('slave');
    await connection.reset();
    await finishSwitchover();
    expect(await who(connection, ON_MASTER)).toBe('slave');
  });

  it('neither waits for a read on the successor nor ends it', async () => {
    const connection = await connect('DO LAST_INSERT_ID(7)', 'SELECT name FROM who');
    const blocker = await blockReads(servers.replica);
    const read = who(connection);
    const waits = "info = 'SELECT name FROM who'";
    await untilSessions(servers.replica, 1, waits);
    const reader = await sessionsOn(servers.replica, waits);
    await switchOver();
    expect(await sessionsOn(servers.replica)).toEqual(reader);
    await blocker.end();
    expect(await read).toBe('slave');
    expect(await who(connection, 'SELECT LAST_INSERT_ID() AS name')).toBe('7');
  });

  describe('with a prepared statement in progress', () => {
    const command = (type: number, ...rest: number[]): Buffer =>
      Buffer.concat([encodeStatementCommand(type, 1), Buffer.from(rest)]);
    const WITH_CURSOR = command(COMMAND.STMT_EXECUTE, 1, 1, 0, 0, 0);
    const FETCH = command(COMMAND.STMT_FETCH, 9, 0, 0, 0);
    const prepare = async (sql: string): Promise<RawSession> => {
      const client = await RawSession.open(proxy.worker.ports.split, PLAIN);
      await client.ask(Buffer.concat([Buffer.from([COMMAND.STMT_PREPARE]), Buffer.from(sql)]), 3);
      return client;
    };

    it('waits for a cursor on the master', async () => {
      using client = await prepare(ON_MASTER);
      await client.ask(WITH_CURSOR, 3);
      beginDrain();
      expect(String((await client.ask(FETCH, 2))[0])).toContain('master');
      await drained();
    });

    it('keeps a cursor on the successor, also across another read', async () => {
      using client = await prepare('SELECT name FROM who');
      await client.ask(WITH_CURSOR, 3);
      await switchOver();
      await client.ask(encodeQueryFor('SELECT 1', false), 5);
      expect(String((await client.ask(FETCH, 2))[0])).toContain('slave');
    });

    it('waits for the execution that follows long data', async () => {
      using client = await prepare('INSERT INTO t (v) VALUES (?)');
      client.send(command(COMMAND.STMT_SEND_LONG_DATA, 0, 0, ...Buffer.from('long')));
      await client.ask(Buffer.from([COMMAND.PING]), 1);
      beginDrain();
      await client.ask(command(COMMAND.STMT_EXECUTE, 0, 1, 0, 0, 0, 0, 1, 0xfe, 0), 1);
      await drained();
      expect(await copiesOf('long')).toEqual([1, 0]);
    });
  });
});

describe('[split] reads = "master"', () => {
  beforeEach(async () => {
    await proxy.worker.close();
    await start({ reads: () => 'master' });
  });

  async function readAcrossFailover(table: string): Promise<string> {
    const connection = await connect();
    const blocker = await blockReads(servers.master);
    const read = who(connection, `SELECT name FROM ${table}`).catch(({ code }) => String(code));
    await untilSessions(servers.master, 1, "state LIKE '%lock'");
    proxy.master(2, servers.replica.port, 2, LEASE_MS);
    await blocker.end();
    return read;
  }

  it('sends only a read with the hint to a replica, and its sessions survive', async () => {
    const connection = await connect();
    expect(await who(connection)).toBe('master');
    expect(await who(connection, '/*phxsql:slave*/ SELECT name FROM who')).toBe('slave');
    expect(await who(connection)).toBe('master');
    await switchOver();
    expect(await who(connection)).toBe('slave');
  });

  it('repeats a read of a table after a failover', async () => {
    expect(await readAcrossFailover('who')).toBe('slave');
  });

  it('does not repeat a read of a view that writes', async () => {
    expect(await readAcrossFailover('writing')).toBe('PROTOCOL_CONNECTION_LOST');
  });

  it('repeats that write without the rule', async () => {
    onTestFinished(switchOff('read-that-may-write-is-not-repeated'));
    expect(await readAcrossFailover('writing')).toBe('slave');
  });
});

describe('the statement-aware port of a node that stops', () => {
  it('closes idle clients at once, and the others after their transactions', async () => {
    const idle = await connect();
    const writer = await dial(proxy, { ...PLAIN, ssl: { rejectUnauthorized: false } });
    writer.on('error', () => {});
    await writer.beginTransaction();
    const closed = proxy.worker.closeBetweenTransactions(LEASE_MS).then(() => proxy.worker.close());
    await expect(idle.query("INSERT INTO t (v) VALUES ('stop')")).rejects.toThrow();
    await expect(connect()).rejects.toMatchObject({ code: 'ECONNREFUSED' });
    await writer.query("INSERT INTO t (v) VALUES ('stop')");
    await writer.commit();
    await closed;
    expect(await copiesOf('stop')).toEqual([1, 0]);
  });

  it.each(['rw', 'split'] as const)('lets the holder of a named lock on the %s port finish', async (port) => {
    const holder = (await dial(proxy, { ...PLAIN, port: proxy.worker.ports[port] })).on('error', () => {});
    await holder.query("SET @got = GET_LOCK('job', 0)");
    const closed = proxy.worker.closeBetweenTransactions(LEASE_MS);
    expect(await who(holder, "SELECT RELEASE_LOCK('job') AS name")).toBe('1');
    await expect(holder.query('DO 0')).rejects.toThrow();
    await closed;
  });

  it('gives the lock of a holder that outlasts the limit to none of its waiters', async () => {
    const holder = await connect("DO GET_LOCK('job', 0)");
    const ended = new Promise((resolve) => holder.once('error', resolve));
    const answers: Promise<string>[] = [];
    for (const port of [proxy.worker.ports.rw, proxy.worker.ports.split]) {
      const waiter = (await dial(proxy, { ...PLAIN, ...TLS, port })).on('error', () => {});
      answers.push(who(waiter, "SELECT GET_LOCK('job', 60) AS name").catch(() => 'an error'));
    }
    await untilSessions(servers.master, 2, "state = 'User lock'");
    await proxy.worker.closeBetweenTransactions(10);
    await proxy.worker.close();
    expect(await Promise.all(answers)).toEqual(['an error', 'an error']);
    expect(await ended).toMatchObject({ message: expect.stringContaining('this node is stopping') });
  });

  it('ends a transaction that outlasts the limit', async () => {
    const writer = await connect('BEGIN', "INSERT INTO t (v) VALUES ('slow')");
    await proxy.worker.closeBetweenTransactions(10);
    const received = (): number => proxy.worker.stats.split!.bytes.fromClients;
    const before = received();
    const refused = expect(writer.commit()).rejects.toThrow();
    await until(() => received() > before, 'the COMMIT');
    await proxy.worker.close();
    await refused;
    expect(await copiesOf('slow')).toEqual([0, 0]);
  });
});
