import { statFieldsOf } from './process-stat.ts';

export const SCHED_BATCH = 3;

/** Returns the scheduling policy of a process, which is the 39th field after its name. Throws if it is not running. */
export function policyOf(pid: number | null | undefined): number {
  return Number(statFieldsOf(pid!)[38]);
}
