/**
 * Measures what ShardingSphere-Proxy adds to a query, and the CPU time that a transaction costs the engine and each
 * shard. It runs the two clusters of examples/shards:
 *
 *   node test/bench/probes/shards.ts [--seconds 10] [--clients 8]
 *
 * Each workload is warmed up for that many seconds. It then runs with one client for its latency, and with several for
 * its CPU time. The direct workloads use shard a without the engine, and are the baseline.
 */
import { randomInt } from 'node:crypto';
import { parseArgs } from 'node:util';
import type { Connection } from 'mysql2/promise';
import { columns } from '../../../cli/status-text.ts';
import { LocalShards } from '../../../examples/shards/local-shards.ts';
import { ACCOUNTS, type Placement } from '../../../examples/shards/shop.ts';
import { connect, type Login } from '../../../examples/shards/sql.ts';
import { transfer } from '../../../examples/shards/transfers.ts';
import { allPids } from '../../../observe/pids/pids-file.ts';
import { TestCluster } from '../../support/cluster.ts';
import { loadAverage } from '../machine.ts';
import { cpuSeconds } from '../proc-usage.ts';

const { values: flags } = parseArgs({
  options: { seconds: { type: 'string', default: '10' }, clients: { type: 'string', default: '8' } },
});

type Operation = (session: Connection) => Promise<unknown>;
/** The ports of a shard's nodes, or the engine's one port. The clients are spread over them. */
type Logins = readonly Login[];

let transfers = 0;
/** Shard a has the even accounts. Adding 1 gives an account on shard b, and adding 2 another one on shard a. */
const even = (): number => 2 * randomInt(1, ACCOUNTS / 2);
const read: Operation = (session) => session.query(`SELECT balance FROM accounts WHERE id = ${even()}`);
const update: Operation = (session) => session.query(`UPDATE accounts SET balance = balance + 1 WHERE id = ${even()}`);
const transferBy =
  (distance: 1 | 2): Operation =>
  (session) => {
    const from = even();
    transfers += 1;
    return transfer(session, transfers, from, from + distance);
  };

/** Returns the duration of each operation in ms. */
async function run(logins: Logins, operation: Operation, clients: number): Promise<readonly number[]> {
  const end = performance.now() + Number(flags.seconds) * 1000;
  const durations: number[] = [];
  const client = async (i: number): Promise<void> => {
    const session = await connect(logins[i % logins.length] as Login);
    for (let began = performance.now(); began < end; began = performance.now()) {
      await operation(session);
      durations.push(performance.now() - began);
    }
    session.destroy();
  };
  await Promise.all(Array.from({ length: clients }, (_, i) => client(i)));
  return durations.sort((a, b) => a - b);
}

await using local = new LocalShards(['a', 'b'], TestCluster.nextOffset());
console.error(`Starting two clusters and the engine in ${local.home}.`);
const engine = await local.start({ optimise: true });
const statuses = await Promise.all(local.shards.map((shard) => local.status(shard)));
const groups: readonly (readonly number[])[] = [
  [engine.pid],
  ...statuses.flatMap(({ nodes, master }) => [
    nodes.filter(({ id }) => id === master).flatMap(({ pids }) => allPids(pids)),
    nodes.filter(({ id }) => id !== master).flatMap(({ pids }) => allPids(pids)),
  ]),
];
const cpuNow = (): readonly number[] => groups.map((pids) => pids.reduce((sum, pid) => sum + cpuSeconds(pid), 0));

const { nodes } = await local.status(local.shards[0] as Placement);
const direct = (kind: 'rw' | 'ro'): Logins => nodes.map((node) => ({ ...local.login, port: node[kind].port }));
const workloads: readonly (readonly [string, Logins, Operation])[] = [
  ['read by key, direct', direct('ro'), read],
  ['read by key, engine', [local.login], read],
  ['update by key, direct', direct('rw'), update],
  ['update by key, engine', [local.login], update],
  ['transfer on one shard, direct', direct('rw'), transferBy(2)],
  ['transfer on one shard, engine', [local.login], transferBy(2)],
  ['transfer across shards, engine', [local.login], transferBy(1)],
];

const rows = [['workload', 'median ms', 'per s', 'engine', 'master a', 'replicas a', 'master b', 'replicas b']];
for (const [name, logins, operation] of workloads) {
  await run(logins, operation, Number(flags.clients));
  const alone = await run(logins, operation, 1);
  await local.caughtUp();
  const before = cpuNow();
  const { length: count } = await run(logins, operation, Number(flags.clients));
  await local.caughtUp();
  const cpuMs = cpuNow().map((seconds, i) => (((seconds - (before[i] as number)) * 1000) / count).toFixed(2));
  const median = alone[Math.floor(alone.length / 2)] as number;
  rows.push([name, median.toFixed(2), (count / Number(flags.seconds)).toFixed(0), ...cpuMs]);
}
console.log(columns(rows).join('\n'));
console.log(`The last five columns are CPU ms per operation, with all processes of a node. Load: ${loadAverage()}`);
