// Reads how much of the processor this process may use.

import { readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';

function textOf(file: string): string {
  try {
    return readFileSync(file, 'utf8');
  } catch {
    return '';
  }
}

/**
 * Returns the lowest limit of this process's control group and of its parents, in cores, or Infinity. A container may
 * see its own group at `mount` under the host's name for it, which the walk upwards covers too.
 */
export function cpuLimit(groups = textOf('/proc/self/cgroup'), mount = '/sys/fs/cgroup'): number {
  const version1 = /^\d+:(?:\w+,)*cpu(?:,\w+)*:(\/.*)$/m.exec(groups)?.[1];
  const quotaAndPeriod = (group: string): string[] =>
    version1 === undefined
      ? textOf(join(mount, group, 'cpu.max')).split(' ')
      : ['quota', 'period'].map((what) => textOf(join(mount, 'cpu', group, `cpu.cfs_${what}_us`)));
  let cores = Number.POSITIVE_INFINITY;
  for (let group = version1 ?? /^0::(\/.*)$/m.exec(groups)?.[1] ?? '/'; ; group = dirname(group)) {
    const [quota = 0, period = 0] = quotaAndPeriod(group).map(Number);
    if (quota > 0 && period > 0) cores = Math.min(cores, quota / period);
    if (group === '/') return cores;
  }
}

/** Returns the numbers of the cores on which a process may run. */
export function coresOf(pid: number): readonly number[] {
  const ranges = /^Cpus_allowed_list:\s*(\S+)/m.exec(textOf(`/proc/${pid}/status`))?.[1]?.split(',') ?? [];
  return ranges.flatMap((range) => {
    const [first = 0, last = first] = range.split('-').map(Number);
    return Array.from({ length: last - first + 1 }, (_, i) => first + i);
  });
}
