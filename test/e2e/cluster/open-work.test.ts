// Takes each thing that a MySQL session can hold through a switchover, on each port, with and without TLS.

import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import type { Connection, RowDataPacket } from 'mysql2/promise';
import { afterAll, beforeAll, beforeEach, describe, expect, onTestFinished, test } from 'vitest';
import { CDC_ROLE } from '../../../base/accounts.ts';
import { FEW_SESSIONS_MAX } from '../../../binlogsvr/drain/drainer.ts';
import type { SwitchoverResult } from '../../../observe/status/request-switchover.ts';
import type { NodeState } from '../../../observe/status/status.ts';
import { kill, TestCluster } from '../../support/cluster.ts';
import { createConnection } from '../../support/mysql-client.ts';
import { eventually } from '../../support/wait.ts';

type Path = Readonly<{ port: 'rw' | 'split' | 'dump' | 'mysql'; tls: boolean }>;

const PATHS: readonly Path[] = (['rw', 'split', 'dump'] as const).flatMap((port) =>
  [false, true].map((tls) => ({ port, tls })),
);
const READ_WRITE: Path = { port: 'rw', tls: false };
const INSERT = "INSERT INTO t (name) VALUES ('$')";
const COUNT_FIVE = 'SELECT SQL_CALC_FOUND_ROWS * FROM five LIMIT 1';
const XA_ACTIVE = `XA START '$';${INSERT}`;
const CLOSED = /closed|lost|ECONNRESET|EPIPE|phxsql/i;

/** The statements that begin some open work, and those that finish it. `$` stands for a name of the session. */
const OPEN_WORK: readonly (readonly [begin: string, finish: string])[] = [
  ['BEGIN', `${INSERT};COMMIT`],
  [`SET autocommit = 0;${INSERT};SAVEPOINT s`, 'ROLLBACK TO s;COMMIT'],
  [XA_ACTIVE, "XA END '$';XA PREPARE '$';XA COMMIT '$'"],
  [`${XA_ACTIVE};XA END '$'`, "XA COMMIT '$' ONE PHASE"],
  ['LOCK TABLES five READ', 'SELECT * FROM five;UNLOCK TABLES'],
  ['HANDLER five OPEN', 'HANDLER five READ FIRST;HANDLER five CLOSE'],
  ["SELECT GET_LOCK('$', 0)", `${INSERT};DO RELEASE_LOCK('$')`],
  ["SET @got = GET_LOCK('$', 0)", `${INSERT};DO RELEASE_LOCK('$')`],
  ["CALL take_lock('$')", `${INSERT};DO RELEASE_LOCK('$')`],
  ["INSERT INTO locks_by_trigger VALUES ('$')", `${INSERT};DO RELEASE_ALL_LOCKS()`],
];

/** Statements that leave some state, a question about it, and its answer where the port moves sessions. */
const STATE: readonly (readonly [begin: string, question: string, answer: string | RegExp])[] = [
  ['USE information_schema', 'SELECT DATABASE()', 'information_schema'],
  ['SET NAMES latin1', 'SELECT @@character_set_client', 'latin1'],
  ["SET time_zone = '+03:00'", 'SELECT @@time_zone', '+03:00'],
  ['SET SESSION TRANSACTION READ ONLY', 'SELECT @@transaction_read_only', '1'],
  ['DO LAST_INSERT_ID(7)', 'SELECT LAST_INSERT_ID()', '7'],
  [`${INSERT}, ('$')`, 'SELECT ROW_COUNT()', '2'],
  [COUNT_FIVE, 'COMMIT;SELECT FOUND_ROWS()', '5'],
  ['DO 1 / 0', 'SHOW WARNINGS', 'Warning,1365,Division by 0'],
  ['SELECT * FROM five', 'SHOW WARNINGS', ''],
  ['SELECT * FROM five', 'SELECT FOUND_ROWS()', '5'],
  ['DO 1 / 0', 'GET DIAGNOSTICS @n = NUMBER', /previous statement is gone/],
  ['SET @v = 1', 'SELECT @v', CLOSED],
  ['SET timestamp = 1000', 'SELECT UNIX_TIMESTAMP()', CLOSED],
  ['SET insert_id = 1000', 'SELECT @@insert_id', CLOSED],
  ['SET profiling = 1', 'SHOW PROFILES', CLOSED],
  ['CREATE TEMPORARY TABLE five (n INT PRIMARY KEY)', 'SELECT COUNT(*) FROM five', CLOSED],
  ["PREPARE s FROM 'SELECT 1'", 'EXECUTE s', CLOSED],
  ['SET ROLE NONE', 'SELECT CURRENT_ROLE()', CLOSED],
];

