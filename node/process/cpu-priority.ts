// Gives the processes that vote and keep the lease the processor before mysqld's queries.

import { existsSync } from 'node:fs';
import { getPriority } from 'node:os';
import { join } from 'node:path';
import type { Logger } from '../../base/ports.ts';
import { renice } from '../../base/system/nice.ts';
import type { CpuPriority } from '../config/server-schema.ts';
import { INHERITED_SCHEDULING, type Scheduling } from './batch-scheduling.ts';
import { findProgram } from './launcher.ts';

/** A thread that is this many nice levels ahead gets the share of about 70 others. */
const LOWERED_LEVELS = 19;
/** Under a CPU limit, Linux was seen to leave threads at nice -19 waiting for longer than those at the normal priority. */
const RAISED_LEVELS = 12;
/** A proxy that is further ahead relays whole bursts before mysqld gets to run, which doubles the slowest latencies. */
const PROXY_LEVELS = 5;
const NICE = { min: -20, max: 19 } as const;
const STARTED_WITH = getPriority();

/** How to start the processes that do not keep the supervisor's priority. */
export type Priorities = Readonly<{ queries: Scheduling; proxies: Scheduling }>;

const UNCHANGED: Priorities = { queries: INHERITED_SCHEDULING, proxies: INHERITED_SCHEDULING };

/**
 * Linux shares the processor among threads, so binlogsvr would get no more of it than each running query. This sets the
 * priority of the supervisor, which its children inherit, and returns how to start the others.
 *
 * Raising the supervisor leaves mysqld as it was, but needs a privilege. Lowering mysqld needs none, but would let it lose
 * against every other program in its control group, so that is done only where the node has the group to itself.
 */
export function arrangePriorities(
  setting: CpuPriority,
  log: Pick<Logger, 'info'>,
  hasOwnGroup: boolean = process.env['PHXSQL_MAIN_PID'] === String(process.pid) && containerHasCpuGroup(),
): Priorities {
  // `config apply` may have changed the setting.
  renice(process.pid, STARTED_WITH);
  if (setting === 'off') return UNCHANGED;
  const unavailable = (reason: string): Priorities => {
    log.info("the node's own processes get no priority over queries; see [server] cpu_priority", { reason });
    return UNCHANGED;
  };
  const program = findProgram('nice');
  if (program === null) return unavailable('nice (coreutils) is not installed');
  const lowers = setting === 'lower' || hasOwnGroup;
  const supervisor = lowers ? STARTED_WITH : raiseOwnPriority();
  const mysqld = lowers ? Math.min(NICE.max, supervisor + LOWERED_LEVELS) : STARTED_WITH;
  if (mysqld === supervisor) return unavailable('the node may not raise its priority');
  log.info("the node's own processes get the processor before queries", { nice: supervisor, mysqldNice: mysqld });
  const at =
    (nice: number): Scheduling =>
    (command) => ({
      ...command,
      file: program,
      args: ['-n', String(nice - supervisor), command.file, ...command.args],
    });
  return { queries: at(mysqld), proxies: at(Math.max(supervisor, mysqld - PROXY_LEVELS)) };
}

/** Returns the nice value that was reached. RLIMIT_NICE may allow only a part of the way. */
function raiseOwnPriority(): number {
  let nice = Math.max(NICE.min, STARTED_WITH - RAISED_LEVELS);
  while (nice < STARTED_WITH && !renice(process.pid, nice)) nice += 1;
  return nice;
}

/**
 * A container sees its own control group at `mount`. Nice values count only within that group if it has the CPU
 * controller, which a rootless container may lack.
 */
export function containerHasCpuGroup(mount = '/sys/fs/cgroup'): boolean {
  const has = (file: string): boolean => existsSync(join(mount, file));
  // In version 1, the host's root group has shares too, and only it has a release agent.
  return has('cpu.weight') || (has('cpu/cpu.shares') && !has('cpu/release_agent'));
}
