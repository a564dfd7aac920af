import { spawnSync } from 'node:child_process';
import { findProgram } from '../../node/process/launcher.ts';
import { statFieldsOf } from './process-stat.ts';

export const SCHED_BATCH = 3;

/** Returns the scheduling policy of a process, which is the 39th field after its name. Throws if it is not running. */
export function policyOf(pid: number | null | undefined): number {
  return Number(statFieldsOf(pid!)[38]);
}

/** Whether a node that this process starts may raise its priority all the way. `nice` complains if it may not. */
export function mayRaisePriority(): boolean {
  const nice = findProgram('nice')!;
  return spawnSync(nice, ['-n', '-19', nice]).stderr.length === 0;
}
