/**
 * Measures the write gap when the master's mysqld is killed while XA transactions are in steady use, without and with
 * `[replication] log_replica_updates`:
 *
 *   node test/bench/probes/xa-failover.ts [--kills 10] [--clients 8] [--steady-ms 3000]
 *
 * The gap is the longest time in which no XA COMMIT is acknowledged. It exits with status 1 if rows differ from what
 * was committed, or if the median with the setting is a second or more.
 */
import { setTimeout as pause } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import type { TestCluster } from '../../support/cluster.ts';
import { eventually } from '../../support/wait.ts';
import { longestGap } from '../../support/workloads/writers.ts';
import { XaWriters } from '../../support/workloads/xa-writers.ts';
import { loadAverage } from '../machine.ts';
import { startCluster } from '../start-cluster.ts';

const { values: flags } = parseArgs({
  options: {
    kills: { type: 'string', default: '10' },
    clients: { type: 'string', default: '8' },
    'steady-ms': { type: 'string', default: '3000' },
  },
});

/** Each transaction stays prepared for this long, so that some are prepared at almost any moment. */
const HOLD_MS = 10;
const BOUND_MS = 1000;
const WAIT_MS = 120_000;

async function gapOfOneKill(cluster: TestCluster, writers: XaWriters): Promise<number> {
  const { master, epoch } = await cluster.healthy(WAIT_MS);
  await pause(Number(flags['steady-ms']));
  const lastBefore = Math.max(0, writers.ackTimes.length - 1);
  await cluster.killMysqld(master as number);
  await eventually('a new epoch', async () => (await cluster.status()).epoch > epoch, {
    limitMs: WAIT_MS,
    everyMs: 100,
  });
  const elected = writers.ackTimes.length;
  await eventually('an XA COMMIT', () => writers.ackTimes.length > elected, { limitMs: WAIT_MS });
  return longestGap(writers.ackTimes.slice(lastBefore));
}

/** Returns the median gap. */
async function series(logReplicaUpdates: boolean): Promise<number> {
  const setting = `log_replica_updates = ${logReplicaUpdates}`;
  console.log(`${setting}: killing the master's mysqld ${flags.kills} times`);
  await using cluster = await startCluster({ config: `[replication]\n${setting}\n` });
  const writers = await XaWriters.start(cluster, Number(flags.clients), HOLD_MS);
  const gaps: number[] = [];
  try {
    while (gaps.length < Number(flags.kills)) gaps.push(await gapOfOneKill(cluster, writers));
  } finally {
    await writers.stop();
  }
  const rows = await cluster.sql<{ id: number }>((await cluster.master()).rw, 'SELECT id FROM xa.t');
  if (rows.length !== writers.decided.size || !rows.every(({ id }) => writers.decided.has(id))) {
    throw new Error(`${writers.decided.size} transactions were committed, but the ${rows.length} rows differ`);
  }
  gaps.sort((a, b) => a - b);
  const median = gaps[Math.floor(gaps.length / 2)] as number;
  const summary = `min ${gaps[0]} median ${median} max ${gaps.at(-1)}`;
  console.log(`${setting}: write gap ms ${summary}; ${rows.length} commits, none lost; load ${loadAverage()}`);
  return median;
}

const restarting = await series(false);
const logging = await series(true);
console.log(`The setting shortens the median gap by a factor of ${(restarting / logging).toFixed(1)}.`);
if (logging >= BOUND_MS) console.log(`MISSED: a median of ${logging} ms, not less than ${BOUND_MS}`);
process.exit(logging < BOUND_MS ? 0 : 1);
