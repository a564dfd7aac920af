// Crashes a master while sessions of the statement-aware port are at each step of a transaction (I11).

import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import type { Connection, RowDataPacket } from 'mysql2/promise';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { SERVER_STATUS } from '../../../mysql/protocol/capabilities.ts';
import { COMMAND } from '../../../mysql/protocol/command.ts';
import { parseErr } from '../../../mysql/protocol/result.ts';
import { encodeStatementCommand, parsePrepared } from '../../../mysql/protocol/statement.ts';
import type { NodeState } from '../../../observe/status/status.ts';
import { freeze, kill, TestCluster } from '../../support/cluster.ts';
import { createConnection } from '../../support/mysql-client.ts';
import { eventually } from '../../support/wait.ts';
import { RawSession } from './raw-session.ts';

const APP = { user: 'app', password: 'app password', database: 'd' };
const SETUP = `CREATE DATABASE d; CREATE TABLE d.t (name VARCHAR(80), KEY (name));
  CREATE USER app IDENTIFIED BY '${APP.password}'; GRANT ALL ON d.* TO app`;
/** Each case inserts rows with its own name. */
const INSERT = 'INSERT INTO t VALUES (?)';

type Case = Readonly<{
  name: string;
  before: readonly string[];
  /** It is sent 'before' the master stops, so that the log gets it; 'too late' for that; or 'after' the crash. */
  statement: string;
  sent: 'before' | 'too late' | 'after';
  answer: 'ok' | 1213 | 'closed';
  rows: number;
  prepared?: true;
}>;

const IN_TRANSACTION = ['BEGIN', INSERT];
const logged = (
  name: string,
  before: readonly string[],
  statement: string,
  answer: Case['answer'],
  rows = 1,
): Case => ({
  ...{ name, before, statement, answer, rows },
  sent: 'before',
});
const unlogged = (...given: Parameters<typeof logged>): Case => ({ ...logged(...given), sent: 'too late' });
const later = (...given: Parameters<typeof logged>): Case => ({ ...logged(...given), sent: 'after' });

const CASES: readonly Case[] = [
  logged('a COMMIT that the log has', IN_TRANSACTION, 'COMMIT', 'ok'),
  logged('such a COMMIT with autocommit off', ['SET autocommit = 0', INSERT], 'commit work', 'ok'),
  logged('such a COMMIT after an earlier one', [INSERT, ...IN_TRANSACTION], 'COMMIT', 'ok', 2),
  logged('such a COMMIT after an error', [...IN_TRANSACTION, 'UPDATE t SET nothing = 1'], 'COMMIT', 'ok'),
  logged(
    'such a COMMIT after a BEGIN that has committed',
    [...IN_TRANSACTION, ...IN_TRANSACTION],
    'COMMIT',
    'closed',
    2,
  ),
  logged('such a COMMIT after a SET', [...IN_TRANSACTION, 'SET sql_select_limit = 9'], 'COMMIT', 'ok'),
  logged('such a COMMIT that chains', IN_TRANSACTION, 'COMMIT AND CHAIN', 'closed'),
  logged('a SET that commits', ['SET autocommit = 0', INSERT], 'SET autocommit = 1', 'closed'),
  logged('a single write that the log has', [], INSERT, 'closed'),
  unlogged('a COMMIT that the log lacks', IN_TRANSACTION, 'COMMIT', 1213, 0),
  unlogged('that COMMIT after an earlier one', [INSERT, ...IN_TRANSACTION], 'COMMIT', 1213, 1),
  unlogged('a write in a transaction', IN_TRANSACTION, INSERT, 1213, 0),
  { ...unlogged('a prepared write in a transaction', IN_TRANSACTION, INSERT, 1213, 0), prepared: true },
  unlogged('a read in a transaction', IN_TRANSACTION, 'SELECT COUNT(*) FROM t', 1213, 0),
  unlogged('a ROLLBACK', IN_TRANSACTION, 'ROLLBACK', 'ok', 0),
  unlogged('a BEGIN', [], 'BEGIN', 'ok', 0),
  unlogged('a single write that the log lacks', [INSERT], INSERT, 'ok', 2),
  { ...unlogged('a prepared single write', [], INSERT, 'ok', 1), prepared: true },
  unlogged('DDL', [], 'CREATE TABLE u (id INT)', 'closed', 0),
  unlogged('a COMMIT of a session with variables', ['SET @a = 1', ...IN_TRANSACTION], 'COMMIT', 'closed', 0),
  later('the COMMIT of a transaction that was idle', IN_TRANSACTION, 'COMMIT', 1213, 0),
  later('the next write of such a transaction', IN_TRANSACTION, INSERT, 1213, 0),
  later('its ROLLBACK', IN_TRANSACTION, 'ROLLBACK', 'ok', 0),
  later('a SET that would commit it', ['SET autocommit = 0', INSERT], 'SET autocommit = 1', 1213, 0),
  later('a COMMIT after failed DDL has committed', [...IN_TRANSACTION, 'DROP TABLE missing'], 'COMMIT', 'closed'),
];

