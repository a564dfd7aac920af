/** PhxSQL beside its peers, on this machine, one after the other. */
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { measureCell } from './cell.ts';
import { FAILING_RIGS, measureGaps } from './failover.ts';
import { known, positive } from './flags.ts';
import { commitNow, fsyncRate, loadAverage, machine } from './machine.ts';
import { type Cell, cellsOf, type Pass, type Plan, passesLeft, type Results } from './matrix.ts';
import { report, writeReport } from './report.ts';
import { RIGS } from './rigs/all.ts';
import type { Rig } from './rigs/rig.ts';
import { prepare, WORKLOADS } from './sysbench.ts';

const USAGE = `usage: npm run bench -- [options]

A pass brings one configuration up, prepares the tables, runs every workload with every number of threads, and takes it down;
a round is one pass of each. Without options: the full matrix, from where it was stopped.

  --quick            a short form of it, without write gaps
  --only A,…         of ${RIGS.map(({ name }) => name).join(', ')}
  --workloads W,…    of ${WORKLOADS.join(', ')}
  --threads N,…  --rounds N  --seconds N (of a run)
  --no-failover      without the write gaps of ${FAILING_RIGS.map(({ name }) => name).join(' and ')}
  --minutes M        begins no pass that is expected to end later than that
  --state FILE       where results are kept after each pass (default .bench/full.json or .bench/quick.json)
  --report           measures nothing: tables and charts of those results into --out (default docs/bench/)`;

const ROOT = fileURLToPath(new URL('..', import.meta.url));
/** Bringing a rig up and down, and preparing the tables. */
const UP_SECONDS = 45;
/** Beside each run: its start, and the replicas catching up. */
const CELL_SECONDS = 2;

const FULL: Plan = {
  rigs: RIGS.map(({ name }) => name),
  workloads: WORKLOADS,
  threads: [1, 16, 64, 256],
  rounds: 3,
  seconds: 6,
  failover: true,
};
const QUICK: Plan = {
  ...FULL,
  workloads: ['oltp_point_select', 'oltp_insert', 'oltp_write_only', 'oltp_read_write'],
  threads: [16, 64],
  rounds: 1,
  seconds: 5,
  failover: false,
};

const { values: flags } = parseArgs({
  options: {
    only: { type: 'string' },
    workloads: { type: 'string' },
    threads: { type: 'string' },
    rounds: { type: 'string' },
    seconds: { type: 'string' },
    quick: { type: 'boolean', default: false },
    minutes: { type: 'string' },
    state: { type: 'string' },
    report: { type: 'boolean', default: false },
    out: { type: 'string' },
    'no-failover': { type: 'boolean', default: false },
    help: { type: 'boolean', default: false },
  },
});
if (flags.help) {
  console.log(USAGE);
  process.exit(0);
}

const plan = planOf();
const state = flags.state ?? join(ROOT, '.bench', `${flags.quick ? 'quick' : 'full'}.json`);
let results = load();
if (flags.report && results.passes.length === 0) {
  console.error(`nothing has been measured into ${state}: give the same command without --report first`);
  process.exit(2);
}
if (!flags.report) await run();
if (results.passes.length > 0) {
  console.log(report(results));
  if (flags.report) writeReport(results, flags.out ?? join(ROOT, 'docs', 'bench'));
}
process.exit(0);

function planOf(): Plan {
  const base = flags.quick ? QUICK : FULL;
  const list = (text: string | undefined): readonly string[] | undefined =>
    text?.split(',').filter((each) => each !== '');
  const rigs = known('only', list(flags.only) ?? base.rigs, FULL.rigs);
  const workloads = known('workloads', list(flags.workloads) ?? base.workloads, WORKLOADS);
  const threads = (list(flags.threads) ?? base.threads).map((each) => positive('threads', each));
  return {
    rigs,
    workloads,
    threads,
    rounds: positive('rounds', flags.rounds ?? base.rounds),
    seconds: positive('seconds', flags.seconds ?? base.seconds),
    failover: base.failover && !flags['no-failover'],
  };
}

/** What was measured before by the same plan; begun anew if there is none. */
function load(): Results {
  if (existsSync(state)) {
    const before = JSON.parse(readFileSync(state, 'utf8')) as Results;
    if (flags.report || JSON.stringify(before.plan) === JSON.stringify(plan)) return before;
    const kept = `${state}.${Date.now()}`;
    renameSync(state, kept);
    console.error(`${state} is of another plan: kept as ${kept}, begun anew`);
  }
  return { plan, machine: machine(), passes: [] };
}

async function run(): Promise<void> {
  const end =
    flags.minutes === undefined ? Number.POSITIVE_INFINITY : performance.now() + Number(flags.minutes) * 60_000;
  const cells = cellsOf(plan).length;
  const passMs = (UP_SECONDS + cells * (plan.seconds + CELL_SECONDS)) * 1000;
  const left = passesLeft(plan, results.passes);
  console.log(
    `${left.length} passes of ${cells} runs left, about ${Math.ceil((left.length * passMs) / 60_000)} minutes`,
  );
  for (const [i, { rig, round }] of left.entries()) {
    if (performance.now() + passMs > end) {
      console.log(`${left.length - i} passes are left: the same command goes on`);
      return;
    }
    const pass = await runPass(RIGS.find(({ name }) => name === rig) as Rig, round);
    const failing = plan.failover ? FAILING_RIGS.find(({ name }) => name === rig) : undefined;
    const gaps = failing === undefined ? {} : { gapsMs: await measureGaps(failing) };
    results = { ...results, passes: [...results.passes, { ...pass, ...gaps }] };
    mkdirSync(dirname(state), { recursive: true });
    writeFileSync(`${state}.new`, `${JSON.stringify(results)}\n`);
    renameSync(`${state}.new`, state);
  }
}

async function runPass(rig: Rig, round: number): Promise<Pass> {
  const about = { rig: rig.name, round, commit: commitNow(), at: new Date().toISOString() };
  const [fsyncsPerSecond, load] = [fsyncRate(), loadAverage()];
  console.log(`${rig.title}, round ${round} (${fsyncsPerSecond} fsyncs/s, load ${load})`);
  const running = await rig.up();
  try {
    await prepare(running.endpoint);
    await running.catchUp();
    const cells: Cell[] = [];
    for (const { workload, threads } of cellsOf(plan)) {
      const cell = await measureCell(running, workload, threads, plan.seconds);
      cells.push(cell);
      const { result, catchUpMs } = cell;
      const { tps, latencyMs } = result;
      console.log(
        `  ${workload} ${threads} threads: ${tps.toFixed(0)} tps, ${latencyMs.avg} ms, p99 ${latencyMs.p99} ms, replicas ${catchUpMs} ms behind`,
      );
    }
    return { ...about, fsyncsPerSecond, load, cells };
  } finally {
    await running.down();
  }
}
