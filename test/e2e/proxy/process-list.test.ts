// Tests what the process list on the statement-aware port shows of sessions that read on a replica.

import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import type { Connection, ConnectionOptions, RowDataPacket } from 'mysql2/promise';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { eventually } from '../../support/wait.ts';
import type { TestWorker } from '../../unit/proxy/fakes.ts';
import { dial, TwoServers, who } from './two-servers.ts';

const PLAIN = { user: 'plain', password: 'p' };
const OTHER = { user: 'other', password: 'p' };
const LONG_READ = `SELECT name FROM blocked WHERE name <> 'it''s größer \\\\ ${'x'.repeat(100)}'`;
const COLUMNS = 'Id, User, Command, Time, State, Info';

let servers: TwoServers;
/** The sessions come through one node, and the tool through another. */
let sessionsNode: TestWorker;
let toolNode: TestWorker;
const connections: Connection[] = [];

async function connect(proxy: TestWorker, options: ConnectionOptions = {}): Promise<Connection> {
  const connection = (await dial(proxy, options)).on('error', () => {});
  connections.push(connection);
  return connection;
}

const rowsOf = async (tool: Connection, sql: string, how: 'query' | 'execute' = 'query'): Promise<RowDataPacket[]> =>
  (await (how === 'query' ? tool.query<RowDataPacket[]>(sql) : tool.execute<RowDataPacket[]>(sql)))[0];

type Session = Readonly<{ connection: Connection; id: number }>;
let idle: Session;
let busy: Session;
let waiting: Session;
let longRead: Promise<unknown>;

beforeAll(async () => {
  servers = await TwoServers.start();
  await servers.both(`CREATE USER plain IDENTIFIED BY 'p', other IDENTIFIED BY 'p'; GRANT SELECT ON d.* TO plain, other;
    CREATE TABLE d.blocked LIKE d.who; CREATE TABLE d.processlist SELECT * FROM d.who;
    CREATE USER phxsql_proxy IDENTIFIED BY 'own'; GRANT SELECT ON mysql.user TO phxsql_proxy;
    GRANT SELECT ON performance_schema.session_connect_attrs TO phxsql_proxy;
    GRANT SELECT ON performance_schema.threads TO phxsql_proxy`);
  sessionsNode = await servers.proxy({ ownPasswords: () => ['own'] });
  toolNode = await servers.proxy({ ownPasswords: () => ['own'] });
  const open = async (): Promise<Session> => {
    const connection = await connect(sessionsNode, PLAIN);
    const id = Number(await who(connection, 'SELECT CONNECTION_ID() AS name'));
    expect(await who(connection)).toBe('slave');
    return { connection, id };
  };
  [idle, busy, waiting] = [await open(), await open(), await open()];
  // The servers' lists have to be longer than the port's other answers.
  for (let i = 0; i < 20; i += 1) await who(await connect(sessionsNode));
  await servers.replica.query('SET GLOBAL super_read_only = OFF');
  await (await connect(toolNode, { port: servers.replica.port })).query('LOCK TABLES blocked WRITE');
  longRead = waiting.connection.query(LONG_READ).catch(({ errno }) => errno);
  const old = "SELECT 1 FROM information_schema.processlist WHERE USER = 'plain' AND TIME >= 3";
  await eventually('the sessions to be 3 s old', async () => (await servers.replica.query(old)).length === 3);
});
afterAll(async () => {
  for (const connection of connections) connection.destroy();
  await Promise.all([sessionsNode, toolNode].map((proxy) => proxy?.[Symbol.asyncDispose]()));
  await servers?.[Symbol.asyncDispose]();
});

const rowOf = (rows: readonly RowDataPacket[], { id }: Session): RowDataPacket | undefined =>
  rows.find((row) => row['Id'] === id);

/** On a busy machine, the replica may need longer than the port waits for it. */
const answeredList = (list: () => Promise<RowDataPacket[]>): Promise<RowDataPacket[]> =>
  eventually('a list with the answer of the replica', async () => {
    const rows = await list();
    return !JSON.stringify(rows).includes('did not answer') && rows;
  });

