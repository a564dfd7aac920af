import { readdirSync, readFileSync } from 'node:fs';

/** Returns the fields of /proc/PID/stat that follow the process's name, which is in parentheses and may hold anything. */
export function statFieldsOf(pid: number | 'self'): readonly string[] {
  const stat = readFileSync(`/proc/${pid}/stat`, 'utf8');
  return stat.slice(stat.lastIndexOf(')') + 2).split(' ');
}

/** Tells whether a signal has stopped all threads of a process. */
export const isFrozen = (pid: number): boolean =>
  readdirSync(`/proc/${pid}/task`).every((thread) => statFieldsOf(Number(thread))[0] === 'T');

/** Linux reports processor time in hundredths of a second, whatever its own clock rate is. */
const MS_PER_TICK = 10;

export type ProcessStat = Readonly<{
  parent: number;
  isZombie: boolean;
  /** This includes the children whose end the process has seen. */
  processorMs: number;
}>;

/** Returns null if the process has ended. */
export function processStatOf(pid: number): ProcessStat | null {
  try {
    const [state, parent, ...rest] = statFieldsOf(pid);
    const ticks = rest.slice(9, 13).reduce((sum, field) => sum + Number(field), 0);
    return { parent: Number(parent), isZombie: state === 'Z', processorMs: ticks * MS_PER_TICK };
  } catch {
    return null;
  }
}
