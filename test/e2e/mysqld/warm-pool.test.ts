// Warms the buffer pool of a real mysqld, and waits for it to be reloaded.

import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { internalLogin } from '../../../base/accounts.ts';
import { nodeId } from '../../../base/brands.ts';
import { connectToMysql } from '../../../base/system/mysql-connection.ts';
import { planWarming } from '../../../cli/commands/warm/hot-indexes.ts';
import { untilPoolIsLoaded } from '../../../cli/commands/warm/pool-reload.ts';
import { openPoolSession } from '../../../cli/commands/warm/pool-session.ts';
import { warmPool } from '../../../cli/commands/warm/warm-pool.ts';
import type { Query } from '../../../mysqld/mysqld-admin.ts';
import { ReadServer, SECURITY } from '../../support/read-server.ts';
import { eventually } from '../../support/wait.ts';

const TABLES: Readonly<Record<string, string>> = {
  plain: ', PRIMARY KEY (id), KEY by_pad (pad))',
  '`Bücher-ü`': ', PRIMARY KEY (id))',
  keyless: ', KEY (id))',
  parts: ', PRIMARY KEY (id)) PARTITION BY HASH (id) PARTITIONS 2',
  dropped: ', PRIMARY KEY (id))',
};
const HOT_QUERIES = [
  ...['plain', '`Bücher-ü`', 'keyless'].map((name) => `SELECT SUM(LENGTH(pad)) FROM ${name} USE INDEX ()`),
  "SELECT SUM(id) FROM plain FORCE INDEX (by_pad) WHERE pad > ''",
];

const stack = new AsyncDisposableStack();
let server: ReadServer;
let query: Query;

const status = async (name: string): Promise<string> =>
  String((await query(`SHOW GLOBAL STATUS LIKE 'Innodb_${name}'`))[0]?.['Value']);

async function pagesReadByHotQueries(): Promise<number> {
  const before = Number(await status('pages_read'));
  await server.admin.query(HOT_QUERIES.join(';'));
  return Number(await status('pages_read')) - before;
}

/** Reads a table that is larger than the pool, in such a way that it pushes out everything else. */
async function evict(): Promise<void> {
  await server.admin.query(`SET GLOBAL innodb_old_blocks_time = 0; ${'SELECT SUM(LENGTH(pad)) FROM huge;'.repeat(3)}
    SET GLOBAL innodb_old_blocks_time = DEFAULT`);
}

beforeAll(async () => {
  server = stack.use(await ReadServer.start());
  // InnoDB frees this many pages every second. The default is a quarter of this small pool, and would take hot pages.
  await server.admin.query('SET GLOBAL innodb_lru_scan_depth = 100');
  const fill = (name: string, rows: number, bytes: number): string => `INSERT INTO ${name}
    WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ${rows}) SELECT i, LPAD(i, ${bytes}, '0') FROM n;
    ANALYZE TABLE ${name}`;
  await server.admin.query(`CREATE DATABASE \`my-shop\`; USE \`my-shop\`; SET cte_max_recursion_depth = 20000;
    CREATE TABLE huge (id INT PRIMARY KEY, pad VARCHAR(6000)); ${fill('huge', 10_000, 6000)}`);
  for (const [name, rest] of Object.entries(TABLES))
    await server.admin.query(`CREATE TABLE ${name} (id INT, pad VARCHAR(500) ${rest}; ${fill(name, 3000, 500)}`);
  const address = { id: nodeId(1), host: '127.0.0.1', rw: 0, ro: 0, dump: 0, rpc: 0, http: 0, mysql: server.port };
  ({ query } = stack.use(await openPoolSession(address, SECURITY, 60_000)));
});
afterAll(() => stack.disposeAsync());

test("a warmed server answers the master's hot queries from memory", async () => {
  await evict();
  const coldPages = await pagesReadByHotQueries();
  expect(coldPages).toBeGreaterThan(350);
  await server.admin.query('SELECT SUM(id) FROM dropped');
  const { indexes, leftOutPages } = await planWarming(query, query);
  expect(indexes.map(({ table }) => table)).not.toContain('huge');
  expect(leftOutPages).toBeGreaterThan(0);
  // The server answers as the master, and then becomes its own cold successor.
  const asMaster: Query = async (sql) => {
    const rows = await query(sql);
    await server.admin.query('DROP TABLE dropped');
    await evict();
    return rows;
  };
  const lines: string[] = [];
  await warmPool(asMaster, query, 60_000, (line) => lines.push(line));
  expect(lines.join()).toContain('Partitioned tables are left out');
  // InnoDB's background threads read a few pages too. Each of the indexes has at least 90.
  expect(await pagesReadByHotQueries()).toBeLessThan(40);
});

test('warming ends at its time limit', async () => {
  const lines: string[] = [];
  await warmPool(query, query, 0, (line) => lines.push(line));
  expect(lines.join('\n')).toMatch(/Read 0\.0 MiB of .*\nThe time for warming is over/);
});

test('a restart waits while the pool is loading, but only up to its limit', async () => {
  await server.admin.query('SET GLOBAL innodb_buffer_pool_dump_now = ON');
  await eventually('the dump', async () => /completed/.test(await status('buffer_pool_dump_status')));
  // While clients write, InnoDB loads only innodb_io_capacity pages a second.
  await server.admin.query('SET GLOBAL innodb_io_capacity = 100');
  const whileWriting: Query = async (sql) => {
    await server.admin.query('UPDATE plain SET pad = RAND() WHERE id = 1');
    return await query(sql);
  };
  const lines: string[] = [];
  await eventually('a wait that ends at its limit', async () => {
    await server.admin.query('SET GLOBAL innodb_buffer_pool_load_now = ON');
    await untilPoolIsLoaded(whileWriting, 0, (line) => lines.push(line));
    return lines.length > 0;
  });
  expect(lines).toEqual(['its buffer pool is still loading after 0 ms, and the restart goes on']);
  await untilPoolIsLoaded(query, 60_000, () => {});
  expect(await status('buffer_pool_load_status')).toContain('completed');
});

test('a session opens on a server that requires TLS and still has the passwords of the old secret', async () => {
  const address = { id: nodeId(1), host: '127.0.0.1', rw: 0, ro: 0, dump: 0, rpc: 0, http: 0, mysql: server.port };
  await server.admin.query('SET GLOBAL require_secure_transport = ON');
  onTestFinished(async () => void (await server.admin.query('SET GLOBAL require_secure_transport = OFF')));
  const rotating = { ...SECURITY, clusterSecret: 'n'.repeat(64), otherSecrets: [SECURITY.clusterSecret] };
  using session = await openPoolSession(address, rotating, 60_000);
  expect(await session.query("SHOW SESSION STATUS LIKE 'Ssl_version'")).toMatchObject([
    { Value: expect.stringMatching(/^TLS/) },
  ]);
  // A user who has ruled TLS out gets MySQL's refusal.
  const login = { host: address.host, port: server.port, ...internalLogin(SECURITY, 'verify') };
  await expect(connectToMysql({ ...login, neverTls: true })).rejects.toMatchObject({ errno: 3159 });
});