let cluster: TestCluster;
let master: NodeState;
let successor: NodeState;

beforeAll(async () => {
  cluster = await TestCluster.start({ config: '[mysqld]\nmax_connections = 500' });
  await cluster.sql(
    (await cluster.master()).rw,
    `CREATE DATABASE d; USE d; CREATE TABLE t (id SERIAL PRIMARY KEY, name VARCHAR(64));
    CREATE TABLE five (n INT PRIMARY KEY); INSERT INTO five VALUES (1), (2), (3), (4), (5);
    CREATE TABLE counter (n INT PRIMARY KEY); INSERT INTO counter VALUES (0);
    CREATE TABLE locks_by_trigger (name VARCHAR(64) PRIMARY KEY);
    CREATE TRIGGER locks BEFORE INSERT ON locks_by_trigger FOR EACH ROW DO GET_LOCK(NEW.name, 0);
    CREATE PROCEDURE take_lock(name VARCHAR(64)) DO GET_LOCK(name, 0);
    CREATE USER app IDENTIFIED BY 'secret'; GRANT ALL ON d.* TO app;
    CREATE ROLE ${CDC_ROLE}; GRANT ${CDC_ROLE} TO app`,
  );
});
afterAll(() => cluster?.destroy());
beforeEach(async () => {
  await cluster.sql((await cluster.master()).rw, 'DELETE FROM d.t');
  await cluster.converged();
  const former = master?.id;
  master = await cluster.master();
  // A former master stays offline for some seconds, and the reads of these tests have to run on the successor.
  successor = (await cluster.replicas()).find(({ id }) => id !== former)!;
});

async function connect({ port, tls }: Path): Promise<Connection> {
  const connection = await createConnection({
    ...(port === 'mysql' ? master : successor)[port],
    ...(tls ? { ssl: { rejectUnauthorized: false } } : {}),
    user: 'app',
    password: 'secret',
    database: 'd',
  });
  onTestFinished(() => connection.destroy());
  return connection.on('error', () => {});
}

/** Sends the statements one by one, and returns the values in the last answer. */
async function run(connection: Connection, statements: string): Promise<string> {
  let rows: RowDataPacket[] = [];
  for (const sql of statements.replaceAll('$', String(connection.threadId)).split(';'))
    [rows] = await connection.query<RowDataPacket[]>({ sql, rowsAsArray: true });
  return Array.isArray(rows) ? rows.join() : 'OK';
}

async function open(path: Path, statements: string): Promise<Connection> {
  const connection = await connect(path);
  await run(connection, statements);
  return connection;
}

async function switchover(drain: string, ...flags: string[]): Promise<SwitchoverResult> {
  const output = await cluster
    .cli(['switchover', String(successor.id), '--drain', drain, '--timeout', '120', '--json', ...flags])
    .catch((error: { stdout: string }) => error.stdout);
  return JSON.parse(output) as SwitchoverResult;
}

/** Runs `meanwhile` once the drain has closed an idle connection. */
async function switchoverWith(meanwhile: () => Promise<unknown>, drain = '60s'): Promise<SwitchoverResult> {
  const closed = once(await connect(READ_WRITE), 'error');
  const [result] = await Promise.all([switchover(drain), closed.then(meanwhile)]);
  return result;
}

const rowCount = async (): Promise<number> => (await cluster.sql(successor.rw, 'SELECT id FROM d.t')).length;

function untilWaiters(count: number): Promise<unknown> {
  const sql = "SELECT 1 FROM performance_schema.threads WHERE PROCESSLIST_STATE = 'User lock'";
  return eventually('the waiters', async () => (await cluster.adminQuery(master.id, sql)).length === count);
}

