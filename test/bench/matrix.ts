import type { NetworkKind } from './hosts/network.ts';
import type { Machine } from './machine.ts';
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
  }>;

/** The plan of a benchmark. Each of `rounds` rounds starts every rig once, and makes all runs on it. */
export type Plan = Readonly<{
  network: NetworkKind;
  rigs: readonly string[];
  runs: readonly Run[];
  /** The rigs whose backlog is measured, and those whose write gaps are. */
  backlog: readonly string[];
  gaps: readonly string[];
  /** The round trip while those two are measured. */
  faultRttMs: number;
  rounds: number;
  seconds: number;
  /** TOML tables for our nodes. */
  settings: string;
}>;

export type Cell = Run &
  Readonly<{
    result: SysbenchResult;
    /** The run's CPU seconds by role, without sysbench itself. */
    cpu: Readonly<Record<string, number>>;
    /** MiB at its end, by role. */
    pss: Readonly<Record<string, number>>;
    /** How long the replicas took after it to execute what they lacked. */
    catchUpMs: number;
    /** The share of the processors' time that the hypervisor took. */
    stolen: number;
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
  /** The transactions a second at which a replica worked off a backlog (backlog.ts). */
  backlogTps?: number;
  /** For each fault, how long no write was acknowledged (failover.ts). Only rigs that fail over have it. */
  gapsMs?: Readonly<Record<string, number>>;
}>;

export type Results = Readonly<{
  plan: Plan;
  machine: Machine;
  /** Each round trip of the plan, and what it measured on the idle hosts. */
  roundTrips: readonly (readonly [chosenMs: number, measuredMs: number])[];
  passes: readonly Pass[];
}>;

/** Returns the missing passes in their order of execution, which interleaves the rigs. */
export function passesLeft(plan: Plan, done: readonly Pass[]): readonly Readonly<{ rig: string; round: number }>[] {
  const wanted = Array.from({ length: plan.rounds }, (_, i) => plan.rigs.map((rig) => ({ rig, round: i + 1 }))).flat();
  return wanted.filter(({ rig, round }) => !done.some((pass) => pass.rig === rig && pass.round === round));
}

export function sameRun(a: Run, b: Run): boolean {
  return (['rttMs', 'workload', 'threads', 'rate', 'port', 'slowFsync'] as const).every((key) => a[key] === b[key]);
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
  /** The CPU microseconds that one transaction cost the processes of these roles. */
  cpuMicros: (roles: RegExp) => readonly number[];
}>;

/** The figures of one run on one rig, or null if it was not run. */
export function roundsOf({ passes }: Results, rig: string, run: Run): Rounds | null {
  const cells = passes.filter((pass) => pass.rig === rig).flatMap((pass) => pass.cells.filter((c) => sameRun(c, run)));
  if (cells.length === 0) return null;
  const cpuSeconds = ({ cpu }: Cell, roles: RegExp): number =>
    Object.entries(cpu).reduce((sum, [role, seconds]) => sum + (roles.test(role) ? seconds : 0), 0);
  return {
    tps: cells.map(({ result }) => result.tps),
    meanMs: cells.map(({ result }) => result.latencyMs.avg),
    p99Ms: cells.map(({ result }) => result.latencyMs.p99),
    catchUpMs: cells.map(({ catchUpMs }) => catchUpMs),
    sustained: cells.map(({ result, catchUpMs }) => result.transactions / (result.seconds + catchUpMs / MS_PER_SECOND)),
    cpuMicros: (roles) => cells.map((cell) => (cpuSeconds(cell, roles) * 1e6) / Math.max(1, cell.result.transactions)),
  };
}

/** Takes the lower middle value of an even number, so that the result is always a figure that was measured. */
export function median(values: readonly number[]): number {
  const sorted = values.toSorted((a, b) => a - b);
  return sorted[Math.floor((sorted.length - 1) / 2)] ?? Number.NaN;
}
