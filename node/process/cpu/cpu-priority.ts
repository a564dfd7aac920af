// Gives the processes that vote and keep the lease the processor before mysqld's queries.

import { existsSync } from 'node:fs';
import { getPriority } from 'node:os';
import { join } from 'node:path';
import type { NodePids } from '../../../base/messages/ipc.ts';
import { childrenOf, renice, reniceTree } from '../../../base/system/nice.ts';
import type { CpuPriority } from '../../../config/server-schema.ts';

/** A thread that is this many nice levels ahead gets the share of about 70 others. */
export const LOWERED_LEVELS = 19;
/** Under a CPU limit, Linux was seen to leave threads at nice -19 waiting for longer than those at the normal priority. */
const RAISED_LEVELS = 12;
/** A proxy that is further ahead relays whole bursts before mysqld gets to run, which doubles the slowest latencies. */
export const PROXY_LEVELS = 5;
const NICE = { min: -20, max: 19 } as const;
const STARTED_WITH = getPriority();

/**
 * Linux shares the processor among threads, so binlogsvr gets no more of it than each running query.
 *
 * Raising the node's own processes leaves mysqld as it was, but needs a privilege. Lowering mysqld needs none. But it cannot
 * be undone, and mysqld loses against every other program in its control group, so the node must have the group to itself.
 */
export class Priorities {
  /** The nice values in a crowd. The check, backups, hooks and dumpsql count as queries. */
  readonly #lease: number;
  readonly #queries: number;
  /** The processes that have those values. */
  #arranged: ReadonlySet<number> = new Set();

  constructor(
    setting: Exclude<CpuPriority, 'off'>,
    hasOwnGroup: boolean = process.env['PHXSQL_MAIN_PID'] === String(process.pid) && containerHasCpuGroup(),
  ) {
    this.#lease = setting === 'lower' ? STARTED_WITH : highestPriority();
    const lowers = setting === 'lower' || (hasOwnGroup && this.#lease === STARTED_WITH);
    this.#queries = lowers ? Math.min(NICE.max, STARTED_WITH + LOWERED_LEVELS) : STARTED_WITH;
  }

  /** Completes the sentence that tells the operator of a crowd. */
  get effect(): string {
    if (this.#lease === this.#queries) return 'and the node may not raise its priority; see [server] cpu_priority';
    return this.#lowers
      ? "so mysqld has a lower priority than the node's own processes until the node restarts"
      : "so the node's own processes have a higher priority until that ends";
  }

  get #lowers(): boolean {
    return this.#queries > STARTED_WITH;
  }

  /** The supervisor calls this regularly, because each process that it starts inherits its priority. */
  arrange(pids: NodePids, isCrowded: boolean): void {
    if (this.#lease === this.#queries || (!isCrowded && this.#arranged.size === 0)) return;
    if (!isCrowded && !this.#lowers) {
      for (const pid of processesOf(pids)) reniceTree(pid, STARTED_WITH);
      this.#arranged = new Set();
      return;
    }
    const processes = processesOf(pids);
    for (const pid of processes.difference(this.#arranged)) {
      if ([pids.supervisor, pids.binlogsvr, pids.agent].includes(pid)) renice(pid, this.#lease);
      else if (pids.proxy.includes(pid)) renice(pid, Math.max(this.#lease, this.#queries - PROXY_LEVELS));
      else reniceTree(pid, this.#queries);
    }
    this.#arranged = processes;
  }
}

/** The supervisor and mysqld come first, because the supervisor is itself starved until it has priority over mysqld. */
function processesOf({ supervisor, mysqld, binlogsvr, agent, proxy, monitor }: NodePids): ReadonlySet<number> {
  const named = [supervisor, mysqld, binlogsvr, agent, ...proxy, monitor].filter((pid) => pid !== null);
  return new Set([...named, ...childrenOf(process.pid), ...(binlogsvr === null ? [] : childrenOf(binlogsvr))]);
}

/** Finds out how far the node may raise its priority. RLIMIT_NICE may allow only a part of the way. */
function highestPriority(): number {
  let nice = Math.max(NICE.min, STARTED_WITH - RAISED_LEVELS);
  while (nice < STARTED_WITH && !renice(process.pid, nice)) nice += 1;
  renice(process.pid, STARTED_WITH);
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
