import { readFileSync } from 'node:fs';

/** Returns the fields of /proc/PID/stat that follow the process's name, which is in parentheses and may hold anything. */
export function statFieldsOf(pid: number | 'self'): readonly string[] {
  const stat = readFileSync(`/proc/${pid}/stat`, 'utf8');
  return stat.slice(stat.lastIndexOf(')') + 2).split(' ');
}