let cluster: TestCluster;
let survivor: NodeState;
const sessions = new Map<Case, Connection>();
const answers = new Map<Case, Promise<Case['answer'] | string>>();
let idle: RawSession;

async function connect(): Promise<Connection> {
  const connection = await createConnection({ ...survivor.split!, ...APP });
  connection.on('error', () => {});
  return connection;
}

function run(each: Case, statement: string): Promise<Case['answer'] | string> {
  const session = sessions.get(each)!;
  const insert = (): Promise<unknown> =>
    each.prepared ? session.execute(INSERT, [each.name]) : session.query(INSERT, [each.name]);
  return (statement === INSERT ? insert() : session.query(statement)).then(
    () => 'ok',
    (error) => {
      if (error.errno === 1213 && error.sqlState === '40001') return 1213;
      return error.errno === undefined || error.errno < 0 ? 'closed' : error.message;
    },
  );
}

function send(when: Case['sent']): readonly Case[] {
  const cases = CASES.filter(({ sent }) => sent === when);
  for (const each of cases) answers.set(each, run(each, each.statement));
  return cases;
}

const query = (sql: string): Buffer => Buffer.concat([Buffer.from([COMMAND.QUERY]), Buffer.from(sql)]);

/** Counts the connections to a local port on which the server has bytes to read. */
function unreadSockets(port: number): number {
  const local = `:${port.toString(16).toUpperCase().padStart(4, '0')}`;
  const sockets = ['tcp', 'tcp6'].flatMap((file) => readFileSync(`/proc/net/${file}`, 'utf8').split('\n'));
  return sockets
    .map((line) => line.trim().split(/\s+/))
    .filter(
      ([, address, , state, queues]) => address?.endsWith(local) && state === '01' && !queues!.endsWith(':00000000'),
    ).length;
}

const untilRunning = async (sql: string): Promise<void> => untilRunningOn((await cluster.master()).id, sql);

async function untilRunningOn(id: number, sql: string): Promise<void> {
  const running = `SELECT 1 FROM information_schema.processlist WHERE INFO = '${sql}'`;
  await eventually('the statement runs', async () => (await cluster.adminQuery(id, running)).length > 0);
}

async function rowsOf(session: Connection, name: string): Promise<number> {
  const [rows] = await session.query<RowDataPacket[]>('SELECT name FROM t WHERE name = ?', [name]);
  return rows.length;
}

beforeAll(async () => {
  // The statements that run again wait for the next master, which can take longer than 8 s on a busy machine.
  cluster = await TestCluster.start({ longLease: true, config: '[proxy]\nrw_wait_ms = 60000' });
  const master = await cluster.healthyMaster();
  survivor = (await cluster.replicas())[0]!;
  await cluster.sql(master.rw, SETUP);
  await cluster.converged();
}, 300_000);

afterAll(async () => {
  for (const session of sessions.values()) session.destroy();
  idle?.[Symbol.dispose]();
  await cluster?.destroy();
});

