import type { Cell } from './matrix.ts';
import { cpuBetween, usageOf } from './proc-usage.ts';
import type { RunningRig } from './rigs/rig.ts';
import { measure, type Workload } from './sysbench.ts';

/** One run of sysbench, and what it cost until the replicas had caught up. */
export async function measureCell(
  rig: RunningRig,
  workload: Workload,
  threads: number,
  seconds: number,
): Promise<Cell> {
  const before = usageOf(await rig.processes());
  const result = await measure(rig.endpoint, workload, threads, seconds);
  const catchUpMs = await rig.catchUp();
  // A replica that is behind has its processor time still to spend on these transactions.
  const after = usageOf(await rig.processes());
  return {
    workload,
    threads,
    result,
    cpu: Object.fromEntries(cpuBetween(before, after)),
    rss: Object.fromEntries(after.rss),
    pss: Object.fromEntries(after.pss),
    catchUpMs,
  };
}
