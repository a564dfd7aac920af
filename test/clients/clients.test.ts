/**
 * Runs real client libraries through the three client ports of one cluster, before and after a switchover, and then
 * their pools during maintenance.
 *
 * PHXSQL_CLIENTS=short leaves out those that need a compiler, and the frameworks. PHXSQL_CLIENTS=rest leaves out
 * what the short form runs in the same way. The tests of this file depend on their order.
 */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import type { Connection } from 'mysql2/promise';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { TestCluster } from '../support/cluster.ts';
import { createConnection } from '../support/mysql-client.ts';
import { Driver, type Reply } from './driver.ts';
import { CLIENTS, FRAMEWORKS, installWordPress, java } from './install.ts';
import { describeMaintenance } from './maintenance.ts';

type PortName = 'rw' | 'ro' | 'split';

const SHORT = process.env['PHXSQL_CLIENTS'] === 'short';
const REST = process.env['PHXSQL_CLIENTS'] === 'rest';
/** Returns cases that both the short and the long form have. */
const unlessRest = <T>(cases: readonly T[]): readonly T[] => (REST ? [] : cases);
/** On a busy CI machine, even a short transaction can outlast the default drain. */
const DRAIN = SHORT ? '[proxy]\ndrain_ms = 4000\n' : '';
const CONFIG = `${DRAIN}[split]\nreads = "replicas"\n`;
const ACCOUNT = { DB_USER: 'app', DB_PASSWORD: 'app password' };
const AWKWARD_TEXT = String.raw`it's "C:\dir", 100% größer 🐬`;
const WHICH_SERVER = '/*phxsql:slave*/ SELECT @@server_id';
const WRITABLE_PORTS = ['rw', 'split'] as const;
const DUPLICATE_KEY = 1062;
const READ_ONLY = 1290;

const clients = CLIENTS.filter(({ compiled }) => (compiled ? !SHORT : !REST)).map((client, index) => ({
  ...client,
  database: `client${index}`,
}));
type TestClient = (typeof clients)[number];
const frameworks = SHORT ? [] : FRAMEWORKS;

let cluster: TestCluster;
let ports: Readonly<Record<PortName, number>>;
let wordPress: readonly string[];
const drivers = new Map<object, Driver>();
const versions: Record<string, string> = {};

beforeAll(async () => {
  // Unlike Promise.all, this does not leave a starting cluster behind when an installation fails.
  const results = await Promise.allSettled([
    TestCluster.start({ config: CONFIG }).then((started) => (cluster = started)),
    REST ? null : installWordPress().then((command) => (wordPress = command)),
    ...clients.map(async (client) => {
      drivers.set(client, new Driver(await client.install(), { ...ACCOUNT, DB_NAME: client.database }));
    }),
    ...frameworks.map(async (each) => {
      drivers.set(each, new Driver(await each.install(), { ...ACCOUNT, DB_NAME: 'client0' }));
    }),
  ]);
  for (const result of results) if (result.status === 'rejected') throw result.reason;
  const { rw, ro, split } = await cluster.master();
  ports = { rw: rw.port, ro: ro.port, split: split?.port ?? 0 };
  const table = `(id INT AUTO_INCREMENT PRIMARY KEY, name VARCHAR(50) UNIQUE, note TEXT, price DECIMAL(8, 2), due DATE)`;
  const statements = [
    `CREATE USER app IDENTIFIED BY '${ACCOUNT.DB_PASSWORD}'`,
    ...[...clients.map(({ database }) => database), 'wordpress'].flatMap((database) => [
      `CREATE DATABASE ${database}`,
      `GRANT ALL ON ${database}.* TO app`,
    ]),
    ...clients.map(({ database }) => `CREATE TABLE ${database}.items ${table}`),
  ];
  await cluster.sql(rw, statements.join(';'));
  await cluster.converged();
});

afterAll(async () => {
  for (const driver of drivers.values()) driver[Symbol.dispose]();
  await cluster?.destroy();
  console.table(versions);
});

const send = (client: object, port: PortName, ...request: readonly (string | number)[]): Promise<Reply> =>
  drivers.get(client)!.send(ports[port], ...request);

async function masterServerId(): Promise<string> {
  const [row] = await cluster.sql((await cluster.master()).rw, 'SELECT @@server_id AS id');
  return String(row?.['id']);
}

