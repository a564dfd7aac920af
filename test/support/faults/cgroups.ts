// Puts processes under memory pressure, or limits their disk or CPU, with control groups of version 1. It needs root.

import { randomUUID } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync, realpathSync, rmdirSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { NotNow } from '../../../chaos/target/target.ts';
import { eventually } from '../wait.ts';

/** Memory that a process has already stays with its old group, so this limits what it may get on top, page cache included. */
const MEMORY_BYTES = 4 * 1024 * 1024;
const WRITES_PER_SECOND = 20;
/** The default period of a CPU limit, in the kernel and in Kubernetes. */
export const CPU_PERIOD_US = 100_000;

type Controller = 'memory' | 'blkio' | 'cpu';
type End = () => Promise<void>;

function ownGroup(controller: Controller): string {
  const path = new RegExp(`^\\d+:(?:\\w+,)*${controller}(?:,\\w+)*:(.*)$`, 'm').exec(
    readFileSync('/proc/self/cgroup', 'utf8'),
  )?.[1];
  return join('/sys/fs/cgroup', controller, path ?? 'none');
}

export const canUseCgroups = (): boolean =>
  process.getuid?.() === 0 &&
  existsSync(join(ownGroup('cpu'), 'cpu.cfs_quota_us')) &&
  existsSync(join(ownGroup('memory'), 'memory.limit_in_bytes')) &&
  existsSync(join(ownGroup('blkio'), 'blkio.throttle.write_iops_device'));

/** A process that needs more memory than can be reclaimed waits until the fault ends. */
export const limitMemory = (pids: readonly number[]): End =>
  confine('memory', pids, [
    ['memory.oom_control', '1', '1'],
    ['memory.limit_in_bytes', String(MEMORY_BYTES), '-1'],
  ]);

/** The processes share this many cores, as those of a pod with a CPU limit do. */
export const limitCpu = (pids: readonly number[], cores: number): End =>
  confine('cpu', pids, [['cpu.cfs_quota_us', String(Math.round(cores * CPU_PERIOD_US)), '-1']]);

/** Does the same, and makes sure that the processes get those cores even if the machine has other work. */
export const dedicateCpu = (pids: readonly number[], cores: number): End =>
  confine('cpu', pids, [
    ['cpu.cfs_quota_us', String(Math.round(cores * CPU_PERIOD_US)), '-1'],
    ['cpu.shares', '16384', '1024'],
  ]);

/** `path` is any file on the disk. */
export function throttleDisk(pids: readonly number[], path: string): End {
  const disk = diskOf(path);
  return confine('blkio', pids, [['blkio.throttle.write_iops_device', `${disk} ${WRITES_PER_SECOND}`, `${disk} 0`]]);
}

/** Returns the major and minor number of the whole disk, because a partition cannot be throttled. */
function diskOf(path: string): string {
  const { dev } = statSync(path);
  const link = `/sys/dev/block/${(dev >> 8) & 0xfff}:${(dev & 0xff) | ((dev >> 12) & 0xfff00)}`;
  if (!existsSync(link)) throw new NotNow(`${path} is not on a disk`);
  const device = realpathSync(link);
  return readFileSync(join(device, existsSync(join(device, 'partition')) ? '../dev' : 'dev'), 'utf8').trim();
}

function confine(
  controller: Controller,
  pids: readonly number[],
  settings: readonly (readonly [file: string, during: string, afterwards: string])[],
): End {
  if (pids.length === 0) throw new NotNow('the node does not run now');
  const parent = ownGroup(controller);
  const group = join(parent, `phxsql-chaos-${randomUUID()}`);
  mkdirSync(group);
  for (const [file, during] of settings) writeFileSync(join(group, file), during);
  for (const pid of pids) move(pid, group);
  return async () => {
    for (const [file, , afterwards] of settings) writeFileSync(join(group, file), afterwards);
    await eventually('the control group is empty', () => {
      for (const pid of readFileSync(join(group, 'cgroup.procs'), 'utf8').match(/\d+/g) ?? [])
        move(Number(pid), parent);
      rmdirSync(group);
      return true;
    });
  };
}

function move(pid: number, group: string): void {
  try {
    writeFileSync(join(group, 'cgroup.procs'), String(pid));
  } catch (error) {
    // The process may have ended.
    if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error;
  }
}
