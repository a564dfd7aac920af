// Finds all processes that a test file has started, including the daemons that have left their parents.

import { readdirSync, readFileSync } from 'node:fs';
import { type ProcessStat, processStatOf } from '../process-stat.ts';

export type Started = Readonly<{ pid: number; argv: readonly string[] }>;

/** A process belongs to the file if its environment has the file's mark, or if its parent belongs to the file. */
export class FileProcesses {
  readonly #mark = `STARTED_BY_TEST_${process.pid}_${Date.now()}`;
  #own = new Map<number, ProcessStat>();
  #others = new Set<number>();
  /** The processor time of the daemons that have ended. */
  #endedMs = 0;

  constructor() {
    process.env[this.#mark] = '1';
  }

  /** Looks at the processes again. Their processor time is known as of the last look before their end. */
  update(): void {
    const own = new Map<number, ProcessStat>();
    const others = new Set<number>();
    const pids = readdirSync('/proc').filter((name) => /^\d+$/.test(name));
    for (const pid of pids.map(Number)) {
      const stat = this.#others.has(pid) ? null : processStatOf(pid);
      if (stat !== null && (this.#own.has(pid) || this.#isOurs(pid, stat, own))) own.set(pid, stat);
      else others.add(pid);
    }
    for (const [pid, stat] of this.#own) {
      if (!own.has(pid) && !this.#hasHeir(stat, own)) this.#endedMs += stat.processorMs;
    }
    [this.#own, this.#others] = [own, others];
  }

  running(): readonly Started[] {
    this.update();
    const living = [...this.#own].filter(([, { isZombie }]) => !isZombie);
    return living.map(([pid]) => ({ pid, argv: textOf(pid, 'cmdline').split('\0') }));
  }

  /** Returns the time of these processes, except that which the kernel has already added to this process. */
  get processorMs(): number {
    return [...this.#own.values()].reduce((sum, { processorMs }) => sum + processorMs, this.#endedMs);
  }

  /** Kills them all, and returns them. They are stopped first, so that none of them restarts another. */
  killAll(): readonly Started[] {
    const stopped = new Map<number, Started>();
    for (let known = -1; known !== stopped.size;) {
      known = stopped.size;
      for (const each of this.running()) if (signal(each.pid, 'SIGSTOP')) stopped.set(each.pid, each);
    }
    for (const pid of stopped.keys()) signal(pid, 'SIGKILL');
    return [...stopped.values()];
  }

  #isOurs(pid: number, { parent }: ProcessStat, own: ReadonlyMap<number, ProcessStat>): boolean {
    if (pid === process.pid) return false;
    return parent === process.pid || own.has(parent) || textOf(pid, 'environ').includes(`${this.#mark}=`);
  }

  /** The kernel adds the time of a process that has ended to its parent's, and so on up to one that still runs. */
  #hasHeir({ parent }: ProcessStat, living: ReadonlyMap<number, ProcessStat>): boolean {
    if (parent === process.pid || living.has(parent)) return true;
    const ended = this.#own.get(parent);
    return ended !== undefined && this.#hasHeir(ended, living);
  }
}

function textOf(pid: number, file: string): string {
  try {
    return readFileSync(`/proc/${pid}/${file}`, 'utf8');
  } catch {
    return ''; // It has ended, or it belongs to another user.
  }
}

function signal(pid: number, name: NodeJS.Signals): boolean {
  try {
    return process.kill(pid, name);
  } catch {
    return false;
  }
}
