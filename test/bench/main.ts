/** Measures PhxSQL beside its peers on this machine, one set-up after the other. */
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { known, positive, positives } from './flags.ts';
import { commitNow, machine } from './machine.ts';
import { type Plan, passesLeft, type Results, workOf } from './matrix.ts';
import { PassRunner } from './pass.ts';
import { report, writeIntoPage, writeReport } from './report.ts';
import { MATRIX_RIGS, rigNamed } from './rigs/all.ts';
import { ours } from './rigs/ours.ts';
import { soak } from './soak.ts';
import { WORKLOADS } from './sysbench.ts';
import { targetPlan } from './target-plan.ts';
import { GAPS, TARGET_NAMES } from './targets.ts';

const RIG_NAMES = MATRIX_RIGS.map(({ name }) => name);
const USAGE = `usage: npm run bench -- [options]

Without options it measures every target of docs/PERFORMANCE.md in three interleaved rounds, and prints each as met or missed.
A pass starts one set-up, loads its tables, measures it and takes it down. A run that was stopped goes on where it was.

  --only T,…         only these targets: ${TARGET_NAMES.join(', ')}
  --threads N,…  --rounds N  --seconds N (of a run)
  --no-failover      leaves out the write gaps
  --settings FILE    TOML tables for every node of ours
  --minutes M        begins no pass that is expected to end later than that
  --state FILE       where results are kept after each pass (default .bench/targets.json, only.json, full.json or quick.json)
  --report           measures nothing, and writes the results of the same command into docs/PERFORMANCE.md, or into --out DIR

  --soak             runs oltp_insert on ours for --minutes (10) with --threads (64), and prints throughput, lag and memory
                     after each minute, or after each --seconds

The matrix runs every workload with every number of threads on every set-up. These options choose it, as does --threads alone:

  --full             all of it, which takes an hour and a half; --report writes its tables and charts into test/bench/results/
  --quick            a short form of it, without write gaps
  --only A,…         only these set-ups: ${RIG_NAMES.join(', ')}
  --workloads W,…    only these of ${WORKLOADS.join(', ')}
  --slow-fsync       adds 1 ms to every fsync of every set-up`;

const ROOT = fileURLToPath(new URL('../..', import.meta.url));
/** Estimates in seconds: starting and loading a set-up, what a run takes beyond its own time, and the four faults. */
const [UP_SECONDS, RUN_EXTRA_SECONDS, GAPS_SECONDS] = [12, 1, 30];
/** Writing a backlog and working it off takes about as long as this many runs. */
const RUNS_PER_BACKLOG = 2;

