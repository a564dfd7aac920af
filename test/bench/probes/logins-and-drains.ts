/**
 * Measures what the ports add to the logins of a pool, and what a drain adds to a transaction:
 *
 *   node test/bench/probes/logins-and-drains.ts [--only logins|drains] [--checkout DIR] [--rounds 3]
 *       [--connections 1000] [--at-once 100] [--statements 618] [--lengths 20]
 *
 * A pool opens its connections from one address and sends nothing on them. Its rate is compared with that at mysqld's
 * own port. A transaction of single-row statements, with that many different lengths, runs as usual and then while a
 * switchover waits for it. Each ratio is the median of the rounds' ratios. `--checkout` measures another build first.
 */
import { once } from 'node:events';
import { join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import type { Connection, ConnectionOptions } from 'mysql2/promise';
import type { HostPort, TestCluster } from '../../support/cluster.ts';
import { TEST_ROOT_PASSWORD } from '../../support/evidence/node-logs.ts';
import { createConnection } from '../../support/mysql-client.ts';
import { eventually } from '../../support/wait.ts';
import { machine } from '../machine.ts';
import { median } from '../matrix.ts';
import { startCluster } from '../start-cluster.ts';

/** A slow pool is stopped after this time, and its rate so far counts. */
const OPENING_MS_MAX = 6000;
const WARM_UP_CONNECTIONS = 100;
const ER_CON_COUNT_ERROR = 1040;
const tls = (maxVersion: string) => ({ ssl: { rejectUnauthorized: false, maxVersion } });
const KINDS: Readonly<Record<string, ConnectionOptions>> = {
  plain: {},
  'TLS 1.3': tls('TLSv1.3'),
  'TLS 1.2': tls('TLSv1.2'),
  compressed: { compress: true },
};

const text = (value: string) => ({ type: 'string', default: value }) as const;
const { values: flags } = parseArgs({
  options: {
    only: text(''),
    checkout: text(''),
    rounds: text('3'),
    connections: text('1000'),
    'at-once': text('100'),
    statements: text('618'),
    lengths: text('20'),
  },
});

type Sample = Readonly<{ name: string; value: number; reference: number }>;

async function dial({ host, port }: HostPort, kind: ConnectionOptions): Promise<Connection> {
  const login = { user: 'root', password: TEST_ROOT_PASSWORD, database: 'd', connectTimeout: 60_000 };
  return (await createConnection({ host, port, ...login, ...kind })).on('error', () => {});
}

function unlessRefused(error: Readonly<{ errno?: number }>): void {
  if (error.errno !== ER_CON_COUNT_ERROR) throw error;
}

async function loginsPerSecond(cluster: TestCluster, at: HostPort, kind: ConnectionOptions, count: number) {
  const pool: Connection[] = [];
  const began = performance.now();
  let left = count;
  const open = async (): Promise<void> => {
    while (left > 0 && performance.now() - began < OPENING_MS_MAX) {
      left -= 1;
      // A refused connection does not count.
      await dial(at, kind).then((connection) => pool.push(connection), unlessRefused);
    }
  };
  await Promise.all(Array.from({ length: Number(flags['at-once']) }, open));
  const rate = (1000 * pool.length) / (performance.now() - began);
  await Promise.all(pool.map((connection) => connection.end()));
  for (const { id } of (await cluster.status()).nodes) {
    const sql = "SELECT 1 FROM performance_schema.threads WHERE PROCESSLIST_USER = 'root' LIMIT 1";
    await eventually('the pool has left', async () => (await cluster.adminQuery(id, sql)).length === 0);
  }
  return rate;
}

async function logins(cluster: TestCluster, count = Number(flags.connections)): Promise<Sample[]> {
  const { mysql, rw, ro, split } = await cluster.healthyMaster();
  const samples: Sample[] = [];
  for (const [name, kind] of Object.entries(KINDS)) {
    const reference = await loginsPerSecond(cluster, mysql, kind, count);
    for (const [port, at] of Object.entries({ 'read-write': rw, 'read-only': ro, 'statement-aware': split! })) {
      samples.push({ name: `${port}, ${name}`, value: await loginsPerSecond(cluster, at, kind, count), reference });
    }
  }
  return samples;
}

/** Finishes the transaction that is open. */
async function transactionMs(connection: Connection, id: number): Promise<number> {
  const began = performance.now();
  for (let i = 0; i < Number(flags.statements); i += 1) {
    const note = 'x'.repeat(i % Number(flags.lengths));
    await connection.query(`INSERT INTO t VALUES (${id}, 0) ON DUPLICATE KEY UPDATE n = n + 1 /* ${note} */`);
  }
  await connection.commit();
  return performance.now() - began;
}

async function drains(cluster: TestCluster): Promise<Sample[]> {
  const { rw, split } = await cluster.healthyMaster();
  const sessions: Readonly<{ name: string; connection: Connection; reference: number }>[] = [];
  for (const [port, at] of Object.entries({ 'read-write': rw, 'statement-aware': split! })) {
    for (const [name, kind] of Object.entries(KINDS)) {
      const connection = await dial(at, kind);
      const usual: number[] = [];
      for (let i = 0; i < 3; i += 1) {
        await connection.beginTransaction();
        usual.push(await transactionMs(connection, sessions.length));
      }
      sessions.push({ name: `${port}, ${name}`, connection, reference: median(usual) });
    }
  }
  for (const { connection } of sessions) await connection.beginTransaction();
  // The drain has begun when it closes an idle connection.
  const hasBegun = once(await dial(rw, {}), 'error');
  const switched = cluster.cli(['switchover', '--drain', '60', '--timeout', '150', '--yes']);
  await Promise.race([hasBegun, switched]);
  const samples: Sample[] = [];
  for (const [id, { name, connection, reference }] of sessions.entries()) {
    samples.push({ name, value: await transactionMs(connection, id), reference });
  }
  await switched;
  for (const { connection } of sessions) connection.destroy();
  return samples;
}

async function report(title: string, round: () => Promise<Sample[]>): Promise<void> {
  const samples: Sample[] = [];
  for (let i = 0; i < Number(flags.rounds); i += 1) samples.push(...(await round()));
  const rows = [...Map.groupBy(samples, ({ name }) => name)].map(([name, own]) => {
    const ratios = own.map(({ value, reference }) => Number((value / reference).toFixed(2)));
    return {
      name,
      value: Math.round(median(own.map(({ value }) => value))),
      reference: Math.round(median(own.map(({ reference }) => reference))),
      ratio: median(ratios),
      rounds: ratios.join(' '),
    };
  });
  console.log(title);
  console.table(rows);
}

console.log(machine());
for (const checkout of flags.checkout === '' ? [''] : [flags.checkout, '']) {
  const build = checkout === '' ? {} : { program: join(resolve(checkout), 'bin/phxsql.js') };
  await using cluster = await startCluster({ longLease: true, ...build });
  const { rw } = await cluster.healthyMaster();
  await cluster.sql(rw, 'CREATE DATABASE d; CREATE TABLE d.t (id INT PRIMARY KEY, n INT)');
  await cluster.converged();
  const name = checkout || 'This build';
  if (flags.only !== 'drains') {
    await logins(cluster, WARM_UP_CONNECTIONS);
    await report(`${name}: logins a second, and at mysqld's own port`, () => logins(cluster));
  }
  if (flags.only !== 'logins') await report(`${name}: milliseconds in a drain, and as usual`, () => drains(cluster));
}