test('the drain waits for open work', async () => {
  const finishers: (() => Promise<void>)[] = [];
  for (const path of PATHS) {
    for (const [begin, finish] of OPEN_WORK) {
      const connection = await open(path, begin);
      finishers.push(async () => {
        expect.soft(await run(connection, finish).catch(String), `${JSON.stringify(path)} ${begin}`).toBe('OK');
      });
    }
  }
  const result = await switchoverWith(() => Promise.all(finishers.map((finish) => finish())));
  expect(result, result.reason).toMatchObject({ result: 'done', drain: { ended: [] } });
  expect(result.drain?.tookMs).toBeLessThan(60_000);
  expect(await rowCount()).toBe(PATHS.length * OPEN_WORK.filter((work) => work.join().includes(INSERT)).length);
});

test('other state survives, or its client gets an error', async () => {
  const checks: (() => Promise<void>)[] = [];
  for (const path of PATHS) {
    const check = (what: string, ask: () => Promise<string>, answer: string | RegExp): void => {
      const expected = path.port === 'rw' ? CLOSED : answer;
      checks.push(async () => {
        expect
          .soft(await ask().catch(String), `${JSON.stringify(path)} ${what}`)
          .toEqual(typeof expected === 'string' ? expected : expect.stringMatching(expected));
      });
    };
    for (const [begin, question, answer] of STATE) {
      const connection = await open(path, begin);
      check(`${begin};${question}`, () => run(connection, question), answer);
    }
    const prepared = await (await connect(path)).prepare('SELECT n FROM five WHERE n = ?');
    check('prepared', async () => JSON.stringify((await prepared.execute([3]))[0]), '[{"n":3}]');
  }
  const result = await switchover('60s');
  expect(result, result.reason).toMatchObject({ result: 'done', drain: { ended: [] } });
  expect(result.drain?.tookMs).toBeLessThan(60_000);
  for (const check of checks) await check();
});

describe('a named lock', () => {
  test('keeps six workers apart, which count on a second connection', async () => {
    const holder = await open(READ_WRITE, "DO GET_LOCK('job', 0)");
    const work = async (tls: boolean): Promise<void> => {
      const lock = await eventually('the lock', () => open({ port: 'rw', tls }, "DO GET_LOCK('job', 600)"));
      const second = await eventually('a connection', () => connect(READ_WRITE));
      await run(second, `UPDATE counter SET n = ${await run(second, 'SELECT n + 1 FROM counter')}`);
      lock.destroy();
    };
    const workers = Promise.all([false, true, false, true, false, true].map(work));
    await untilWaiters(6);
    const [{ result, drain }] = await Promise.all([switchover('300ms'), workers]);
    expect(await cluster.sql(successor.rw, 'SELECT n FROM d.counter')).toEqual([{ n: 6 }]);
    expect(result).toBe('done');
    expect(drain?.ended.map(({ id }) => id)).toContain(holder.threadId);
  });

  test('goes to no waiter when its holder is ended, even if that holder waits for another lock', async () => {
    const answers: Promise<string>[] = [];
    for (const path of [...PATHS, { port: 'mysql', tls: false } as const]) {
      let holder = await open(path, "INSERT INTO locks_by_trigger VALUES ('chain $')");
      for (let i = 0; i < 4; i += 1) {
        const waiter = await open(path, "DO GET_LOCK('chain $', 0)");
        answers.push(run(waiter, `SELECT GET_LOCK('chain ${holder.threadId}', 600)`).catch(String));
        holder = waiter;
      }
    }
    await untilWaiters(answers.length);
    expect(await switchover('300ms')).toMatchObject({ result: 'done' });
    expect(await Promise.all(answers)).toEqual(answers.map(() => expect.stringMatching(CLOSED)));
  });
});

const mysqldPids = async (): Promise<unknown> => (await cluster.converged()).nodes.map(({ pids }) => pids.mysqld);
const logOf = (node: number, name: string): string => readFileSync(`${cluster.nodeDir(node)}/log/${name}.log`, 'utf8');

function untilThreads(where: string, count: number): Promise<unknown> {
  const sql = `SELECT 1 FROM performance_schema.threads WHERE PROCESSLIST_USER = 'app' AND ${where}`;
  return eventually(where, async () => (await cluster.adminQuery(master.id, sql)).length === count);
}

