// Measures the peak memory of a cluster's processes.

import { readFileSync } from 'node:fs';
import type { ClusterStatus } from '../../observe/status/status.ts';

export const MiB = 1024 * 1024;

/** Returns the peak resident memory (VmHWM) in bytes of each PhxSQL process, by name. mysqld is not included. */
export function peakMemory({ nodes }: ClusterStatus): Map<string, number> {
  const peaks = new Map<string, number>();
  for (const { id, pids } of nodes) {
    const named = [
      ['supervisor', pids.supervisor],
      ['binlogsvr', pids.binlogsvr],
      ['agent', pids.agent],
      ['monitor', pids.monitor],
      ...pids.proxy.map((pid, i) => [`proxy ${i + 1}`, pid]),
    ] as const;
    for (const [name, pid] of named) {
      const text = readFileSync(`/proc/${pid}/status`, 'utf8');
      peaks.set(`${name} of node ${id}`, Number(/^VmHWM:\s+(\d+) kB/m.exec(text)?.[1]) * 1024);
    }
  }
  return peaks;
}

/** Describes the peaks that are not below `bytesMax`. */
export function beyond(peaks: ReadonlyMap<string, number>, bytesMax: number): string[] {
  return [...peaks]
    .filter(([, bytes]) => !(bytes < bytesMax))
    .map(([name, bytes]) => `${name}: ${Math.round(bytes / MiB)} MiB`);
}
