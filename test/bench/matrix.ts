import type { Machine } from './machine.ts';
import type { BacklogKind, BacklogResult } from './probes/backlog.ts';
import type { SysbenchResult, Workload } from './sysbench.ts';

/** One run of sysbench. */
export type Run = Readonly<{
  workload: Workload;
  threads: number;
  /** Through the statement-aware port instead of the read-write port. */
  port?: 'split';
  /** Every statement commits by itself, so that the statement-aware port can send the reads to replicas. */
  autocommit?: true;
  /** With a delay added to every sync. */
  slowFsync?: true;
}>;

/** What one pass measures, in this order. */
export type Work = Readonly<{ runs: readonly Run[]; backlogs: readonly BacklogKind[]; gaps: boolean }>;

/** The plan of a benchmark. Each of `rounds` rounds runs every rig once. */
export type Plan = Readonly<{
  rigs: readonly string[];
  workloads: readonly Workload[];
  threads: readonly number[];
  rounds: number;
  seconds: number;
  /** Whether write gaps are measured, too. */
  failover: boolean;
  /** The work of each rig, if the plan is one of targets. In a matrix each runs all workloads with all threads. */
  work?: Readonly<Record<string, Work>>;
  /** These rigs have their rounds after all others, and stay up from their first round to their last. */
  keptUp?: readonly string[];
  /** Whether every run of the matrix has slow syncs. */
  slowFsync?: true;
  /** TOML tables for our nodes. */
  settings?: string;
}>;

export type Cell = Run &
  Readonly<{
    result: SysbenchResult;
    /** The run's CPU seconds by role, without sysbench itself. */
    cpu: Readonly<Record<string, number>>;
    /** MiB at its end, by role. */
    rss: Readonly<Record<string, number>>;
    pss: Readonly<Record<string, number>>;
    /** How long the replicas took after it to execute what they lacked. */
    catchUpMs: number;
    /** The share of the processors' time that the hypervisor took. Older results lack it. */
    stolen?: number;
    /** With `slowFsync`: how many syncs were delayed, by role. */
    delayedSyncs?: Readonly<Record<string, number>>;
  }>;

/** The results of bringing one rig up once. */
export type Pass = Readonly<{
  rig: string;
  round: number;
  commit: string;
  at: string;
  fsyncsPerSecond: number;
  load: number;
  cells: readonly Cell[];
  backlogs?: Readonly<Partial<Record<BacklogKind, BacklogResult>>>;
  /** For each fault, how long no write was acknowledged (failover.ts). Only rigs that fail over have it. */
  gapsMs?: Readonly<Record<string, number>>;
}>;

export type Results = Readonly<{ plan: Plan; machine: Machine; passes: readonly Pass[] }>;

/** Returns the missing passes in their order of execution, which interleaves the rigs. */
export function passesLeft(plan: Plan, done: readonly Pass[]): readonly Readonly<{ rig: string; round: number }>[] {
  const interleaved = (keptUp: boolean): { rig: string; round: number }[] => {
    const rigs = plan.rigs.filter((rig) => (plan.keptUp?.includes(rig) ?? false) === keptUp);
    return Array.from({ length: plan.rounds }, (_, i) => rigs.map((rig) => ({ rig, round: i + 1 }))).flat();
  };
  const wanted = [...interleaved(false), ...interleaved(true)];
  return wanted.filter(({ rig, round }) => !done.some((pass) => pass.rig === rig && pass.round === round));
}

/** In the order of execution: reads before writes, few threads before many. */
export function cellsOf(plan: Plan): readonly Run[] {
  const disk = plan.slowFsync ? { slowFsync: plan.slowFsync } : {};
  return plan.workloads.flatMap((workload) => plan.threads.map((threads) => ({ workload, threads, ...disk })));
}

export function workOf(plan: Plan, rig: string): Work {
  return plan.work?.[rig] ?? { runs: cellsOf(plan), backlogs: [], gaps: plan.failover };
}

export function sameRun(a: Run, b: Run): boolean {
  return (['workload', 'threads', 'port', 'autocommit', 'slowFsync'] as const).every((key) => a[key] === b[key]);
}

export function titleOfRun({ workload, threads, port, autocommit, slowFsync }: Run): string {
  const how = [
    ...(port === 'split' ? ['statement-aware port'] : []),
    ...(autocommit ? ['autocommit'] : []),
    ...(slowFsync ? ['slow fsync'] : []),
  ];
  return [`${workload.replace('oltp_', '')} ${threads}`, ...how].join(', ');
}

const MS_PER_SECOND = 1000;

export type Summary = Readonly<{
  /** Transactions per second: median, least and most of the rounds. */
  tps: number;
  tpsMin: number;
  tpsMax: number;
  latencyMs: number;
  p99Ms: number;
  catchUpMs: number;
  /**
   * Transactions a second until the replicas had executed them all. This rate can be kept up without falling behind.
   */
  sustained: number;
  /** CPU milliseconds per transaction (that is seconds per 1,000) by role. */
  cpuMs: Readonly<Record<string, number>>;
  pss: Readonly<Record<string, number>>;
  rss: Readonly<Record<string, number>>;
  runs: number;
}>;

/** The rounds of one run on one rig, or null if it was not run. */
export function summarise(results: Results, rig: string, run: Run): Summary | null {
  const cells = results.passes
    .filter((pass) => pass.rig === rig)
    .flatMap((pass) => pass.cells.filter((cell) => sameRun(cell, run)));
  if (cells.length === 0) return null;
  const tps = cells.map(({ result }) => result.tps);
  const byRole = (pick: (cell: Cell) => Readonly<Record<string, number>>): Record<string, number> => {
    const roles = [...new Set(cells.flatMap((cell) => Object.keys(pick(cell))))];
    return Object.fromEntries(roles.map((role) => [role, median(cells.map((cell) => pick(cell)[role] ?? 0))]));
  };
  return {
    tps: median(tps),
    tpsMin: Math.min(...tps),
    tpsMax: Math.max(...tps),
    latencyMs: median(cells.map(({ result }) => result.latencyMs.avg)),
    p99Ms: median(cells.map(({ result }) => result.latencyMs.p99)),
    catchUpMs: median(cells.map(({ catchUpMs }) => catchUpMs)),
    sustained: median(
      cells.map(({ result, catchUpMs }) => result.transactions / (result.seconds + catchUpMs / MS_PER_SECOND)),
    ),
    cpuMs: byRole(({ cpu, result }) =>
      Object.fromEntries(
        Object.entries(cpu).map(([role, seconds]) => [role, (seconds * 1000) / Math.max(1, result.transactions)]),
      ),
    ),
    pss: byRole(({ pss }) => pss),
    rss: byRole(({ rss }) => rss),
    runs: cells.length,
  };
}

/** Takes the lower middle value of an even number, so that the result is always a figure that was measured. */
export function median(values: readonly number[]): number {
  const sorted = values.toSorted((a, b) => a - b);
  return sorted[Math.floor((sorted.length - 1) / 2)] ?? Number.NaN;
}
