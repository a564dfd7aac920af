import { type Results, summarise } from './matrix.ts';
import type { Workload } from './sysbench.ts';

export const OURS = 'phxsql';

/** Our median over a peer's of the same run: `tps` is to be at least `ratio`, `latencyMs` at most. */
export type Target = Readonly<{
  workload: Workload;
  threads: number;
  peer: string;
  measure: 'tps' | 'latencyMs';
  ratio: number;
}>;

const throughput = (workload: Workload, peer: string, ratio: number): readonly Target[] =>
  [16, 64].map((threads) => ({ workload, threads, peer, measure: 'tps', ratio }));

/** On two cores. */
export const TARGETS: readonly Target[] = [
  ...throughput('oltp_insert', 'semi-sync', 3),
  ...throughput('oltp_write_only', 'semi-sync', 3),
  ...throughput('oltp_insert', 'group-replication', 3.5),
  ...throughput('oltp_write_only', 'group-replication', 3.5),
  ...throughput('oltp_read_write', 'semi-sync', 2),
  { workload: 'oltp_insert', threads: 1, peer: 'semi-sync', measure: 'latencyMs', ratio: 1.3 },
  ...throughput('oltp_point_select', 'haproxy', 0.9),
  ...throughput('oltp_point_select', 'gr-router', 1),
];

/** Of our processes of one node under full load, mysqld apart. */
export const PSS_MIB_MAX = 700;

/** null: one of the two was not run. */
export function judge(results: Results, target: Target): Readonly<{ ratio: number; met: boolean }> | null {
  const { workload, threads, peer, measure } = target;
  const ours = summarise(results, OURS, workload, threads);
  const theirs = summarise(results, peer, workload, threads);
  if (ours === null || theirs === null) return null;
  const ratio = ours[measure] / theirs[measure];
  return { ratio, met: measure === 'tps' ? ratio >= target.ratio : ratio <= target.ratio };
}

/** Transactions per second. */
export type Limits = Readonly<{
  wanted: number;
  measured: number;
  /** What the cores would give if our mysqlds took the processor time they took, and our processes and sysbench none. */
  mysqldsAlone: number;
  /** Measured: of one mysqld without replicas; null if it was not run. */
  single: number | null;
}>;

/** Of a target of throughput that is missed; null for any other. */
export function limitsOf(results: Results, { workload, threads, peer, measure, ratio }: Target): Limits | null {
  const [ours, theirs, single] = [OURS, peer, 'single'].map((rig) => summarise(results, rig, workload, threads));
  if (measure !== 'tps' || !ours || !theirs || ours.tps / theirs.tps >= ratio) return null;
  const mysqldMs = (ours.cpuMs['mysqld master'] ?? 0) + (ours.cpuMs['mysqld replicas'] ?? 0);
  const mysqldsAlone = (results.machine.cores * 1000) / mysqldMs;
  return { wanted: theirs.tps * ratio, measured: ours.tps, mysqldsAlone, single: single?.tps ?? null };
}

/** The most that our processes of the master's node had at the end of any run; null: there was none. */
export function masterPssMiB({ passes }: Results): number | null {
  const sums = passes
    .filter(({ rig }) => rig === OURS)
    .flatMap(({ cells }) => cells)
    .map(({ pss }) =>
      Object.entries(pss)
        .filter(([role]) => role.endsWith(' master') && role !== 'mysqld master')
        .reduce((sum, [, mib]) => sum + mib, 0),
    );
  return sums.length === 0 ? null : Math.max(...sums);
}
