import { type Plan, type Run, sameRun, type Work } from './matrix.ts';
import type { Workload } from './sysbench.ts';
import { GAPS, OURS, RELEASED, type Side, TARGETS } from './targets.ts';

/** Set-ups that are compared with each other follow each other closely, because a machine's speed drifts. */
const RIG_ORDER = [
  'haproxy',
  'phxsql-session',
  'phxsql-global',
  RELEASED,
  OURS,
  'semi-sync',
  'ceiling',
  'semi-sync-haproxy',
  'semi-sync-tuned',
  'group-replication',
  'semi-sync-detached',
];
const GAP_RIGS = [RELEASED, OURS];
/** Their table takes long to load, so they stay up for all their rounds. */
const KEPT_UP = ['small-pool', 'small-pool-unbatched'];
/** Inserts come last, so the other workloads find tables of the same size in every set-up. */
const WORKLOAD_ORDER: readonly Workload[] = ['oltp_point_select', 'oltp_read_write', 'oltp_write_only', 'oltp_insert'];

export type TargetChoice = Readonly<{
  names: readonly string[];
  /** Leaves out the runs with any other number of threads. */
  threads?: readonly number[] | undefined;
  rounds: number;
  seconds: number;
}>;

/** The least work that judges the chosen targets: a figure that several of them need is measured once. */
export function targetPlan({ names, threads, rounds, seconds }: TargetChoice): Plan {
  const sides = TARGETS.filter(({ name }) => names.includes(name))
    .flatMap(({ ours, peer }) => [ours, peer])
    .filter((side) => !('run' in side) || (threads?.includes(side.run.threads) ?? true));
  const failover = names.includes(GAPS);
  const rigs = [...RIG_ORDER, ...KEPT_UP].filter(
    (rig) => sides.some((side) => side.rig === rig) || (failover && GAP_RIGS.includes(rig)),
  );
  const work = Object.fromEntries(rigs.map((rig) => [rig, workFor(rig, sides, failover)]));
  const runs = Object.values(work).flatMap((each) => each.runs);
  return {
    rigs,
    workloads: [...new Set(runs.map((run) => run.workload))],
    threads: [...new Set(runs.map((run) => run.threads))].sort((a, b) => a - b),
    rounds,
    seconds,
    failover,
    work,
    keptUp: rigs.filter((rig) => KEPT_UP.includes(rig)),
  };
}

function workFor(rig: string, all: readonly Side[], failover: boolean): Work {
  const sides = all.filter((side) => side.rig === rig);
  const runs = sides.flatMap((side) => ('run' in side ? [side.run] : []));
  return {
    runs: runs.filter((run, i) => runs.findIndex((other) => sameRun(run, other)) === i).sort(byOrder),
    backlogs: sides.flatMap((side) => ('backlog' in side ? [side.backlog] : [])),
    gaps: failover && GAP_RIGS.includes(rig),
  };
}

function byOrder(a: Run, b: Run): number {
  return WORKLOAD_ORDER.indexOf(a.workload) - WORKLOAD_ORDER.indexOf(b.workload) || a.threads - b.threads;
}
