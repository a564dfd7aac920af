import type { Cell, Run } from './matrix.ts';
import { usageOf, watchCpu } from './proc-usage.ts';
import type { Endpoint, RigProcess, RunningRig } from './rigs/rig.ts';
import type { SlowFsync } from './slow-fsync.ts';
import { measure, USUAL_TABLES } from './sysbench.ts';

/** What a run with `slowFsync` adds to every sync, as a network disk would. */
const FSYNC_DELAY_MS = 1;

/** A set-up without a statement-aware port takes those runs at its only port. */
export const endpointFor = (rig: RunningRig, { port }: Pick<Run, 'port'>): Endpoint =>
  port === 'split' ? (rig.split ?? rig.endpoint) : rig.endpoint;

/** Runs sysbench once, and measures what that cost from the first transaction until the replicas had caught up. */
export async function measureCell(
  rig: RunningRig,
  processes: readonly RigProcess[],
  run: Run,
  seconds: number,
): Promise<Cell> {
  let cpu: (() => Record<string, number>) | undefined;
  const result = await measure(endpointFor(rig, run), run.workload, run.threads, seconds, USUAL_TABLES, run, () => {
    cpu = watchCpu(processes);
  });
  if (cpu === undefined) throw new Error('sysbench did not say when its clients had connected.');
  // A replica that is behind has its processor time still to spend on these transactions.
  const catchUpMs = await rig.catchUp();
  return { result, cpu: cpu(), pss: Object.fromEntries(usageOf(processes).pss), catchUpMs };
}

/** The same while every sync is delayed. The rig must have been started with `disk.env`. */
export async function measureSlowCell(
  rig: RunningRig,
  processes: readonly RigProcess[],
  run: Run,
  seconds: number,
  disk: SlowFsync,
): Promise<Cell> {
  const before = disk.delayed(processes);
  disk.setDelay(FSYNC_DELAY_MS);
  const cell = await measureCell(rig, processes, run, seconds).finally(() => disk.setDelay(0));
  const counts = Object.entries(disk.delayed(processes)).map(([role, n]) => [role, n - before[role]!] as const);
  return { ...cell, delayedSyncs: Object.fromEntries(counts.filter(([, n]) => n > 0)) };
}