const FULL: Plan = {
  rigs: RIG_NAMES,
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
const TARGET_RUNS = { rounds: 3, seconds: 4 };

const RESULTS = join(ROOT, 'test', 'bench', 'results');

const { values: flags } = parseArgs({
  options: {
    only: { type: 'string' },
    workloads: { type: 'string' },
    threads: { type: 'string' },
    rounds: { type: 'string' },
    seconds: { type: 'string' },
    full: { type: 'boolean', default: false },
    quick: { type: 'boolean', default: false },
    soak: { type: 'boolean', default: false },
    'slow-fsync': { type: 'boolean', default: false },
    settings: { type: 'string' },
    minutes: { type: 'string' },
    state: { type: 'string' },
    report: { type: 'boolean', default: false },
    out: { type: 'string' },
    'no-failover': { type: 'boolean', default: false },
    help: { type: 'boolean', default: false },
  },
});
const list = (text: string | undefined): readonly string[] | undefined =>
  text?.split(',').filter((each) => each !== '');
const only = flags.only === undefined ? undefined : known('only', list(flags.only)!, [...TARGET_NAMES, ...RIG_NAMES]);
const threads = flags.threads === undefined ? undefined : positives('threads', flags.threads);
const settings = flags.settings === undefined ? '' : readFileSync(flags.settings, 'utf8');

if (flags.help) console.log(USAGE);
else if (flags.soak) await runSoak();
else await runPlan();
process.exit(0);

async function runSoak(): Promise<void> {
  const seconds = positive('seconds', flags.seconds ?? 60);
  const minutes = Number(flags.minutes ?? 10);
  const intervals = positive('minutes', Math.ceil((minutes * 60) / seconds));
  const running = await ours.up({ env: {}, settings });
  await soak(running, threads?.[0] ?? 64, intervals, seconds).finally(running.down);
}

async function runPlan(): Promise<void> {
  const matrix =
    flags.full ||
    flags.quick ||
    flags['slow-fsync'] ||
    flags.workloads !== undefined ||
    (only === undefined ? threads !== undefined : only.some((name) => RIG_NAMES.includes(name)));
  const plan = { ...(matrix ? planOfMatrix() : planOfTargets()), ...(settings === '' ? {} : { settings }) };
  const name = matrix ? (flags.quick ? 'quick' : 'full') : only === undefined ? 'targets' : 'only';
  const state = flags.state ?? join(ROOT, '.bench', `${name}.json`);
  const before = existsSync(state) ? (JSON.parse(readFileSync(state, 'utf8')) as Results) : null;
  if (flags.report) return write(before, state);
  const results = await measure(resumed(before, plan, state), state);
  if (results.passes.length > 0) console.log(`\n${report(results)}`);
}

function write(results: Results | null, state: string): void {
  if (results === null) {
    console.error(`nothing has been measured into ${state}: give the same command without --report first`);
    process.exit(2);
  }
  console.log(report(results));
  if (results.plan.work !== undefined && flags.out === undefined) writeIntoPage(results, join(ROOT, 'docs'), RESULTS);
  else writeReport(results, flags.out ?? RESULTS);
}

function planOfTargets(): Plan {
  return targetPlan({
    names: (only ?? TARGET_NAMES).filter((name) => name !== GAPS || !flags['no-failover']),
    threads,
    rounds: positive('rounds', flags.rounds ?? TARGET_RUNS.rounds),
    seconds: positive('seconds', flags.seconds ?? TARGET_RUNS.seconds),
  });
}

function planOfMatrix(): Plan {
  const base = flags.quick ? QUICK : FULL;
  return {
    rigs: known('only', only ?? base.rigs, RIG_NAMES),
    workloads: known('workloads', list(flags.workloads) ?? base.workloads, WORKLOADS),
    threads: threads ?? base.threads,
    rounds: positive('rounds', flags.rounds ?? base.rounds),
    seconds: positive('seconds', flags.seconds ?? base.seconds),
    failover: base.failover && !flags['no-failover'],
    ...(flags['slow-fsync'] ? { slowFsync: true } : {}),
  };
}

/**
 * The results to go on with. A matrix goes on if the plan is the same. Targets are measured again after each change,
 * so they go on only if their run was stopped halfway and the commit is still the same.
 */
function resumed(before: Results | null, plan: Plan, state: string): Results {
  if (before !== null) {
    const unfinished = passesLeft(plan, before.passes).length > 0 && before.machine.commit === commitNow();
    if (JSON.stringify(before.plan) === JSON.stringify(plan) && (plan.work === undefined || unfinished)) return before;
    const kept = `${state}.${Date.now()}`;
    renameSync(state, kept);
    console.error(`The earlier results are kept as ${kept}.`);
  }
  return { plan, machine: machine(), passes: [] };
}

function expectedSeconds(plan: Plan, rig: string): number {
  const { runs, backlogs, gaps } = workOf(plan, rig);
  const count = runs.length + backlogs.length * RUNS_PER_BACKLOG;
  return UP_SECONDS + count * (plan.seconds + RUN_EXTRA_SECONDS) + (gaps ? GAPS_SECONDS : 0);
}

async function measure(before: Results, state: string): Promise<Results> {
  const { plan } = before;
  const end = performance.now() + Number(flags.minutes ?? Number.POSITIVE_INFINITY) * 60_000;
  const left = passesLeft(plan, before.passes);
  const seconds = left.reduce((sum, { rig }) => sum + expectedSeconds(plan, rig), 0);
  console.log(`${left.length} passes are left, about ${Math.ceil(seconds / 60)} minutes`);
  await using runner = new PassRunner(plan);
  let results = before;
  for (const [i, { rig, round }] of left.entries()) {
    if (performance.now() + expectedSeconds(plan, rig) * 1000 > end) {
      console.log(`${left.length - i} passes are left: the same command goes on`);
      break;
    }
    results = { ...results, passes: [...results.passes, await runner.run(rigNamed(rig), round)] };
    mkdirSync(dirname(state), { recursive: true });
    writeFileSync(`${state}.new`, `${JSON.stringify(results)}\n`);
    renameSync(`${state}.new`, state);
  }
  return results;
}
