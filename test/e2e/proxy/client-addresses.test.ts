/** No client gets an account through a port that its own address would not get on the server itself. */

import { readFileSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import type { Connection, ConnectionOptions } from 'mysql2/promise';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { silentLogger } from '../../../base/ports.ts';
import { DEFAULT_SPLIT_LIMITS } from '../../../proxy/split/host.ts';
import type { ProxyWorkerOptions } from '../../../proxy/worker.ts';
import { DEFAULT_SPLIT_SETTINGS } from '../../support/fakes/split-settings.ts';
import { createConnection } from '../../support/mysql-client.ts';
import { eventually } from '../../support/wait.ts';
import { TestWorker } from '../../unit/proxy/fakes.ts';
import { account, TwoServers, who } from './two-servers.ts';

const CLIENT = '127.0.0.5';
const OUTSIDER = '127.0.9.9';
const BALANCER = '127.0.0.77';
const TLS = { ssl: { rejectUnauthorized: false } };
const CURRENT_USER = 'SELECT CURRENT_USER() AS name';
const OTHER_ACCOUNT = /^1045 .*MySQL sees the address of the proxy, 127\.0\.0\.1, .* such as '%'/;

type Way = Readonly<{ port: 'rw' | 'ro' | 'split'; passes?: boolean; options: ConnectionOptions }>;
const WAYS: readonly Way[] = [{}, TLS].flatMap((options) => [
  { port: 'rw', options },
  { port: 'ro', options },
  { port: 'ro', passes: true, options },
  { port: 'split', options },
]);

let servers: TwoServers;
let proxy: TestWorker;
/** Its read-only port passes all clients through. */
let passing: TestWorker;
let failures: Readonly<Record<string, unknown>>[] = [];

async function startProxy(passThroughFrom: readonly string[], password = 'own'): Promise<TestWorker> {
  const own = {
    limits: { ...DEFAULT_SPLIT_LIMITS, writeWaitMs: password === 'own' ? 8000 : 300 },
    settings: { ...DEFAULT_SPLIT_SETTINGS, ownPasswords: () => [password] },
  };
  const log: ProxyWorkerOptions['log'] = {
    ...silentLogger,
    warn: (message, fields = {}) => void (message === 'a login failed' && failures.push(fields)),
  };
  const readers = { ...own, masterStandsIn: true, passThroughFrom };
  const options = { split: own, ownLogin: own, readers, headersFrom: [BALANCER], log };
  const started = await TestWorker.start({ writeWaitMs: own.limits.writeWaitMs }, options);
  started.master(1, servers.master.port, 1, 3_600_000);
  started.replicas({ node: 2, port: servers.replica.port });
  return started;
}

beforeAll(async () => {
  servers = await TwoServers.start();
  await servers.both(`CREATE USER phxsql_proxy IDENTIFIED BY 'own'; GRANT SELECT ON mysql.user TO phxsql_proxy;
    GRANT SELECT ON performance_schema.threads TO phxsql_proxy;
    GRANT SELECT ON performance_schema.session_connect_attrs TO phxsql_proxy`);
  await servers.replicate();
  await restartProxies();
});
afterAll(async () => {
  for (const each of [proxy, passing, servers]) await each?.[Symbol.asyncDispose]();
});

/** New workers have not used up their lines for failed logins. */
async function restartProxies(): Promise<void> {
  for (const each of [proxy, passing]) await each?.[Symbol.asyncDispose]();
  [proxy, passing] = [await startProxy([]), await startProxy(['127.0.0.0/8'])];
}

/** The accounts exist until the test ends. Each is a name, followed by its options. */
async function createAccounts(...accounts: readonly string[]): Promise<void> {
  const names = accounts.map((each) => each.split(' ')[0]);
  onTestFinished(() => servers.both(`DROP USER ${names.join()}`));
  await servers.both(accounts.map((each) => `CREATE USER ${each.replace(/ |$/, " IDENTIFIED BY 'p' ")}`).join(';'));
}

const portOf = ({ port, passes }: Way): number => (passes ? passing : proxy).worker.ports[port];

async function open(port: number, from: string, options: ConnectionOptions): Promise<Connection> {
  const isLocal = from.startsWith('127.');
  const stream = connect({ host: '127.0.0.1', port, localAddress: isLocal ? from : BALANCER });
  if (!isLocal) stream.write(`PROXY TCP6 ${from} ::1 5000 3306\r\n`);
  onTestFinished(() => void stream.destroy());
  return (await createConnection({ stream, password: 'p', ...options })).on('error', () => {});
}

const errorText = (error: unknown): string => `${(error as { errno: number }).errno} ${(error as Error).message}`;

/** Returns the account that a login gets, or its error. */
const accountAt = (port: number, from: string, options: ConnectionOptions): Promise<string> =>
  open(port, from, options)
    .then((connection) => who(connection, CURRENT_USER).finally(() => connection.end()))
    .catch(errorText);

const changeTo = (connection: Connection, user: string): Promise<string> =>
  connection
    .changeUser({ user, password: 'p' })
    .then(() => who(connection, CURRENT_USER))
    .catch(errorText);

/** Without `expected`, each way must give what the server itself gives that address. */
async function expectOnAllWays(from: string, user: string, expected?: RegExp): Promise<void> {
  const direct = expected ?? (await accountAt(servers.master.port, from, { user }));
  for (const way of WAYS) {
    const what = `${user} from ${from}, ${JSON.stringify(way)}`;
    expect(await accountAt(portOf(way), from, { user, ...way.options }), what).toMatch(direct);
    const connection = await open(portOf(way), from, { ...account, ...way.options });
    expect(await changeTo(connection, user), `change to ${what}`).toMatch(direct);
    connection.destroy();
  }
}

const certificate = (): ConnectionOptions => {
  const [cert, key] = ['cert', 'key'].map((name) => readFileSync(join(servers.master.datadir, `client-${name}.pem`)));
  return { user: 'signed', ssl: { ...TLS.ssl, cert: cert!, key: key! } };
};

describe('the host of an account', () => {
  it("admits only the node's own loopback if it is 127.0.0.1", async () => {
    await createAccounts("a@'127.0.0.1'");
    for (const from of ['127.0.0.1', CLIENT]) await expectOnAllWays(from, 'a');
    // MySQL drops these quotes.
    for (const way of WAYS)
      expect(await accountAt(portOf(way), CLIENT, { user: "'a'", ...way.options })).toMatch(/^1045 .*without quotes/);
  });

  it('counts from the next login on, although no host has mattered to the last one', async () => {
    await restartProxies();
    const { split } = proxy.worker.ports;
    expect(await accountAt(split, CLIENT, account)).toBe('app@%');
    await createAccounts("a@'127.0.0.1'");
    expect(await accountAt(split, CLIENT, { user: 'a' })).toMatch(/^1045 /);
  });

  it.each(['127.0.0.%', '127.0.0.0/255.255.255.0'])("admits no outsider to the nodes' subnet %s", async (host) => {
    await createAccounts(`n@'${host}'`);
    for (const from of [CLIENT, OUTSIDER]) await expectOnAllWays(from, 'n');
  });

  it('is not passed over if it is locked or anonymous, and is explained if it cannot be had', async () => {
    await createAccounts(`e@'${CLIENT}' ACCOUNT LOCK`, "e@'%'", `own@'${CLIENT}'`, "''@'127.0.8.%'");
    for (const user of ['e', 'own']) await expectOnAllWays(CLIENT, user, OTHER_ACCOUNT);
    await expectOnAllWays(OUTSIDER, 'e');
    for (const way of WAYS)
      expect(await accountAt(portOf(way), '127.0.8.1', { user: 'e', ...way.options })).toMatch(OTHER_ACCOUNT);
  });

  it('is compared with the address in a PROXY header, however that is spelt', async () => {
    await createAccounts("e@'2001:db8::7' ACCOUNT LOCK", "e@'192.0.2.0/24' ACCOUNT LOCK", "e@'%'");
    for (const from of ['2001:DB8:0:0::7', '::ffff:c000:207']) await expectOnAllWays(from, 'e', OTHER_ACCOUNT);
    await expectOnAllWays('2001:db8::8', 'e', /^e@%$/);
  });

  it('leaves certificates alone as long as MySQL itself refuses the wrong names', async () => {
    await createAccounts('signed REQUIRE X509', `own@'${CLIENT}'`, "a@'127.0.0.1'");
    const { rw } = proxy.worker.ports;
    expect(await accountAt(rw, CLIENT, certificate())).toBe('signed@%');
    for (const user of ['own', 'a']) await expectOnAllWays(CLIENT, user, /^1045 /);
    await createAccounts("n@'127.0.0.%'");
    await expectOnAllWays(OUTSIDER, 'n');
    expect(await accountAt(rw, OUTSIDER, certificate())).toMatch(/^1045 .*certificate.*phxsql doctor/);
  });

  it('holds for sessions that are older than the account', async () => {
    await restartProxies();
    const { rw, split } = proxy.worker.ports;
    const plain = await open(rw, CLIENT, account);
    const parsed = await open(split, CLIENT, { ...account, ...TLS });
    const bystander = await open(rw, CLIENT, { ...account, ...TLS });
    const unread = [
      await open(rw, CLIENT, { ...account, ...TLS }),
      await open(rw, CLIENT, { ...account, compress: true }),
    ];
    await createAccounts("a@'127.0.0.1'");
    failures = [];
    for (const connection of [plain, parsed]) expect(await changeTo(connection, 'a')).toMatch(/^1045 /);
    for (const connection of unread)
      await eventually('the end of the session', async () => (await changeTo(connection, 'a')) !== 'a@127.0.0.1');
    expect(failures).toMatchObject(Array(4).fill({ address: CLIENT, user: 'a', errno: 1045 }));
    expect(await who(bystander, CURRENT_USER)).toBe('app@%');
  });

  it('holds at the next master', async () => {
    await createAccounts("e@'%'");
    await using failing = await startProxy([]);
    const session = await open(failing.worker.ports.split, CLIENT, { user: 'e' });
    await createAccounts("e@'127.0.0.1'");
    failing.replicas();
    failing.master(2, servers.replica.port, 2);
    await expect(who(session, CURRENT_USER)).rejects.toThrow(/MySQL sees the address of the proxy/);
  });

  it('is not taken on trust while the accounts cannot be read', async () => {
    await using blind = await startProxy([], 'wrong');
    for (const port of [blind.worker.ports.rw, blind.worker.ports.split]) {
      expect(await accountAt(port, CLIENT, account)).toMatch(/^1053 .*phxsql_proxy cannot read mysql.user/);
      expect(await accountAt(port, '127.0.0.1', account)).toBe('app@%');
    }
  });
});

it('FAILED_LOGIN_ATTEMPTS counts on all ports together, and blocks on each', async () => {
  await createAccounts('b FAILED_LOGIN_ATTEMPTS 3 PASSWORD_LOCK_TIME 1');
  const { rw, ro, split } = proxy.worker.ports;
  expect(await accountAt(ro, CLIENT, { user: 'b' })).toBe('b@%');
  for (const port of [ro, rw, split]) await accountAt(port, CLIENT, { user: 'b', password: 'wrong' });
  for (const way of WAYS) {
    const result = await accountAt(portOf(way), '127.0.0.1', { user: 'b', ...way.options });
    // Inside TLS that is passed through, the connection can only be closed.
    expect(result, JSON.stringify(way)).toMatch(way.passes ? /only the master knows|Connection lost/ : /^3955 /);
  }
});

it('the log has each failed login with its address, and no other', async () => {
  await restartProxies();
  const older = { ssl: { ...TLS.ssl, maxVersion: 'TLSv1.2' } };
  for (const [i, way] of [...WAYS, { port: 'rw', options: older } as const].entries()) {
    const address = `127.0.7.${i + 1}`;
    failures = [];
    expect(await accountAt(portOf(way), address, { ...account, ...way.options, database: 'd' })).toBe('app@%');
    for (const user of ['app', 'nobody']) await accountAt(portOf(way), address, { user, ...way.options });
    const logged = (): unknown[] => failures.filter((each) => each['address'] === address).map(({ user }) => user);
    const isUnread = 'ssl' in way.options && (way.port === 'rw' || 'passes' in way);
    await expect.poll(logged).toEqual(isUnread ? [undefined, undefined] : ['app', 'nobody']);
  }
});

it.each(['query', 'execute'] as const)("the process list shows the client's address, by %s", async (how) => {
  const client = await open(proxy.worker.ports.split, '2001:db8::9', account);
  const id = Number(await who(client, 'SELECT CONNECTION_ID() AS name'));
  const tool = await open(proxy.worker.ports.split, CLIENT, account);
  const table = (schema: string): string => `SELECT Id, Host FROM ${schema}.processlist WHERE Host LIKE '2001:%'`;
  for (const sql of ['SHOW PROCESSLIST', table('information_schema'), table('performance_schema')]) {
    const [rows] = await (how === 'query' ? tool.query(sql) : tool.execute(sql));
    expect(rows, sql).toContainEqual(expect.objectContaining({ Id: id, Host: '2001:db8::9:5000' }));
  }
});
