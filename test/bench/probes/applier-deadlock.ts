/**
 * Measures how long a replica stands still when its applier's workers deadlock:
 *
 *   node test/bench/probes/applier-deadlock.ts [--runs 5] [--deadlocks 8]
 *
 * In each run a replica gets a backlog with that many deadlocks. A standstill is a time in which its gtid_executed does
 * not change. A run counts only if the replica's lock tables showed a deadlock. It exits with status 1 if the median of
 * the longest standstills is more than three seconds.
 */
import { setTimeout as pause } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { isDeadlocked, readLockWaits, readWorkers } from '../../../mysqld/applier/worker-waits.ts';
import type { Query } from '../../../mysqld/mysqld-admin.ts';
import { BIN, type TestCluster } from '../../support/cluster.ts';
import { withBacklog, withNode } from '../../support/differential/copies.ts';
import { eventually } from '../../support/wait.ts';
import { deadlocks } from '../../support/workloads/gap-conflicts.ts';
import { positive } from '../flags.ts';
import { bestNetworkKind, Network, networkObstacle } from '../hosts/network.ts';
import { loadAverage } from '../machine.ts';
import { median } from '../matrix.ts';
import { startOnHosts } from '../rigs/cluster-on-hosts.ts';

const BOUND_MS = 3000;
const ROUND_TRIP_MS = 4;
const POLL_MS = 20;
/** The lock tables are read this often during a standstill. MySQL ends a deadlock that it sees at once. */
const SUSPECT_MS = 300;
const WAIT_MS = 120_000;
/** The agent takes deadlocks within five seconds for one series, and each run should begin a new one. */
const BETWEEN_RUNS_MS = 5000;

const { values: flags } = parseArgs({
  options: { runs: { type: 'string', default: '5' }, deadlocks: { type: 'string', default: '8' } },
});
const [runs, count] = [positive('runs', flags.runs), positive('deadlocks', flags.deadlocks)];

const executedBy = async (query: Query): Promise<unknown> => (await query('SELECT @@gtid_executed AS g'))[0]?.['g'];

/** Returns the longest standstill until the replica has executed `goal`, or null if it had no deadlock. */
async function longestStandstill(query: Query, goal: unknown): Promise<number | null> {
  let [longest, sawDeadlock] = [0, false];
  let last = { executed: await executedBy(query), at: performance.now(), looks: 0 };
  while (last.executed !== goal) {
    await pause(POLL_MS);
    const [executed, at] = [await executedBy(query), performance.now()];
    longest = Math.max(longest, at - last.at);
    if (longest > WAIT_MS) throw new Error('The replica does not continue.');
    if (executed !== last.executed) last = { executed, at, looks: 0 };
    else if (at - last.at >= SUSPECT_MS * (last.looks + 1)) {
      last.looks += 1;
      sawDeadlock ||= isDeadlocked(await readWorkers(query), await readLockWaits(query));
    }
  }
  return sawDeadlock ? Math.round(longest) : null;
}

async function measure(cluster: TestCluster): Promise<readonly number[]> {
  const [master, replica] = [await cluster.master(), (await cluster.replicas())[0]!];
  await cluster.adminQuery(master.id, 'CREATE DATABASE bench');
  const results: number[] = [];
  for (let attempt = 0; results.length < runs; attempt += 1) {
    if (attempt >= 3 * runs) throw new Error(`Only ${results.length} of ${attempt} runs had a deadlock.`);
    await eventually('all workers run', async () => (await withNode(cluster, replica.id, readWorkers)).length > 1, {
      limitMs: WAIT_MS,
    });
    if (attempt > 0) await pause(BETWEEN_RUNS_MS);
    const ms = await withNode(cluster, replica.id, async (query) => {
      await withBacklog(cluster, () => cluster.adminQuery(master.id, deadlocks(`bench.t${attempt}`, count)));
      return await longestStandstill(query, await withNode(cluster, master.id, executedBy));
    });
    console.log(ms === null ? 'A run without a deadlock is left out.' : `The longest standstill was ${ms} ms.`);
    if (ms !== null) results.push(ms);
  }
  await cluster.converged();
  if (new Set(await cluster.checksums('bench')).size !== 1) throw new Error('The nodes have different rows.');
  return results;
}

const obstacle = networkObstacle();
if (obstacle !== null) throw new Error(`This benchmark cannot run here: ${obstacle}.`);
await using network = await Network.start(bestNetworkKind());
await network.setRoundTrip(ROUND_TRIP_MS);
const { cluster, down } = await startOnHosts(BIN, { hosts: network.hosts, env: {}, settings: '' });
const result = median(await measure(cluster).finally(down));
console.log(`A deadlocked replica stood still for a median of ${result} ms in ${runs} runs; load ${loadAverage()}`);
if (result > BOUND_MS) console.log(`MISSED: the median is more than ${BOUND_MS} ms`);
process.exitCode = result > BOUND_MS ? 1 : 0;
