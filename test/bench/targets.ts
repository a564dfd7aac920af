import { median, type Results, type Run, summarise, titleOfRun } from './matrix.ts';
import { BACKLOGS, type BacklogKind } from './probes/backlog.ts';
import type { Workload } from './sysbench.ts';

export const OURS = 'phxsql';
export const RELEASED = 'release';

/** One figure of one set-up: that of a run of sysbench, or the rate at which a replica works off a backlog. */
export type Side = Readonly<{ rig: string } & ({ run: Run } | { backlog: BacklogKind })>;

/** The ratio of our median to the peer's. For `tps` it has to reach `must`, for `latencyMs` it may not exceed it. */
export type Target = Readonly<{
  /** For `--only`. The targets that differ only in their number of threads share a name. */
  name: string;
  title: string;
  ours: Side;
  peer: Side;
  measure: 'tps' | 'latencyMs';
  /** Null for a row that only informs. */
  must: number | null;
  aim: number | null;
}>;

/** `musts` holds the bounds at 16 and at 64 threads. */
function throughput(
  name: string,
  workload: Workload,
  [rig, peerTitle]: readonly [string, string],
  musts: readonly [number, number] | null,
  aim: number | null,
  port: Pick<Run, 'port'> = {},
): readonly Target[] {
  return [16, 64].map((threads, i) => ({
    name,
    title: `${workload}, ${threads} threads, ${port.port === 'split' ? 'statement-aware port, ' : ''}to ${peerTitle}`,
    ours: { rig: OURS, run: { workload, threads, ...port } },
    peer: { rig, run: { workload, threads } },
    measure: 'tps',
    must: musts?.[i] ?? null,
    aim,
  }));
}

function latency(name: string, title: string, disk: Pick<Run, 'slowFsync'>, must: number, aim: number): Target {
  const run: Run = { workload: 'oltp_insert', threads: 1, ...disk };
  return { name, title, ours: { rig: OURS, run }, peer: { rig: 'semi-sync', run }, measure: 'latencyMs', must, aim };
}

/** Batching must not slow a replica down where parallel appliers matter most, or where they are of no use. */
function noSlowerThanUnbatched(backlog: BacklogKind): Target {
  return {
    name: `backlog-${backlog}`,
    title: `a replica's backlog of ${BACKLOGS[backlog].title}, to ours without batching`,
    ours: { rig: 'small-pool', backlog },
    peer: { rig: 'small-pool-unbatched', backlog },
    measure: 'tps',
    must: 1,
    aim: null,
  };
}

/** What a value of `[split] consistency` costs, for reads alone and for reads among writes. */
function consistencyCost(level: string, rig: string): readonly Target[] {
  const runs: readonly Run[] = [
    { workload: 'oltp_point_select', threads: 1, port: 'split' },
    { workload: 'oltp_point_select', threads: 16, port: 'split' },
    { workload: 'oltp_read_write', threads: 16, port: 'split', autocommit: true },
  ];
  return runs.map((run) => ({
    name: 'consistency',
    title: `${titleOfRun(run)}: consistency \`${level}\`, to \`session\``,
    ours: { rig, run },
    peer: { rig: 'phxsql-session', run },
    measure: 'tps',
    must: null,
    aim: null,
  }));
}

const SEMI_SYNC = ['semi-sync', 'semi-sync'] as const;
const DETACHED = ['semi-sync-detached', 'detached semi-sync'] as const;
const CEILING = ['ceiling', 'the ceiling'] as const;