it('KILL still closes a session that is in a transaction, whether it is idle or busy', async () => {
  const [resting, busy, killer] = await Promise.all([connect(), connect(), connect()]);
  for (const session of [resting, busy])
    await session.query('BEGIN').then(() => session.query("INSERT INTO t VALUES ('killed')"));
  const sleep = busy.query('SELECT SLEEP(100)').catch((error) => error);
  await untilRunning('SELECT SLEEP(100)');
  for (const { threadId } of [resting, busy]) await killer.query(`KILL ${threadId}`);
  expect(await sleep).toMatchObject({ code: 'PROTOCOL_CONNECTION_LOST' });
  expect(await resting.query('COMMIT').catch((error) => error.errno)).not.toBe(1213);
  await expect(resting.query('SELECT 1')).rejects.toThrow();
  expect(await rowsOf(killer, 'killed')).toBe(0);
  await killer.end();
});

it("KILL QUERY in the spelling of MySQL's ODBC driver ends the statement, and not the session", async () => {
  const [busy, killer] = await Promise.all([connect(), connect()]);
  const ended = busy.query('INSERT INTO t SELECT SLEEP(99) FROM (SELECT 1 UNION SELECT 2) two').catch((error) => error);
  await untilRunning('INSERT INTO t SELECT SLEEP(99) FROM (SELECT 1 UNION SELECT 2) two');
  await killer.query(`KILL /*!50000 QUERY */ ${busy.threadId}`);
  expect(await ended).toMatchObject({ errno: 1317 });
  expect(await rowsOf(busy, '1')).toBe(0);
  await Promise.all([busy.end(), killer.end()]);
});

it('a transaction that a drain ends gets error 1213, and a single write that it ends does not run again', async () => {
  const [open, single] = await Promise.all([connect(), connect()]);
  for (const sql of ['BEGIN', "INSERT INTO t VALUES ('drained')"]) await open.query(sql);
  const ended = single.query('INSERT INTO t SELECT SLEEP(100)').catch((error) => error);
  await untilRunning('INSERT INTO t SELECT SLEEP(100)');
  const { id: next } = (await cluster.replicas()).find(({ id }) => id !== survivor.id)!;
  await cluster.cli(['switchover', String(next), '--drain', '300ms', '--timeout', '60', '--yes']);
  expect(await ended).toMatchObject({ code: 'PROTOCOL_CONNECTION_LOST' });
  await expect(open.query('COMMIT')).rejects.toMatchObject({ errno: 1213 });
  for (const sql of ['BEGIN', "INSERT INTO t VALUES ('drained')", 'COMMIT']) await open.query(sql);
  expect(await rowsOf(open, 'drained')).toBe(1);
  await open.end();
});

it("writes that are under way when only the master's binlogsvr dies get their answers", async () => {
  const { id, pids } = await cluster.healthyMaster();
  const [single, open, tied] = await Promise.all([connect(), connect(), connect()]);
  await tied.query('SET @tied = 1');
  const leaseIsLost = once(tied, 'error');
  for (const sql of ['BEGIN', "INSERT INTO t VALUES ('binlogsvr, open')"]) await open.query(sql);
  // No other node may take over, however long the restart takes.
  await cluster.cli(['pause']);
  await freeze(pids.binlogsvr!);
  const sent = [single.query("INSERT INTO t VALUES ('binlogsvr, single')"), open.query('COMMIT')];
  const answered = Promise.all(sent.map((each) => each.then(() => 'ok').catch((error) => error.errno ?? 'closed')));
  await untilRunningOn(id, 'COMMIT');
  // The port closes an idle session that cannot move once the lease has been unconfirmed for a while.
  await leaseIsLost;
  kill(pids.binlogsvr);
  const outcomes = await answered;
  await cluster.cli(['resume']);
  expect(outcomes).toEqual(['ok', 'ok']);
  for (const name of ['binlogsvr, open', 'binlogsvr, single']) expect(await rowsOf(open, name)).toBe(1);
  for (const session of [single, open]) session.destroy();
});

