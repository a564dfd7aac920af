// Turns what was chosen on the command line into a plan.

import { isAbsolute } from 'node:path';
import type { NetworkKind } from './hosts/network.ts';
import { type Plan, type Run, sameRun } from './matrix.ts';
import { MATRIX_RIGS } from './rigs/all.ts';
import { WORKLOADS, type Workload } from './sysbench.ts';

/** What the benchmark measures by default. `--rows` counts them from 1. */
export const ROWS: readonly Run[] = [
  { rttMs: 4, workload: 'oltp_insert', threads: 64, rate: 600 },
  { rttMs: 4, workload: 'oltp_write_only', threads: 64, rate: 150 },
  { rttMs: 4, workload: 'oltp_insert', threads: 1 },
  { rttMs: 4, workload: 'oltp_insert', threads: 200 },
  { rttMs: 4, workload: 'oltp_write_only', threads: 32 },
  { rttMs: 0.3, workload: 'oltp_insert', threads: 64, rate: 600 },
  { rttMs: 0.3, workload: 'oltp_insert', threads: 64 },
  { rttMs: 20, workload: 'oltp_insert', threads: 64, rate: 300 },
  { rttMs: 20, workload: 'oltp_write_only', threads: 16 },
  { rttMs: 4, workload: 'oltp_insert', threads: 64, rate: 50 },
  { rttMs: 4, workload: 'oltp_insert', threads: 64, rate: 200 },
  { rttMs: 4, workload: 'oltp_insert', threads: 1, slowFsync: true },
  { rttMs: 4, workload: 'oltp_insert', threads: 64, rate: 50, slowFsync: true },
  { rttMs: 4, workload: 'oltp_insert', threads: 64, rate: 200, slowFsync: true },
  { rttMs: 4, workload: 'oltp_write_only', threads: 64, rate: 150, slowFsync: true },
  { rttMs: 4, workload: 'oltp_insert', threads: 200, slowFsync: true },
  { rttMs: 4, workload: 'oltp_write_only', threads: 32, slowFsync: true },
];
export const ROW_NAMES: readonly string[] = [
  ...ROWS.map((_, i) => String(i + 1)),
  'idle',
  'backlog',
  'gaps',
  'targets',
];
/** `--rows targets` stands for these, in which a build is compared with the release. */
export const TARGET_ROWS: readonly string[] = ['2', '4', '10', '11', 'idle', 'gaps'];
/** Idle set-ups are watched for as long as this many runs. */
export const RUNS_PER_IDLE = 3;
const WARM_UP_SECONDS = 60;

export const USUAL_RTT_MS = 4;
const WITH_PEERS = ['phxsql', 'semi-sync', 'group-replication'];
const USUAL_RIGS = ['release', ...WITH_PEERS];
const USUAL_LENGTH = { rounds: 3, seconds: 5 };

type Matrix = Pick<Plan, 'rigs' | 'rounds' | 'seconds'> &
  Readonly<{ workloads: readonly Workload[]; threads: readonly number[]; rates?: readonly number[] }>;

const ALL_PEERS = MATRIX_RIGS.map(({ name }) => name);
const MATRICES = {
  full: { rigs: ALL_PEERS, workloads: WORKLOADS, threads: [1, 16, 64, 256], rounds: 3, seconds: 6 },
  quick: {
    rigs: ALL_PEERS,
    workloads: ['oltp_point_select', 'oltp_insert', 'oltp_write_only', 'oltp_read_write'],
    threads: [16, 64],
    rounds: 1,
    seconds: 5,
  },
  // It has so many clients that their number does not limit the highest rate.
  curve: {
    rigs: WITH_PEERS,
    workloads: ['oltp_insert'],
    threads: [200],
    rates: [100, 300, 600, 1000, 1500, 2200, 3000],
    ...USUAL_LENGTH,
  },
  chosen: { rigs: USUAL_RIGS, workloads: ['oltp_insert'], threads: [64], ...USUAL_LENGTH },
} as const satisfies Record<string, Matrix>;

/** Whatever is left out has its default. Without a matrix, the plan has the rows. */
export type Choice = Pick<Plan, 'network' | 'settings'> &
  Readonly<{
    matrix?: keyof typeof MATRICES | undefined;
    rigs?: readonly string[] | undefined;
    checkouts?: readonly string[] | undefined;
    rows?: readonly string[] | undefined;
    rttsMs?: readonly number[] | undefined;
    workloads?: readonly Workload[] | undefined;
    threads?: readonly number[] | undefined;
    rates?: readonly number[] | undefined;
    rounds?: number | undefined;
    seconds?: number | undefined;
    warmUpSeconds?: number | undefined;
    split?: boolean;
    slowFsync?: boolean;
    noFailover?: boolean;
  }>;