export const TARGETS: readonly Target[] = [
  ...throughput('insert', 'oltp_insert', SEMI_SYNC, [1.5, 1.7], 2.2),
  ...throughput('insert-tuned', 'oltp_insert', ['semi-sync-tuned', 'tuned semi-sync'], [1, 1], 1.3),
  ...throughput('insert-group', 'oltp_insert', ['group-replication', 'Group Replication'], [2, 2], 3),
  ...throughput('insert-release', 'oltp_insert', [RELEASED, 'release 0.1.0'], null, null),
  ...throughput('write-only', 'oltp_write_only', SEMI_SYNC, [1.15, 1.15], 1.5),
  ...throughput('detached', 'oltp_insert', DETACHED, null, null),
  ...throughput('detached', 'oltp_write_only', DETACHED, null, null),
  ...throughput('ceiling', 'oltp_insert', CEILING, null, null),
  ...throughput('ceiling', 'oltp_write_only', CEILING, null, null),
  ...throughput('read-write', 'oltp_read_write', ['semi-sync-haproxy', 'semi-sync behind HAProxy'], [1, 1], 1.25),
  latency('latency', "one client's insert latency, to semi-sync's", {}, 1.25, 1),
  latency('latency-slow-fsync', 'the same with 1 ms added to every fsync', { slowFsync: true }, 0.8, 0.6),
  {
    name: 'backlog',
    title: `a replica's backlog of ${BACKLOGS.inserts.title}, to a stock replica with 16 workers`,
    ours: { rig: OURS, backlog: 'inserts' },
    peer: { rig: 'semi-sync', backlog: 'inserts' },
    measure: 'tps',
    must: 4,
    aim: 8,
  },
  noSlowerThanUnbatched('large-table'),
  noSlowerThanUnbatched('one-row'),
  ...throughput('point-select', 'oltp_point_select', ['haproxy', 'HAProxy'], [0.9, 0.9], 1),
  ...throughput('split', 'oltp_point_select', [OURS, 'our read-write port'], [0.75, 0.75], 0.9, { port: 'split' }),
  ...consistencyCost('node', OURS),
  ...consistencyCost('global', 'phxsql-global'),
];

/** The name under which `--only` measures the write gaps. */
export const GAPS = 'gaps';
export const TARGET_NAMES: readonly string[] = [...new Set(TARGETS.map(({ name }) => name)), GAPS];

/** Write gaps may not grow. These are the longest of three rounds of release 0.1.0 on two cores, by fault. */
export const GAP_MS_MAX: Readonly<Record<string, number>> = {
  switchover: 278,
  'term-mysqld': 554,
  'kill-mysqld': 353,
  'pause-node': 3352,
};
/** Nor may memory: this is what our processes on the master's node had under load in release 0.1.0. */
export const PSS_MIB_MAX = 419;

export type Verdict = Readonly<{
  ours: number;
  peer: number;
  ratio: number;
  must: boolean | null;
  aim: boolean | null;
}>;

/** Returns null if one of the two sides was not measured. */
export function judge(results: Results, target: Target): Verdict | null {
  const [ours, peer] = [figureOf(results, target.ours, target), figureOf(results, target.peer, target)];
  if (ours === null || peer === null) return null;
  const ratio = ours / peer;
  const meets = (bound: number | null): boolean | null => {
    if (bound === null) return null;
    return target.measure === 'tps' ? ratio >= bound : ratio <= bound;
  };
  return { ours, peer, ratio, must: meets(target.must), aim: meets(target.aim) };
}

function figureOf(results: Results, side: Side, { measure }: Target): number | null {
  if ('run' in side) return summarise(results, side.rig, side.run)?.[measure] ?? null;
  const rates = results.passes
    .filter(({ rig }) => rig === side.rig)
    .flatMap(({ backlogs }) => backlogs?.[side.backlog] ?? [])
    .map(({ transactions, ms }) => (transactions * 1000) / ms);
  return rates.length === 0 ? null : median(rates);
}

/** The memory of our own processes, without mysqld, on the master's node or on all the others together. */
export function ownPssMiB(pss: Readonly<Record<string, number>>, side: 'master' | 'replicas'): number {
  return Object.entries(pss)
    .filter(([role]) => role.endsWith(` ${side}`) && role !== `mysqld ${side}`)
    .reduce((sum, [, mib]) => sum + mib, 0);
}

/** The most that our processes on the master's node had at the end of any run, or null if there was no run. */
export function masterPssMiB({ passes }: Results, rig: string): number | null {
  const sums = passes
    .filter((pass) => pass.rig === rig)
    .flatMap(({ cells }) => cells.map(({ pss }) => ownPssMiB(pss, 'master')));
  return sums.length === 0 ? null : Math.max(...sums);
}