describe('after a crash of the master', () => {
  beforeAll(async () => {
    const { id, pids, mysql } = await cluster.healthyMaster();
    for (const each of CASES) {
      sessions.set(each, await connect());
      if (each.prepared) await sessions.get(each)!.prepare(INSERT);
      for (const statement of each.before) await run(each, statement);
    }
    idle = await RawSession.open(survivor.split!.port, APP);
    for (const sql of ['BEGIN', "INSERT INTO t VALUES ('idle')"]) await idle.ask(query(sql), 1);

    // The commits reach the binlog while sync stands still. It then stores them, but mysqld no longer reads its ack.
    const admin = await cluster.admin(id);
    const ask = async (sql: string) => (await admin.query<RowDataPacket[]>(sql))[0];
    const file = (await ask('SHOW BINARY LOGS')).at(-1)!;
    kill(pids.binlogsvr, 'SIGSTOP');
    const { length: commits } = send('before');
    await eventually('sync has been sent the commits', async () => {
      const events = await ask(`SHOW BINLOG EVENTS IN '${file['Log_name']}' FROM ${file['File_size']}`);
      const states = (await ask('SHOW PROCESSLIST')).map((row) => row['State']);
      return events.filter((row) => row['Event_type'] === 'Xid').length === commits && /sent all/.test(`${states}`);
    });
    admin.destroy();
    await freeze(pids.mysqld!);
    kill(pids.binlogsvr, 'SIGCONT');
    const stored = CASES.filter(({ sent }) => sent === 'before');
    await eventually('a replica has those commits', async () => {
      const rows = await cluster.adminQuery<{ name: string }>(survivor.id, 'SELECT name FROM d.t');
      return stored.every((each) => rows.filter(({ name }) => name === each.name).length === each.rows);
    });
    const { length: unread } = send('too late');
    await eventually('those statements wait in the sockets of mysqld', () => unreadSockets(mysql.port) >= unread);
    kill(pids.mysqld);
    await Promise.all(answers.values());
    send('after');
    await Promise.all(answers.values());
  }, 300_000);

  it.each(CASES)('$name: $answer', async (each) => {
    expect(await answers.get(each)).toBe(each.answer);
    const session = each.answer === 'closed' ? await connect() : sessions.get(each)!;
    sessions.set(each, session);
    if (each.answer === 1213) expect((await session.query('SHOW WARNINGS'))[0]).toMatchObject([{ Code: 1213 }]);
    // This would commit whatever the port had wrongly run on the next master.
    await session.query('COMMIT');
    expect(await rowsOf(session, each.name)).toBe(each.rows);
    if (each.answer !== 1213) return;
    for (const statement of [...IN_TRANSACTION, 'COMMIT']) expect(await run(each, statement)).toBe('ok');
    expect(await rowsOf(session, each.name)).toBe(each.rows + 1);
  });

  it('a lost transaction stays open until a statement has got its error, and a retry is stored once', async () => {
    const isOpen = async (): Promise<boolean> => {
      const [ok] = await idle.ask(Buffer.from([COMMAND.PING]), 1);
      return (ok!.readUInt16LE(3) & SERVER_STATUS.IN_TRANS) !== 0;
    };
    expect(await isOpen()).toBe(true);
    const [prepared] = await idle.ask(Buffer.concat([Buffer.from([COMMAND.STMT_PREPARE]), Buffer.from(INSERT)]), 3);
    const id = parsePrepared(prepared!).statementId;
    const [warnings] = await idle.ask(query('SHOW WARNINGS'), 1);
    expect(parseErr(warnings!).errno).toBe(1213);
    expect(await isOpen()).toBe(true);
    const insertAsLongData = async (): Promise<Buffer> => {
      idle.send(Buffer.concat([encodeStatementCommand(COMMAND.STMT_SEND_LONG_DATA, id), Buffer.from('\0\0streamed')]));
      // No cursor, one iteration, no NULL, and the type of the parameter.
      const rest = Buffer.from([0, 1, 0, 0, 0, 0, 1, 0xfc, 0]);
      return (await idle.ask(Buffer.concat([encodeStatementCommand(COMMAND.STMT_EXECUTE, id), rest]), 1))[0]!;
    };
    expect(parseErr(await insertAsLongData()).errno).toBe(1213);
    expect(await isOpen()).toBe(false);
    expect((await insertAsLongData())[0]).toBe(0);
    const stored = await cluster.sql(survivor.rw, "SELECT name FROM d.t WHERE name REGEXP '^(idle|streamed)'");
    expect(stored).toEqual([{ name: 'streamed' }]);
  });
});
