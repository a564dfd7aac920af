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
];
export const ROW_NAMES: readonly string[] = [...ROWS.map((_, i) => String(i + 1)), 'backlog', 'gaps'];

export const USUAL_RTT_MS = 4;
/** Set-ups that are compared with each other follow each other closely, because a machine's speed drifts. */
const USUAL_RIGS = ['release', 'phxsql', 'semi-sync', 'group-replication'];
const USUAL_LENGTH = { rounds: 3, seconds: 4 };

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
    rigs: ['phxsql', 'semi-sync', 'group-replication'],
    workloads: ['oltp_insert'],
    threads: [200],
    rates: [100, 300, 600, 900, 1200, 1600, 2000, 2500, 3000],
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
    split?: boolean;
    slowFsync?: boolean;
    noFailover?: boolean;
  }>;

export function planOf(choice: Choice): Plan {
  const { network, settings, rows, rttsMs } = choice;
  const base: Matrix = MATRICES[choice.matrix ?? 'chosen'];
  const rigs = [...new Set([...(choice.checkouts ?? []), ...(choice.rigs ?? base.rigs)])];
  const how = {
    ...(choice.split ? ({ port: 'split', autocommit: true } as const) : {}),
    ...(choice.slowFsync ? ({ slowFsync: true } as const) : {}),
  };
  const runs = (choice.matrix === undefined ? chosenRows(choice) : combinations(choice, base)).map(
    (run): Run => ({ ...run, ...how, rttMs: possibleRtt(network, run.rttMs) }),
  );
  // The peers get a fault only if it is asked for by name, so that the default run stays short.
  const hasAllRows = choice.matrix === undefined && rows === undefined && rttsMs === undefined;
  const rigsFor = (row: string): readonly string[] =>
    rows?.includes(row) ? rigs : rigs.filter((rig) => hasAllRows && isOurBuild(rig));
  const gaps = choice.matrix === 'full' ? rigs : rigsFor('gaps');
  return {
    network,
    rigs,
    runs: runs.filter((run, i) => runs.findIndex((other) => sameRun(run, other)) === i).sort(byOrder),
    backlog: rigsFor('backlog'),
    gaps: choice.noFailover ? [] : gaps,
    faultRttMs: possibleRtt(network, rttsMs?.[0] ?? USUAL_RTT_MS),
    rounds: choice.rounds ?? base.rounds,
    seconds: choice.seconds ?? base.seconds,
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
 * Inserts come last, so that the other workloads find tables of about the same size in every set-up. Among those
 * others, fixed rates follow tight loops, so that they do not measure code that V8 is still compiling.
 */
function byOrder(a: Run, b: Run): number {
  const isInsert = ({ workload }: Run): number => Number(workload === 'oltp_insert');
  const isLate = (run: Run): number => Number(run.rate !== undefined && !isInsert(run));
  return isInsert(a) - isInsert(b) || isLate(a) - isLate(b) || a.rttMs - b.rttMs;
}

/** Estimates in seconds: starting and loading a set-up, what a run takes beyond its own time, and the four faults. */
const [UP_SECONDS, RUN_EXTRA_SECONDS, GAPS_SECONDS] = [20, 1.5, 30];
/** Writing a backlog and working it off takes about as long as this many runs. */
const RUNS_PER_BACKLOG = 2;

/** How long one pass of a rig is expected to take. */
export function expectedSeconds({ runs, backlog, gaps, seconds }: Plan, rig: string): number {
  const count = runs.length + (backlog.includes(rig) ? RUNS_PER_BACKLOG : 0);
  return UP_SECONDS + count * (seconds + RUN_EXTRA_SECONDS) + (gaps.includes(rig) ? GAPS_SECONDS : 0);
}
