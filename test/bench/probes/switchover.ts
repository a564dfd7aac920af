/**
 * Measures the write gap when the master changes, under a sysbench load through the read-write ports:
 *
 *   node test/bench/probes/switchover.ts [--load oltp_insert] [--threads 16] [--switchovers 20]
 *                                        [--mysqld-kills 10] [--node-kills 5]
 *
 * It starts three nodes on this machine. Four more clients insert one row at a time, and the gap is the longest time in
 * which none of them gets an acknowledgement. Their errors are counted by kind. The timelines come from the nodes. It
 * exits with status 1 if a median exceeds its bound, a row was lost, or the load got any error other than a closed
 * session.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { setTimeout as pause } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { systemClock } from '../../../base/system/system-clock.ts';
import { DEFAULT_LEASE } from '../../../base/timing.ts';
import { existingCluster, statusSourceOf } from '../../../cli/local/cluster-dir.ts';
import { type LastFailover, lastFailover } from '../../../observe/status/last-failover.ts';
import { requestSwitchover } from '../../../observe/status/request-switchover.ts';
import type { ClusterStatus } from '../../../observe/status/status.ts';
import { StatusCollector } from '../../../observe/status/status-collector.ts';
import { kill, runToEnd } from '../../support/cluster.ts';
import { longestGap, Writers } from '../../support/workloads/writers.ts';
import { startCluster } from '../start-cluster.ts';

const { values: flags } = parseArgs({
  options: {
    load: { type: 'string', default: 'oltp_insert' },
    threads: { type: 'string', default: '16' },
    switchovers: { type: 'string', default: '20' },
    'mysqld-kills': { type: 'string', default: '10' },
    'node-kills': { type: 'string', default: '5' },
  },
});

/** The load runs undisturbed for this long before each event. */
const STEADY_MS = 3000;
/** The search for the gap begins this long before the event. */
const BEFORE_MS = 500;
const LAG_MS_MAX = 1000;

/** The bounds of the median. After the loss of a whole node, its lease has to expire first. */
const BOUNDS_MS = { switchover: 300, mysqld: 1000, node: DEFAULT_LEASE.leaseMs + 1000 } as const;
/** The errors that a client may get: its session was closed, or there is no master yet. */
const CUT = [1053, 2002, 2003, 2006, 2013];

type Run = { gapMs: number; errors: readonly string[]; timeline: LastFailover | null };

