import type { NetworkKind } from './hosts/network.ts';
import type { Machine } from './machine.ts';
import { totalOf } from './proc-usage.ts';
import type { Pace, SysbenchResult, Workload } from './sysbench.ts';

/** One run of sysbench. */
export type Run = Pace &
  Readonly<{
    /** The round trip between the hosts. */
    rttMs: number;
    workload: Workload;
    threads: number;
    /** Through the statement-aware port instead of the read-write port. */
    port?: 'split';
    /** With a delay added to every sync. */
    slowFsync?: true;
    /** It is a point of the chart. */
    curve?: true;
  }>;

export type Task = Run | 'idle' | 'backlog' | 'gaps';

/** The rigs that take turns, and what is measured on them in each of `rounds` rounds. */
export type Plan = Readonly<{
  network: NetworkKind;
  rigs: readonly string[];
  runs: readonly Run[];
  /** Those of the runs that the release makes too. */
  releaseRuns: readonly Run[];
  /** The rigs that are measured without clients, those whose backlog is measured, and those whose write gaps are. */
  idle: readonly string[];
  backlog: readonly string[];
  gaps: readonly string[];
  /** The round trip while those three are measured. */
  faultRttMs: number;
  rounds: number;
  seconds: number;
  /** How long builds of PhxSQL are warmed up. */
  warmUpSeconds: number;
  /** TOML tables for our nodes. */
  settings: string;
}>;

export type Cell = Readonly<{
  result: SysbenchResult;
  /** The run's CPU seconds by role, without sysbench itself. */
  cpu: Readonly<Record<string, number>>;
  /** MiB at its end, by role. */
  pss: Readonly<Record<string, number>>;
  /** How long the replicas took after it to execute what they lacked. */
  catchUpMs: number;
  /** With `slowFsync`: how many syncs were delayed, by role. */
  delayedSyncs?: Readonly<Record<string, number>>;
}>;

/** Each task gives only its own figures. */
export type Figures = Readonly<{
  cell?: Cell;
  /** The cores that it used without clients, by role. */
  idleCores?: Readonly<Record<string, number>>;
  /** The transactions a second at which a replica worked off a backlog (backlog.ts). */
  backlogTps?: number | undefined;
  /** For each fault, how long no write was acknowledged (failover.ts). Only rigs that fail over have it. */
  gapsMs?: Readonly<Record<string, number>>;
}>;

/** `stolen` is the share of the processors' time that the hypervisor took. */
export type Sample = Figures & Readonly<{ rig: string; task: Task; round: number; stolen: number }>;

export type Results = Readonly<{
  plan: Plan;
  machine: Machine;
  /** Each round trip of the plan, and what it measured on the idle hosts. */
  roundTrips: readonly (readonly [chosenMs: number, measuredMs: number])[];
  samples: readonly Sample[];
}>;

export const samplesOf = ({ samples }: Results, rig: string, task: Task): readonly Sample[] =>
  samples.filter((sample) => sample.rig === rig && sameTask(sample.task, task));

export const sameTask = (a: Task, b: Task): boolean =>
  typeof a === 'string' || typeof b === 'string' ? a === b : sameRun(a, b);

export function sameRun(a: Run, b: Run): boolean {
  return (['rttMs', 'workload', 'threads', 'rate', 'port', 'slowFsync', 'curve'] as const).every(
    (key) => a[key] === b[key],
  );
}

export function titleOfRun({ workload, threads, rate, port, slowFsync }: Run): string {
  return [
    workload.replace('oltp_', ''),
    ...(rate === undefined ? [] : [`${rate} a second`]),
    threads === 1 ? 'one client' : `${threads} clients`,
    ...(port === 'split' ? ['statement-aware port'] : []),
    ...(slowFsync ? ['slow fsync'] : []),
  ].join(', ');
}

export const titleOfRoundTrip = ({ network }: Plan, rttMs: number): string =>
  network === 'loopback' ? 'loopback' : `${rttMs} ms`;

const MS_PER_SECOND = 1000;

/** Each figure has one value for each round. */
export type Rounds = Readonly<{
  tps: readonly number[];
  meanMs: readonly number[];
  p99Ms: readonly number[];
  catchUpMs: readonly number[];
  /** Transactions a second until the replicas had executed them all. This rate can be kept up without falling behind. */
  sustained: readonly number[];
}>;

/** The figures of one run on one rig, or null if it was not run. */
export function roundsOf(results: Results, rig: string, run: Run): Rounds | null {
  const cells = samplesOf(results, rig, run).flatMap(({ cell }) => cell ?? []);
  if (cells.length === 0) return null;
  return {
    tps: cells.map(({ result }) => result.tps),
    meanMs: cells.map(({ result }) => result.latencyMs.avg),
    p99Ms: cells.map(({ result }) => result.latencyMs.p99),
    catchUpMs: cells.map(({ catchUpMs }) => catchUpMs),
    sustained: cells.map(({ result, catchUpMs }) => result.transactions / (result.seconds + catchUpMs / MS_PER_SECOND)),
  };
}

/** The processor time of these roles in each round. It is in ms for one transaction, or for one second without clients. */
export function cpuMsOf(results: Results, rig: string, task: Task, roles?: RegExp): readonly number[] {
  return samplesOf(results, rig, task).map(
    ({ cell, idleCores = {} }) =>
      (totalOf(cell?.cpu ?? idleCores, roles) * MS_PER_SECOND) / (cell?.result.transactions || 1),
  );
}

/** Takes the lower middle value of an even number, so that the result is always a figure that was measured. */
export function median(values: readonly number[]): number {
  const sorted = values.toSorted((a, b) => a - b);
  return sorted[Math.floor((sorted.length - 1) / 2)] ?? Number.NaN;
}