describe.each(['query', 'execute'] as const)('the process list through another node, by %s', (how) => {
  it.each([
    'SHOW FULL PROCESSLIST',
    'show processlist;',
    `SELECT ${COLUMNS} FROM information_schema.processlist`,
    `SELECT ${COLUMNS} FROM \`performance_schema\`.\`processlist\` p WHERE p.user = 'plain' ORDER BY p.id`,
  ])('%s shows the reads on the replica', async (sql) => {
    const tool = await connect(toolNode);
    const rows = await answeredList(async () => {
      await who(busy.connection);
      return rowsOf(tool, sql, how);
    });
    const Info = sql.startsWith('show') ? LONG_READ.slice(0, 100) : LONG_READ;
    expect(rowOf(rows, waiting)).toMatchObject({ Command: 'Query', State: 'Waiting for table metadata lock', Info });
    expect(rowOf(rows, idle)).toMatchObject({ Command: 'Sleep', Info: null });
    for (const old of [idle, waiting]) expect(rowOf(rows, old)?.['Time']).toBeGreaterThanOrEqual(3);
    expect(rowOf(rows, busy)?.['Time']).toBeLessThan(rowOf(rows, idle)?.['Time'] - 1);
    expect(await who(tool)).toBe('slave');
    expect(toolNode.worker.stats.split?.tied).toEqual({});
  });

  it('applies conditions to what it shows, and names the columns as MySQL does', async () => {
    const options = { database: 'information_schema' };
    const [tool, stock] = [
      await connect(toolNode, options),
      await connect(toolNode, { ...options, port: servers.master.port }),
    ];
    onTestFinished(async () => void (await tool.query('USE d')));
    const running = "SELECT processlist.id FROM processlist WHERE user = 'plain' AND command <> 'Sleep'";
    await expect.poll(() => rowsOf(tool, running, how)).toEqual([{ id: waiting.id }]);
    for (const sql of [
      'SHOW PROCESSLIST',
      'SELECT * FROM PROCESSLIST',
      'SELECT * FROM performance_schema.processlist',
      'SELECT information_schema.processlist.id FROM information_schema.processlist',
      'SELECT user, COUNT(*) FROM (SELECT 1) one, information_schema.processlist AS a GROUP BY user',
      'SELECT * FROM d.processlist',
    ])
      expect(Object.keys((await rowsOf(tool, sql, how))[0]!), sql).toEqual(
        Object.keys((await rowsOf(stock, sql, how))[0]!),
      );
  });
});

it('an account learns nothing about sessions that MySQL hides from it, even if it sends their attribute', async () => {
  const connectAttributes = { phxsql_session: String(waiting.connection.threadId) };
  const impostor = await connect(toolNode, { ...OTHER, port: servers.master.port, connectAttributes });
  onTestFinished(() => impostor.end());
  const tool = await connect(toolNode, OTHER);
  for (const sql of [
    'SHOW FULL PROCESSLIST',
    'SELECT * FROM information_schema.processlist',
    'SELECT @phxsql_replica_activity',
  ])
    expect(JSON.stringify(await rowsOf(tool, sql)), sql).not.toMatch(/plain|blocked/);
  const owner = await connect(toolNode, PLAIN);
  expect(rowOf(await answeredList(() => rowsOf(owner, 'SHOW FULL PROCESSLIST')), waiting)?.['Info']).toBe(LONG_READ);
});

it('no session counts as idle while a replica does not answer', async () => {
  await using silent = createServer((socket) => void socket.on('error', () => {}).resume()).listen(0, '127.0.0.1');
  await once(silent, 'listening');
  await using proxy = await servers.proxy({ ownPasswords: () => ['own'] });
  proxy.replicas({ node: 2, port: servers.replica.port }, { node: 3, port: (silent.address() as AddressInfo).port });
  const rows = await rowsOf(await connect(proxy), 'SHOW PROCESSLIST');
  expect(rowOf(rows, idle)).toMatchObject({
    Command: 'Sleep',
    Time: 0,
    State: expect.stringMatching(/did not answer/),
  });
});

it('KILL QUERY with the id from the list ends the read on the replica', async () => {
  await (await connect(toolNode, PLAIN)).query(`KILL QUERY ${waiting.id}`);
  expect(await longRead).toBe(1317);
}, 30_000);
