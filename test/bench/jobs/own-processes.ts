// Finds the processes of PhxSQL, without mysqld, and watches their memory.

import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import type { RigProcess } from '../rigs/rig.ts';

/** Returns '' if the process has ended. */
function procFile(pid: number, name: string): string {
  try {
    return readFileSync(`/proc/${pid}/${name}`, 'utf8');
  } catch {
    return '';
  }
}

/** Lists the Node.js processes of all clusters below `dir`. */
export function ownProcessesIn(dir: string): readonly RigProcess[] {
  const pids = readdirSync('/proc').map(Number).filter(Number.isInteger);
  return pids.flatMap((pid) => {
    const words = procFile(pid, 'cmdline').split('\0');
    if (words[0] !== process.execPath || !words.some((word) => word.startsWith(`${dir}/`))) return [];
    return [{ role: words.includes('internal') ? words[words.indexOf('internal') + 1]! : 'supervisor', pid }];
  });
}

/** Returns the most resident memory that a process has had, or 0 if it has ended. */
export const peakMibOf = (pid: number): number =>
  Number(/^VmHWM:\s+(\d+)/m.exec(procFile(pid, 'status'))?.[1] ?? 0) / 1024;

/** Makes the kernel count the peak from the present size, and returns that size. */
function resetPeak(pid: number): number {
  writeFileSync(`/proc/${pid}/clear_refs`, '5');
  return peakMibOf(pid);
}

/** Returns a function that gives, by role, the most memory that a process has added. A new one counts in full. */
export function watchMemory(dir: string): () => Record<string, number> {
  const before = new Map(ownProcessesIn(dir).map(({ pid }) => [pid, resetPeak(pid)]));
  return () => {
    const added: Record<string, number> = {};
    for (const { role, pid } of ownProcessesIn(dir)) {
      added[role] = Math.max(added[role] ?? 0, peakMibOf(pid) - (before.get(pid) ?? 0));
    }
    return added;
  };
}
