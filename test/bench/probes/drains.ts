/**
 * Measures what a drain adds to a transaction:
 *
 *   node test/bench/probes/drains.ts [--checkout DIR] [--rounds 3] [--statements 618] [--lengths 20]
 *
 * A transaction of single-row statements, with that many different lengths, runs as usual and then while a switchover
 * waits for it. Each ratio is the median of the rounds' ratios. `--checkout` measures another build first.
 */
import { once } from 'node:events';
import { join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import type { Connection, ConnectionOptions } from 'mysql2/promise';
import type { HostPort, TestCluster } from '../../support/cluster.ts';
import { TEST_ROOT_PASSWORD } from '../../support/evidence/node-logs.ts';
import { createConnection } from '../../support/mysql-client.ts';
import { machine } from '../machine.ts';
import { median } from '../matrix.ts';
import { startCluster } from '../start-cluster.ts';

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
    checkout: text(''),
    rounds: text('3'),
    statements: text('618'),
    lengths: text('20'),
  },
});

type Sample = Readonly<{ name: string; value: number; reference: number }>;

async function dial({ host, port }: HostPort, kind: ConnectionOptions): Promise<Connection> {
  const login = { user: 'root', password: TEST_ROOT_PASSWORD, database: 'd', connectTimeout: 60_000 };
  return (await createConnection({ host, port, ...login, ...kind })).on('error', () => {});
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
  await report(`${name}: milliseconds in a drain, and as usual`, () => drains(cluster));
}