/** Writes and reads back, with parameters that the client escapes and with statements that the server prepares. */
async function expectWritesWork(client: TestClient, port: PortName, phase: string): Promise<void> {
  const run = (...request: readonly (string | number)[]): Promise<Reply> => send(client, port, ...request);
  for (const how of ['query', 'execute']) {
    const name = `${phase} ${port} ${how}`;
    const insert = 'INSERT INTO items (name, note, due) VALUES (?, ?, ?)';
    const inserted = await run(how, insert, name, AWKWARD_TEXT, '2030-02-28');
    expect(inserted).toEqual({ affected: 1, insertId: expect.any(Number) });
    const read = (): Promise<Reply> => run(how, 'SELECT id, note, price, due FROM items WHERE name = ?', name);
    const row = (price: string): Reply => ({ rows: [`${inserted.insertId}|${AWKWARD_TEXT}|${price}|2030-02-28`] });
    const setPrice = (price: string): Promise<Reply> =>
      run(how, 'UPDATE items SET price = ? WHERE name = ?', price, name);
    expect(await read()).toEqual(row('NULL'));
    expect(await setPrice('1.25')).toMatchObject({ affected: 1 });
    expect(await run(how, insert, name, '', '2030-01-01')).toMatchObject({ errno: DUPLICATE_KEY });
    for (const [end, price] of [
      ['rollback', '1.25'],
      ['commit', '9.75'],
    ] as const) {
      expect(await run('begin')).not.toHaveProperty('errno');
      expect(await setPrice('9.75')).toMatchObject({ affected: 1 });
      expect(await read()).toEqual(row('9.75'));
      expect(await run(end)).not.toHaveProperty('errno');
      expect(await read()).toEqual(row(price));
    }
  }
  if (client.hasOrm) expect(await run('orm', AWKWARD_TEXT)).toEqual({ rows: [`1|${AWKWARD_TEXT}`] });
}

async function expectReadOnlyPortWorks(client: TestClient, rowCount: number): Promise<void> {
  await cluster.converged();
  for (const how of ['query', 'execute']) {
    const counted = await send(client, 'ro', how, 'SELECT COUNT(*) FROM items WHERE note = ?', AWKWARD_TEXT);
    expect(counted).toEqual({ rows: [String(rowCount)] });
    expect(await send(client, 'ro', how, 'DELETE FROM items WHERE id > ?', 0)).toMatchObject({ errno: READ_ONLY });
  }
}

/** The statement-aware port sends a read to the master while its replica is behind, so it gets several chances. */
async function expectRouting(client: TestClient): Promise<void> {
  const master = await masterServerId();
  const server = async (port: PortName): Promise<string> => {
    const { rows, message } = await send(client, port, 'query', WHICH_SERVER);
    return rows === undefined ? `error: ${message}` : rows[0] === master ? 'master' : 'replica';
  };
  expect([await server('rw'), await server('ro')]).toEqual(['master', 'replica']);
  await expect.poll(() => server('split')).toBe('replica');
}

async function expectReadOnReplica(framework: object): Promise<void> {
  const master = await masterServerId();
  const sql = `/*phxsql:slave*/ SELECT CONCAT(@@server_id = ${master}, ' ', @@time_zone)`;
  await expect.poll(() => send(framework, 'split', 'query', sql), { timeout: 30_000 }).toEqual({ rows: ['0 +05:00'] });
}

async function runWordPress(port: PortName, site: PortName, action: string, title = ''): Promise<unknown> {
  const [program = '', ...args] = [...wordPress, String(ports[port]), `${site}_`, action, title];
  const env = { ...process.env, ...ACCOUNT, DB_NAME: 'wordpress' };
  const { stdout, stderr } = await promisify(execFile)(program, args, { env });
  expect(stdout, stderr).toMatch(/^\{.*\}$/);
  const { version, ...result } = JSON.parse(stdout);
  versions['WordPress'] = version;
  return result;
}

const wordPressSite = (posts: number, newest: string): unknown => ({
  site: 'A test site',
  admin: 'admin',
  posts,
  newest,
  errors: [],
});

describe('before the switchover', () => {
  describe.each(clients)('$name', (client) => {
    it.each(WRITABLE_PORTS)('writes and reads on port %s', (port) => expectWritesWork(client, port, 'before'));
    it('reads and cannot write on port ro', () => expectReadOnlyPortWorks(client, 4));
    it('reaches the right server on each port', async () => {
      await expectRouting(client);
      versions[client.name] = (await send(client, 'rw', 'version')).rows?.[0] ?? '';
    });
    it('changes its session on port split', async () => {
      expect(await send(client, 'split', 'query', "SET time_zone = '+05:00'")).not.toHaveProperty('errno');
    });
  });

  it.each(frameworks)('$name reads on a replica through port split', async (framework) => {
    await send(framework, 'split', 'query', "SET time_zone = '+05:00'");
    await expectReadOnReplica(framework);
  });

  it.each(unlessRest(['REQUIRED', 'DISABLED']))(
    'a timeout of Connector/J ends only its own statement, with sslMode %s',
    async (mode) => {
      const [program = '', ...args] = [...(await java('Timeouts.java')), String(ports.split), mode];
      const { stdout } = await promisify(execFile)(program, args, {
        env: { ...process.env, ...ACCOUNT },
        timeout: 120_000,
      });
      expect(stdout.trim().split('\n')).toEqual(Array.from({ length: 24 }, () => 'cancelled, finished'));
    },
  );

  it.each(unlessRest(WRITABLE_PORTS))('WordPress installs itself and publishes a post on port %s', async (port) => {
    expect(await runWordPress(port, port, 'install', 'Größer 🐬')).toEqual(wordPressSite(2, 'Größer 🐬'));
  });
});

