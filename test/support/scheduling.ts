import { readFileSync } from 'node:fs';

export const SCHED_BATCH = 3;

/** Returns the scheduling policy of a process, which is field 41 of its stat file. */
export function policyOf(pid: number | null | undefined): number {
  const stat = readFileSync(`/proc/${pid}/stat`, 'latin1');
  const fromThirdField = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  return Number(fromThirdField[41 - 3]);
}
