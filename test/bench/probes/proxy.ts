/**
 * Compares point selects through the read-write port of the master's node with HAProxy in TCP mode, MySQL Router and a
 * direct connection, all in front of the same mysqld:
 *
 *   node test/bench/probes/proxy.ts [--threads 1,16,64] [--rounds 5] [--seconds 4] [--workers N] [--json FILE]
 *
 * It starts three nodes on this machine. Each round measures all four, so other load on the machine affects them alike.
 * It prints the median, minimum and maximum of the rounds, and the ratios of the medians. CPU time is that of the
 * proxies' own processes. It exits with status 1 if ours misses its bounds.
 */
import { writeFileSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { loadAverage, machine } from '../machine.ts';
import { median } from '../matrix.ts';
import { cpuSeconds } from '../proc-usage.ts';
import { startHaproxy } from '../rigs/haproxy.ts';
import { startRouter } from '../rigs/mysql-router.ts';
import { startOurs } from '../rigs/ours.ts';
import { measure, prepare, type SysbenchResult } from '../sysbench.ts';

const { values: flags } = parseArgs({
  options: {
    threads: { type: 'string', default: '1,16,64' },
    rounds: { type: 'string', default: '5' },
    seconds: { type: 'string', default: '4' },
    workers: { type: 'string' },
    json: { type: 'string' },
  },
});
const threadCounts = flags.threads.split(',').map(Number);
const NAMES = ['direct', 'phxsql', 'haproxy', 'mysqlrouter'] as const;
/**
 * With several threads the bound is a share of the other proxy's rate. With one it is relative to HAProxy's added
 * latency.
 */
const TO_HAPROXY_MIN = 0.9;
const TO_ROUTER_MIN = 1;
const MORE_MICROS_MAX = 30;
type Name = (typeof NAMES)[number];
type Target = Readonly<{ name: Name; port: number; pids: readonly number[] }>;
type Run = Readonly<{ name: Name; threads: number; result: SysbenchResult; cpuSeconds: number }>;

const ours = await startOurs(flags.workers === undefined ? {} : { config: `[proxy]\nworkers = ${flags.workers}\n` });
const ends: (() => void)[] = [];
try {
  await prepare(ours.endpoint);
  const { mysql, pids } = await ours.cluster.master();
  const [haproxy, router] = [await startHaproxy(mysql), await startRouter(mysql)];
  ends.push(haproxy.end, router.end);
  const targets: readonly Target[] = [
    { name: 'direct', port: mysql.port, pids: [] },
    { name: 'phxsql', port: ours.endpoint.port, pids: pids.proxy },
    { name: 'haproxy', port: haproxy.port, pids: [haproxy.pid] },
    { name: 'mysqlrouter', port: router.port, pids: [router.pid] },
  ];
  await ours.catchUp();
  const runs: Run[] = [];
  for (let round = 1; round <= Number(flags.rounds); round += 1) {
    for (const threads of threadCounts) {
      for (const target of targets) runs.push(await once(target, threads));
    }
    console.log(`round ${round} of ${flags.rounds}, load ${loadAverage()}`);
  }
  const summary = {
    machine: machine(),
    workers: pids.proxy.length,
    rounds: flags.rounds,
    cells: threadCounts.map((n) => cell(runs, n)),
  };
  for (const each of summary.cells) tell(each);
  const missed = summary.cells.flatMap(missedIn);
  for (const each of missed) console.log(`MISSED: ${each}`);
  process.exitCode = missed.length === 0 ? 0 : 1;
  if (flags.json !== undefined) writeFileSync(flags.json, `${JSON.stringify(summary, null, 2)}\n`);
} finally {
  for (const end of ends) end();
  await ours.down();
}

async function once({ name, port, pids }: Target, threads: number): Promise<Run> {
  const cpu = (): number => pids.reduce((sum, pid) => sum + cpuSeconds(pid), 0);
  const before = cpu();
  const result = await measure({ ...ours.endpoint, port }, 'oltp_point_select', threads, Number(flags.seconds));
  return { name, threads, result, cpuSeconds: cpu() - before };
}

function cell(runs: readonly Run[], threads: number) {
  const of = (name: Name) => {
    const mine = runs.filter((run) => run.name === name && run.threads === threads);
    const tps = mine.map(({ result }) => result.tps);
    return {
      tps: Math.round(median(tps)),
      tpsMin: Math.round(Math.min(...tps)),
      tpsMax: Math.round(Math.max(...tps)),
      avgMicros: Math.round(median(mine.map(({ result }) => (1e6 * threads) / result.tps))),
      p99Micros: Math.round(1000 * median(mine.map(({ result }) => result.latencyMs.p99))),
      cpuMicrosPerQuery:
        Math.round(10 * median(mine.map((run) => (1e6 * run.cpuSeconds) / run.result.transactions))) / 10,
    };
  };
  const [direct, phxsql, haproxy, mysqlrouter] = NAMES.map(of) as [Of, Of, Of, Of];
  const ratio = (other: Of): number => Math.round((100 * phxsql.tps) / other.tps) / 100;
  return {
    threads,
    direct,
    phxsql,
    haproxy,
    mysqlrouter,
    ratios: { toDirect: ratio(direct), toHaproxy: ratio(haproxy), toRouter: ratio(mysqlrouter) },
    /** At one thread a query's time is 1 / tps. */
    addedMicros: {
      phxsql: phxsql.avgMicros - direct.avgMicros,
      haproxy: haproxy.avgMicros - direct.avgMicros,
      mysqlrouter: mysqlrouter.avgMicros - direct.avgMicros,
    },
  };
}

function missedIn({ threads, ratios, addedMicros }: ReturnType<typeof cell>): readonly string[] {
  if (threads === 1) {
    const { phxsql, haproxy } = addedMicros;
    const text = `${phxsql} µs added at 1 thread, more than HAProxy's ${haproxy} and ${MORE_MICROS_MAX}`;
    return phxsql <= haproxy + MORE_MICROS_MAX ? [] : [text];
  }
  const missed = [];
  if (ratios.toHaproxy < TO_HAPROXY_MIN) missed.push(`${ratios.toHaproxy} of HAProxy at ${threads} threads`);
  if (ratios.toRouter < TO_ROUTER_MIN) missed.push(`${ratios.toRouter} of MySQL Router at ${threads} threads`);
  return missed;
}

type Of = Readonly<Record<'tps' | 'tpsMin' | 'tpsMax' | 'avgMicros' | 'p99Micros' | 'cpuMicrosPerQuery', number>>;

function tell(each: ReturnType<typeof cell>): void {
  console.log(`\n${each.threads} threads        tps (min-max)          µs/query   p99 µs   proxy CPU µs/query`);
  for (const name of NAMES) {
    const { tps, tpsMin, tpsMax, avgMicros, p99Micros, cpuMicrosPerQuery } = each[name];
    const range = `${tps} (${tpsMin}-${tpsMax})`;
    console.log(
      `${name.padEnd(16)} ${range.padEnd(24)} ${String(avgMicros).padEnd(8)} ${String(p99Micros).padEnd(8)} ${cpuMicrosPerQuery}`,
    );
  }
  const { ratios, addedMicros } = each;
  console.log(`ratio to HAProxy ${ratios.toHaproxy}, to MySQL Router ${ratios.toRouter}, to direct ${ratios.toDirect}`);
  if (each.threads === 1) {
    const { phxsql, haproxy, mysqlrouter } = addedMicros;
    console.log(`added latency: phxsql ${phxsql} µs, HAProxy ${haproxy} µs, MySQL Router ${mysqlrouter} µs`);
  }
}
