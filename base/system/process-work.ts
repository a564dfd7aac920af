// Reads from /proc how much a process has done, which tells a slow process from one that hangs.

import { readFileSync } from 'node:fs';

/** Each figure but `threads` is a total since the start. It is 0 if the process is gone or the kernel does not count it. */
export type ProcessWork = Readonly<{
  processorMs: number;
  /** What it has read from disks and written to files. */
  diskBytes: number;
  /** How often its main thread has gone to sleep. */
  sleeps: number;
  threads: number;
}>;

/** Linux shows processor time in hundredths of a second, whatever its own tick is. */
const TICK_MS = 10;

export function workOf(pid: number): ProcessWork {
  const counters = read(pid, 'io') + read(pid, 'status');
  const counter = (name: string): number => Number(new RegExp(`^${name}:\\s+(\\d+)`, 'm').exec(counters)?.[1] ?? 0);
  return {
    processorMs: processorMsOf(pid),
    diskBytes: counter('read_bytes') + counter('write_bytes'),
    sleeps: counter('voluntary_ctxt_switches'),
    threads: counter('Threads'),
  };
}

export function processorMsOf(pid: number): number {
  const stat = read(pid, 'stat');
  // The command name, in parentheses, may hold spaces.
  const [user = 0, system = 0] = stat
    .slice(stat.lastIndexOf(')') + 2)
    .split(' ')
    .slice(11, 13)
    .map(Number);
  return (user + system) * TICK_MS;
}

/** Returns how long a process's main thread has run, and how long it has waited for a core. */
export function schedulingOf(pid: number): Readonly<{ ranMs: number; waitedMs: number }> {
  const [ranNs = 0, waitedNs = 0] = read(pid, 'schedstat').split(' ').map(Number);
  return { ranMs: ranNs / 1e6, waitedMs: waitedNs / 1e6 };
}

function read(pid: number, file: string): string {
  try {
    return readFileSync(`/proc/${pid}/${file}`, 'latin1');
  } catch {
    return '';
  }
}