const hasAllRows = ({ matrix, rows, rttsMs }: Choice): boolean => (matrix ?? rows ?? rttsMs) === undefined;

/**
 * By default the release makes only the runs of the targets. Those come first, so that both builds have done the same
 * work when they are compared. The chart comes last.
 */
export function planOf(choice: Choice): Plan {
  const plan = chosenPlan(choice);
  if (!hasAllRows(choice) || choice.rigs !== undefined) return plan;
  const targets = chosenPlan({ ...choice, rows: ['targets'] }).runs;
  return {
    ...plan,
    runs: distinct([...targets, ...plan.runs, ...chosenPlan({ ...choice, matrix: 'curve' }).runs]),
    releaseRuns: targets,
    backlog: plan.backlog.filter((rig) => rig !== 'release'),
  };
}

const distinct = (runs: readonly Run[]): Run[] =>
  runs.filter((run, i) => runs.findIndex((other) => sameRun(run, other)) === i);

function chosenPlan(choice: Choice): Plan {
  const { network, settings, rttsMs } = choice;
  const rows = choice.rows?.flatMap((row) => (row === 'targets' ? TARGET_ROWS : row));
  const base: Matrix = MATRICES[choice.matrix ?? 'chosen'];
  const rigs = [...new Set([...(choice.checkouts ?? []), ...(choice.rigs ?? base.rigs)])];
  const how = {
    ...(choice.split ? ({ port: 'split', autocommit: true } as const) : {}),
    ...(choice.slowFsync ? ({ slowFsync: true } as const) : {}),
    ...(choice.matrix === 'curve' ? ({ curve: true } as const) : {}),
  };
  const runs = (choice.matrix === undefined ? chosenRows({ ...choice, rows }) : combinations(choice, base)).map(
    (run): Run => ({ ...run, ...how, rttMs: possibleRtt(network, run.rttMs) }),
  );
  // The peers get a fault only if it is asked for by name, so that the default run stays short.
  const rigsFor = (row: string): readonly string[] =>
    rows?.includes(row) ? rigs : rigs.filter((rig) => hasAllRows(choice) && isOurBuild(rig));
  const ordered = distinct(runs).sort(byOrder);
  const gaps = choice.matrix === 'full' ? rigs : rigsFor('gaps');
  return {
    network,
    rigs,
    runs: ordered,
    releaseRuns: ordered,
    idle: hasAllRows(choice) ? rigs : rigsFor('idle'),
    backlog: rigsFor('backlog'),
    gaps: choice.noFailover ? [] : gaps,
    faultRttMs: possibleRtt(network, rttsMs?.[0] ?? USUAL_RTT_MS),
    rounds: choice.rounds ?? base.rounds,
    seconds: choice.seconds ?? base.seconds,
    warmUpSeconds: choice.warmUpSeconds ?? WARM_UP_SECONDS,
    settings,
  };
}

export const isOurBuild = (rig: string): boolean => rig === 'release' || rig.startsWith('phxsql') || isAbsolute(rig);

const possibleRtt = (network: NetworkKind, rttMs: number): number => (network === 'loopback' ? 0 : rttMs);

/** Rows that are named run at each chosen round trip. Otherwise the round trips choose among the rows. */
function chosenRows({ rows, rttsMs }: Choice): readonly Run[] {
  if (rows === undefined) return ROWS.filter(({ rttMs }) => rttsMs?.includes(rttMs) ?? true);
  const named = ROWS.filter((_, i) => rows.includes(String(i + 1)));
  return named.flatMap((run) => (rttsMs ?? [run.rttMs]).map((rttMs) => ({ ...run, rttMs })));
}

function combinations(choice: Choice, base: Matrix): readonly Run[] {
  const paces = (choice.rates ?? base.rates)?.map((rate) => ({ rate })) ?? [{}];
  return (choice.rttsMs ?? [USUAL_RTT_MS]).flatMap((rttMs) =>
    (choice.workloads ?? base.workloads).flatMap((workload) =>
      (choice.threads ?? base.threads).flatMap((threads) =>
        paces.map((pace) => ({ rttMs, workload, threads, ...pace })),
      ),
    ),
  );
}

/**
 * Inserts come last, so that the other workloads find tables of about the same size in every set-up. Light loads come
 * before heavy ones, so that they do not pay for the pages that those leave to be flushed.
 */
function byOrder(a: Run, b: Run): number {
  const isInsert = ({ workload }: Run): number => Number(workload === 'oltp_insert');
  const load = ({ rate }: Run): number => rate ?? Number.MAX_SAFE_INTEGER;
  const isUnusual = ({ rttMs }: Run): number => Number(rttMs !== USUAL_RTT_MS);
  return isInsert(a) - isInsert(b) || isUnusual(a) - isUnusual(b) || a.rttMs - b.rttMs || load(a) - load(b);
}
