/**
 * Compares point selects through the three ports of the master's node with a direct connection, HAProxy and MySQL Router:
 *
 *   node test/bench/probes/reads.ts [--reads master|replicas] [--threads 16] [--rounds 5] [--seconds 3] [--only A,B]
 *
 * Each of our ports is warmed up until its rate stops rising. Then every round measures all ways in turn. A ratio is the
 * median of the rounds' ratios. With `reads = "master"`, it exits with 1 if the statement-aware port misses its bound.
 */
import { parseArgs } from 'node:util';
import { median } from '../matrix.ts';
import { cpuSeconds } from '../proc-usage.ts';
import { startHaproxy } from '../rigs/haproxy.ts';
import { startRouter } from '../rigs/mysql-router.ts';
import { startOurs } from '../rigs/ours.ts';
import { measure, prepare, USUAL_TABLES } from '../sysbench.ts';

const TO_READ_WRITE_MIN = 0.8;
const WARM_UPS_MAX = 10;
const text = (value: string) => ({ type: 'string', default: value }) as const;
const { values: flags } = parseArgs({
  options: { reads: text('master'), threads: text('16'), rounds: text('5'), seconds: text('3'), only: text('') },
});

console.log('Starting three nodes.');
await using stack = new AsyncDisposableStack();
const ours = stack.adopt(await startOurs({ config: `[split]\nreads = "${flags.reads}"\n` }), (rig) => rig.down());
await prepare(ours.endpoint);
await ours.catchUp();
const { mysql, rw, ro, split, pids } = await ours.cluster.master();
const haproxy = stack.adopt(await startHaproxy(mysql), ({ end }) => end());
const router = stack.adopt(await startRouter(mysql), ({ end }) => end());
const ways = [
  { name: 'read-write', port: rw.port, pids: pids.proxy },
  { name: 'statement-aware', port: split?.port ?? 0, pids: pids.proxy },
  { name: 'read-only', port: ro.port, pids: pids.proxy },
  { name: 'direct', port: mysql.port, pids: [] },
  { name: 'HAProxy', port: haproxy.port, pids: [haproxy.pid] },
  { name: 'MySQL Router', port: router.port, pids: [router.pid] },
].filter(({ name }, i) => i === 0 || flags.only === '' || flags.only.split(',').includes(name));

async function once(way: (typeof ways)[number], asText: boolean) {
  const cpu = (): number => way.pids.reduce((sum, pid) => sum + cpuSeconds(pid), 0);
  const [before, endpoint] = [cpu(), { ...ours.endpoint, port: way.port }];
  const load = [Number(flags.threads), Number(flags.seconds), USUAL_TABLES, { text: asText }] as const;
  const { tps, transactions } = await measure(endpoint, 'oltp_point_select', ...load);
  return { tps, micros: (1e6 * (cpu() - before)) / transactions };
}

for (const asText of [true, false]) {
  for (const way of ways.filter((each) => each.pids === pids.proxy)) {
    for (let [i, best] = [0, 0]; i < WARM_UPS_MAX; i += 1) {
      const { tps } = await once(way, asText);
      if (tps < best * 1.02) break;
      best = tps;
    }
  }
  const runs = ways.map((): Awaited<ReturnType<typeof once>>[] => []);
  for (let round = 0; round < Number(flags.rounds); round += 1) {
    for (const [i, way] of ways.entries()) runs[i]!.push(await once(way, asText));
  }
  const rows = runs.map((own, i) => ({
    way: ways[i]!.name,
    rate: Math.round(median(own.map(({ tps }) => tps))),
    toReadWrite: Number(median(own.map(({ tps }, round) => tps / runs[0]![round]!.tps)).toFixed(2)),
    proxyMicros: Math.round(median(own.map(({ micros }) => micros))),
  }));
  console.log(asText ? 'As text:' : 'Prepared:');
  console.table(rows);
  const isMissed = rows.some(({ way, toReadWrite }) => way === 'statement-aware' && toReadWrite < TO_READ_WRITE_MIN);
  if (flags.reads === 'master' && isMissed) process.exitCode = 1;
}