const cluster = await startCluster();
const source = statusSourceOf(cluster.dir, existingCluster(cluster.dir));
const collector = new StatusCollector(source, systemClock);
let load: ChildProcess | null = null;
let loadSaid = '';
const missed: string[] = [];
try {
  const ports = source.nodes.map(({ host, rw }) => ({ host, port: rw }));
  const first = ports[0] as (typeof ports)[number];
  await cluster.sql(
    first,
    "CREATE DATABASE sbtest; CREATE USER sb@'%' IDENTIFIED BY 'sb'; GRANT ALL ON sbtest.* TO sb@'%'",
  );
  const sysbench = [
    flags.load,
    `--mysql-host=${first.host}`,
    `--mysql-port=${first.port}`,
    '--mysql-user=sb',
    '--mysql-password=sb',
    '--tables=4',
    '--table-size=5000',
    `--threads=${flags.threads}`,
    `--mysql-ignore-errors=${CUT.join(',')}`,
  ];
  await runToEnd('sysbench', [...sysbench, 'prepare'], 120_000);
  load = spawn('sysbench', [...sysbench, '--time=86400', 'run'], { stdio: ['ignore', 'pipe', 'pipe'] });
  for (const stream of [load.stdout, load.stderr]) {
    stream?.on('data', (chunk) => {
      loadSaid = (loadSaid + String(chunk)).slice(-4000);
    });
  }
  const writers = await Writers.start(cluster, 4, ports, 'bench.acked');

  const once = async (event: (status: ClusterStatus) => Promise<void>): Promise<Run> => {
    const before = await healthy();
    await pause(STEADY_MS);
    const seen = writers.errors.length;
    const at = Date.now();
    await event(before);
    await changed(before.epoch);
    await writers.firstAckAfter(Date.now(), 30_000);
    await pause(1000);
    const gapMs = longestGap(writers.ackTimes.filter((time) => time >= at - BEFORE_MS));
    return { gapMs, errors: writers.errors.slice(seen), timeline: lastFailover((await collector.ask()).replies) };
  };
  await series('switchover', Number(flags.switchovers), BOUNDS_MS.switchover, () =>
    once(async () => {
      const { result, reason } = await requestSwitchover(source, collector, 0, 10_000, () => {});
      if (result !== 'done') throw new Error(`switchover ${result}: ${reason}`);
    }),
  );
  await series("kill -9 of the master's mysqld", Number(flags['mysqld-kills']), BOUNDS_MS.mysqld, () =>
    once(async ({ master, nodes }) => kill(nodes.find(({ id }) => id === master)?.pids.mysqld ?? null)),
  );
  await series("kill -9 of all of the master's node", Number(flags['node-kills']), BOUNDS_MS.node, () =>
    once(async ({ master, nodes }) => {
      const pids = nodes.find(({ id }) => id === master)?.pids;
      // A lost machine does not return within the lease, so the manager must not restart the node at once.
      kill(cluster.managerPid, 'SIGSTOP');
      for (const pid of [pids?.supervisor, pids?.mysqld, pids?.binlogsvr, pids?.agent, ...(pids?.proxy ?? [])])
        kill(pid ?? null);
    }).finally(() => kill(cluster.managerPid, 'SIGCONT')),
  );
  await writers.stop();
  const check = await writers.check((await healthy()).master ?? 1);
  console.log(
    `rows acknowledged ${writers.acked.size}, lost ${check.lost.length}, not written by us ${check.invented.length}`,
  );
  if (check.lost.length + check.invented.length > 0) missed.push('rows differ from what was acknowledged');
  if (load.exitCode !== null) missed.push(`sysbench ended: ${loadSaid}`);
} finally {
  if (load?.pid !== undefined) {
    load.kill('SIGKILL');
  }
  await collector.close();
  await cluster.destroy();
}
for (const what of missed) console.log(`MISSED: ${what}`);
process.exit(missed.length === 0 ? 0 : 1);

async function healthy(): Promise<ClusterStatus> {
  for (;;) {
    const status = await collector.collect();
    const well = status.nodes.every(
      ({ state, reason, lagMs }) =>
        (state === 'master' || (state === 'slave' && reason === '')) && (lagMs ?? 0) < LAG_MS_MAX,
    );
    if (status.master !== null && well) return status;
    await pause(100);
  }
}

async function changed(epoch: number): Promise<void> {
  for (;;) {
    const status = await collector.collect();
    if (status.epoch > epoch && status.master !== null) return;
    await pause(100);
  }
}

async function series(what: string, count: number, boundMs: number, run: () => Promise<Run>): Promise<void> {
  const runs: Run[] = [];
  for (let i = 0; i < count; i += 1) {
    runs.push(await run());
    const last = runs.at(-1) as Run;
    console.log(`  ${what} ${i + 1}: ${last.gapMs} ms ${marksOf(last)}`);
  }
  if (runs.length === 0) return;
  const gaps = runs.map(({ gapMs }) => gapMs).sort((a, b) => a - b);
  const at = (q: number): number => gaps[Math.min(gaps.length - 1, Math.floor(gaps.length * q))] as number;
  console.log(
    `${what}, ${flags.load} with ${flags.threads} threads, ${count} times: write gap ms min ${at(0)} median ${at(0.5)} p90 ${at(0.9)} max ${at(1)}`,
  );
  if (at(0.5) > boundMs) missed.push(`${what}: a median of ${at(0.5)} ms, not ${boundMs}`);
  const kinds = new Map<string, number>();
  for (const error of runs.flatMap(({ errors }) => errors)) {
    const kind = error.replace(/\d+/g, 'N');
    kinds.set(kind, (kinds.get(kind) ?? 0) + 1);
  }
  for (const [kind, number] of kinds) console.log(`    ${number} × ${kind}`);
}

function marksOf({ timeline }: Run): string {
  if (timeline === null) return '';
  return timeline.accounts
    .map(
      ({ side, ms }) =>
        `[${side}: ${Object.entries(ms)
          .map(([name, at]) => `${name} ${at}`)
          .join(', ')}]`,
    )
    .join(' ');
}
