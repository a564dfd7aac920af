import type { Cell, Run } from './matrix.ts';
import { cpuBetween, usageOf } from './proc-usage.ts';
import type { Endpoint, RunningRig } from './rigs/rig.ts';
import type { SlowFsync } from './slow-fsync.ts';
import { watchStolenTime } from './stolen-time.ts';
import { measure, USUAL_TABLES } from './sysbench.ts';

/** What a run with `slowFsync` adds to every sync, as a network disk would. */
const FSYNC_DELAY_MS = 1;

/** A set-up without a statement-aware port takes those runs at its only port. */
export const endpointFor = (rig: RunningRig, { port }: Run): Endpoint =>
  port === 'split' ? (rig.split ?? rig.endpoint) : rig.endpoint;

/** Runs sysbench once, and measures what that cost until the replicas had caught up. */
export async function measureCell(rig: RunningRig, run: Run, seconds: number): Promise<Cell> {
  const endpoint = endpointFor(rig, run);
  const processes = await rig.processes();
  const before = usageOf(processes);
  const stolenShare = watchStolenTime();
  const result = await measure(endpoint, run.workload, run.threads, seconds, USUAL_TABLES, run);
  const stolen = stolenShare();
  const catchUpMs = await rig.catchUp();
  // A replica that is behind has its processor time still to spend on these transactions.
  const after = usageOf(await rig.processes());
  return {
    ...run,
    result,
    cpu: Object.fromEntries(cpuBetween(before, after)),
    pss: Object.fromEntries(after.pss),
    catchUpMs,
    stolen,
  };
}

/** The same while every sync is delayed. The rig must have been started with `disk.env`. */
export async function measureSlowCell(rig: RunningRig, run: Run, seconds: number, disk: SlowFsync): Promise<Cell> {
  const processes = await rig.processes();
  const before = disk.delayed(processes);
  disk.setDelay(FSYNC_DELAY_MS);
  const cell = await measureCell(rig, run, seconds).finally(() => disk.setDelay(0));
  const counts = Object.entries(disk.delayed(processes)).map(([role, n]) => [role, n - before[role]!] as const);
  return { ...cell, delayedSyncs: Object.fromEntries(counts.filter(([, n]) => n > 0)) };
}