test('many idle sessions leave before the drain, and keep their state', async () => {
  const pool: Connection[] = [];
  for (let i = 0; i <= FEW_SESSIONS_MAX; i += 1)
    pool.push(await open({ port: 'split', tls: false }, `DO LAST_INSERT_ID(${i})`));
  await untilThreads('PROCESSLIST_TIME < 2', 0);
  expect(await switchover('1s')).toMatchObject({ result: 'done', drain: { ended: [] } });
  const left = /.*idle sessions have left.*/.exec(logOf(master.id, 'binlogsvr'))?.[0];
  expect(JSON.parse(left ?? '{}').sessionsLeft).toBeLessThan(FEW_SESSIONS_MAX / 2);
  for (const [i, connection] of pool.entries()) expect(await run(connection, 'SELECT LAST_INSERT_ID()')).toBe(`${i}`);
});

describe('a statement that takes seconds to roll back', () => {
  /** The statement stops at its last row. */
  async function beginLargeInsert(): Promise<Connection> {
    const table = 'big (id INT PRIMARY KEY, a CHAR(8), KEY (a), KEY (a DESC), KEY (id, a))';
    const connection = await open(
      READ_WRITE,
      `CREATE TABLE IF NOT EXISTS ${table};SET cte_max_recursion_depth = 1000000`,
    );
    const rows = 'WITH RECURSIVE s (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s WHERE i < 100000)';
    run(connection, `INSERT INTO big ${rows} SELECT i, IF(i < 100000, HEX(CRC32(i)), SLEEP(600)) FROM s`).catch(
      () => {},
    );
    await untilThreads("PROCESSLIST_STATE = 'User sleep'", 1);
    return connection;
  }

  test('makes a switchover and a rolling restart refuse, and with --yes is ended without a kill', async () => {
    const pids = await mysqldPids();
    const [bystander, { threadId }] = [await connect(READ_WRITE), await beginLargeInsert()];
    const [refusal, restart] = await Promise.all([switchover('1s'), cluster.refused('node', 'restart', '--all')]);
    const named = new RegExp(`session ${threadId} of app .* changed 99,999 rows.*--yes`, 's');
    expect(refusal).toMatchObject({ result: 'refused', drain: null, reason: expect.stringMatching(named) });
    expect(restart).toMatch(named);
    expect(await run(bystander, INSERT)).toBe('OK');
    const result = await switchover('0', '--yes');
    expect(result, result.reason).toMatchObject({ result: 'done', drain: { ended: [{ id: threadId }] } });
    await cluster.sql(successor.rw, "INSERT INTO d.big VALUES (1, 'a'); DELETE FROM d.big WHERE id = 1");
    expect(await mysqldPids()).toEqual(pids);
    expect(await cluster.adminQuery(master.id, 'SELECT id FROM d.big')).toEqual([]);
  });
});

test('a restart says that it had to kill a mysqld that hangs', async () => {
  // The pause keeps the agent from killing it first.
  await cluster.cli(['pause']);
  onTestFinished(async () => void (await cluster.cli(['resume'])));
  kill(successor.pids.mysqld, 'SIGSTOP');
  const output = await cluster.cli(['node', 'restart', String(successor.id), '--json']);
  expect(JSON.parse(output)).toEqual({ restarted: [successor.id], killed: [successor.id] });
});

describe('an XA transaction that is prepared during the drain', () => {
  const successorPid = async (): Promise<number | null> => (await cluster.node(successor.id)).pids.mysqld;

  test("commits, and the successor's mysqld keeps running", async () => {
    const connection = await open(READ_WRITE, XA_ACTIVE);
    // The pause is longer than a successor may object for any other reason.
    const result = await switchoverWith(() => run(connection, "XA END '$';XA PREPARE '$';DO SLEEP(3);XA COMMIT '$'"));
    expect(result, result.reason).toMatchObject({ result: 'done', drain: { ended: [] } });
    expect(await successorPid()).toBe(successor.pids.mysqld);
    expect(await rowCount()).toBe(1);
  });

  test('calls the switchover off if it stays prepared, and survives the next one', async () => {
    const connection = await open(READ_WRITE, XA_ACTIVE);
    const result = await switchoverWith(() =>
      run(connection, "XA END '$';XA PREPARE '$'").then(() => connection.end()),
    );
    expect(result).toMatchObject({ result: 'refused', reason: expect.stringContaining('Switch over again') });
    expect(await successorPid()).toBe(successor.pids.mysqld);
    expect(await switchover('1s')).toMatchObject({ result: 'done' });
    await cluster.sql(successor.rw, `XA COMMIT '${connection.threadId}'`);
    expect(await rowCount()).toBe(1);
  });
});
