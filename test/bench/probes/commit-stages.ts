/**
 * Shows where the time of one commit goes:
 *
 *   node test/bench/probes/commit-stages.ts [--clients 16] [--seconds 20]
 *
 * It starts three nodes on this machine, and each client inserts one row at a time through the master's read-write
 * port. Our stages come from the histograms in /metrics, so their quantiles are only as fine as the buckets. mysqld's
 * stages come from mysqld-stages.ts. The means add up, but the quantiles do not.
 */
import { parseArgs } from 'node:util';
import { positive } from '../flags.ts';
import { between, histogramIn, quantile } from '../histogram-text.ts';
import { commitNow, loadAverage } from '../machine.ts';
import { startOurs } from '../rigs/ours.ts';
import { DATABASE } from '../rigs/rig.ts';
import { recordedStages, recordStages } from './mysqld-stages.ts';

const { values: flags } = parseArgs({
  options: { clients: { type: 'string', default: '16' }, seconds: { type: 'string', default: '20' } },
});
/** The warm-up lets connections open, caches fill and V8 compile. */
const WARM_UP_MS = 3000;
const QUANTILES = [0.1, 0.5, 0.9, 0.99];
const [count, seconds] = [positive('clients', flags.clients), positive('seconds', flags.seconds)];

const rig = await startOurs();
const { cluster, endpoint } = rig;
try {
  const clients = await Promise.all(Array.from({ length: count }, () => cluster.connect(endpoint, DATABASE, endpoint)));
  await clients[0]?.query('CREATE TABLE stages (id BIGINT AUTO_INCREMENT PRIMARY KEY, text VARCHAR(200))');
  const insertFor = async (ms: number): Promise<number[]> => {
    const took: number[] = [];
    const end = performance.now() + ms;
    await Promise.all(
      clients.map(async (client) => {
        while (performance.now() < end) {
          const began = performance.now();
          await client.query("INSERT INTO stages (text) VALUES (REPEAT('x', 100))");
          took.push(performance.now() - began);
        }
      }),
    );
    return took;
  };
  await insertFor(WARM_UP_MS);
  const { nodes, master } = await cluster.status();
  const admin = await cluster.admin(master!);
  await recordStages(admin);
  const metrics = (): Promise<readonly string[]> =>
    Promise.all(nodes.map(async ({ http }) => (await fetch(`http://${http.host}:${http.port}/metrics`)).text()));
  const load = loadAverage();
  const before = await metrics();
  const took = await insertFor(seconds * 1000);
  const groups = await recordedStages(admin);
  const after = await metrics();
  for (const client of [admin, ...clients]) client.destroy();

  console.log(`${commitNow()}, ${flags.clients} clients, ${took.length} commits, load average before ${load}`);
  console.log(row('', 'mean ms', ...QUANTILES.map((q) => `p${q * 100}`)));
  const mean = sampled('a commit, as its client sees it', took);
  const stage = (what: string, name: string, node: number | null): number => {
    const at = nodes.findIndex(({ id }) => id === node);
    const counted = between(histogramIn(before[at] ?? '', name), histogramIn(after[at] ?? '', name));
    const ms = (counted.sum / counted.count) * 1000;
    console.log(row(what, ...[ms, ...QUANTILES.map((q) => quantile(counted, q) * 1000)].map(shown)));
    return ms;
  };
  const shipped = stage('  binlog written, synced and sent to sync', 'phxsql_sync_ship_duration_seconds', master);
  const acked = stage('  at sync, until it may be acknowledged', 'phxsql_sync_ack_duration_seconds', master);
  stage('    an append: proposed, chosen, applied', 'phxsql_paxos_proposal_duration_seconds', master);
  for (const { id } of nodes) {
    const where = id === master ? 'the master' : `node ${id}`;
    stage(`      a synced write of the store of ${where}`, 'phxsql_store_write_duration_seconds', id);
  }
  console.log(row('  the rest: statement, ack, engine commit, proxy', shown(mean - shipped - acked)));
  console.log(`within mysqld, the last ${groups.length} groups of commits`);
  for (const [what, name] of [
    ['flush: redo log and binlog on disk', 'flush'],
    ['dump, sync, chosen, until the ack is there', 'ack'],
    ['engine commit', 'engine'],
  ] as const) {
    const times = groups.map((group) => group[name]);
    sampled(`  ${what}`, times);
  }
  console.log(row("delay of the event loops of the master's node", 'p99 ms', 'most'));
  const own = after[nodes.findIndex(({ id }) => id === master)] ?? '';
  for (const name of ['binlogsvr', 'proxy', 'agent']) {
    console.log(row(`  ${name}`, ...['p99', 'max'].map((which) => shown(loopDelayMs(own, name, which)))));
  }
} finally {
  await rig.down();
}
process.exit(0);

/** Prints a row for these times and returns their mean. */
function sampled(what: string, times: readonly number[]): number {
  const sorted = times.toSorted((a, b) => a - b);
  const mean = sorted.reduce((sum, each) => sum + each, 0) / sorted.length;
  const quantiles = QUANTILES.map((q) => sorted[Math.floor(sorted.length * q)] ?? Number.NaN);
  console.log(row(what, ...[mean, ...quantiles].map(shown)));
  return mean;
}

/** Covers the time since /metrics was last read. */
function loopDelayMs(metrics: string, name: string, which: string): number {
  const line = new RegExp(`^phxsql_process_event_loop_delay_${which}_seconds\\{.*process="${name}".*\\} (\\S+)$`, 'm');
  return Number(line.exec(metrics)?.[1]) * 1000;
}

function shown(ms: number): string {
  return ms.toFixed(1);
}

function row(what: string, ...columns: readonly string[]): string {
  return what.padEnd(52) + columns.map((column) => column.padStart(9)).join('');
}