describe.skipIf(SHORT)('pt-kill through another node', () => {
  /** Runs it for six seconds, on the sessions of the database wordpress. */
  async function ptKill(...options: readonly string[]): Promise<void> {
    const { port } = (await cluster.replicas())[0]!.split!;
    const dsn = `h=127.0.0.1,P=${port},u=${ACCOUNT.DB_USER}`;
    const args = [...options, '--match-db=wordpress', '--victims=all', '--interval=1', '--run-time=6', dsn];
    await promisify(execFile)('pt-kill', args, { env: { ...process.env, MYSQL_PWD: ACCOUNT.DB_PASSWORD } });
  }

  async function open(): Promise<Connection> {
    const login = { user: ACCOUNT.DB_USER, password: ACCOUNT.DB_PASSWORD, database: 'wordpress' };
    const connection = await createConnection({ host: '127.0.0.1', port: ports.split, ...login });
    onTestFinished(() => connection.destroy());
    return connection.on('error', () => {});
  }

  it('ends an idle session, and spares one that only reads', async () => {
    const [idle, reader] = [await open(), await open()];
    await idle.query('SELECT 1');
    let done = false;
    const reading = async (): Promise<void> => {
      while (!done) await reader.query('/*phxsql:slave*/ SELECT SLEEP(0.05)');
    };
    await Promise.all([
      reading(),
      ptKill('--idle-time=3', '--match-command=Sleep', '--kill').finally(() => (done = true)),
    ]);
    await reader.query('DO 0');
    await expect(idle.query('DO 0')).rejects.toThrow();
  });

  it('ends a long read on a replica', async () => {
    const reader = await open();
    const sql = '/*phxsql:slave*/ SELECT @@super_read_only AS replica, SLEEP(30) AS killed';
    const [[rows]] = await Promise.all([reader.query(sql), ptKill('--busy-time=2', '--kill-query')]);
    expect(rows).toEqual([{ replica: 1, killed: 1 }]);
  });
});

describe.each(unlessRest(['accounts in the cluster']))('%s', () => {
  it('sessions with an old password do not lock their account, at a replica or anywhere else', async () => {
    const { rw, split } = await cluster.master();
    const policy = 'FAILED_LOGIN_ATTEMPTS 1 PASSWORD_LOCK_TIME 1';
    await cluster.sql(rw, `CREATE USER rotated IDENTIFIED BY 'old' ${policy}`);
    await cluster.converged();
    const session = await cluster.connect(split!, undefined, { user: 'rotated', password: 'old' });
    await cluster.sql(rw, "ALTER USER rotated IDENTIFIED BY 'new'");
    const { nodes } = await cluster.converged();
    await session.query('SELECT 1');
    await session.end();
    for (const { mysql } of nodes) {
      const login = cluster.connect(mysql, undefined, { user: 'rotated', password: 'new' });
      await expect(login.then((connection) => connection.end())).resolves.toBeUndefined();
    }
  });

  it('doctor explains an account that is bound to the address of a client', async () => {
    await cluster.sql((await cluster.master()).rw, "CREATE USER bound@'127.0.0.2'");
    await cluster.converged();
    const output = await cluster.cli(['doctor']).catch(({ stdout }) => stdout);
    expect(output).toMatch(/through a proxy: 'bound'@'127.0.0.2'\.\s+-> MySQL matches user@host against the address/);
  });
});

describe('after a switchover', () => {
  beforeAll(async () => {
    const before = await cluster.master();
    await cluster.cli(['switchover']);
    expect((await cluster.converged()).master).not.toBe(before.id);
  });

  describe.each(clients)('$name', (client) => {
    it('still has its session on port split', async () => {
      expect(await send(client, 'split', 'query', 'SELECT @@time_zone')).toEqual({ rows: ['+05:00'] });
    });
    it.each(['rw', 'ro'] as const)('reconnects on port %s after at most one error', async (port) => {
      const first = await send(client, port, 'query', 'SELECT 1');
      const reply = first.rows === undefined ? await send(client, port, 'query', 'SELECT 1') : first;
      expect(reply).toEqual({ rows: ['1'] });
      // A library that notices the closed connection may log that.
      drivers.get(client)!.stderr = '';
    });
    it.each(WRITABLE_PORTS)('writes and reads on port %s', (port) => expectWritesWork(client, port, 'after'));
    it('reads and cannot write on port ro', () => expectReadOnlyPortWorks(client, 8));
    it('reaches the right server on each port, and has logged no warning', async () => {
      await expectRouting(client);
      expect(drivers.get(client)?.stderr).toBe('');
    });
  });

  it.each(frameworks)('$name still has its session on port split', async (framework) => {
    expect(await send(framework, 'split', 'query', 'SELECT @@time_zone')).toEqual({ rows: ['+05:00'] });
    await expectReadOnReplica(framework);
  });

  it.each(unlessRest(WRITABLE_PORTS))('WordPress publishes on port %s, and shows the post on port ro', async (port) => {
    expect(await runWordPress(port, port, 'post', 'Later')).toEqual(wordPressSite(3, 'Later'));
    await cluster.converged();
    expect(await runWordPress('ro', port, 'read')).toEqual(wordPressSite(3, 'Later'));
  });
});

describeMaintenance(() => cluster, SHORT);
