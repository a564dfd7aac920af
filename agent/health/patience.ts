// Gives a mysqld that is changing its role more time, for as long as it keeps working.

import type { Clock } from '../../base/ports.ts';
import type { ProcessWork } from '../../base/system/process-work.ts';

/** A mysqld can also be busy without getting anywhere, and writes may be stopped meanwhile. So its time has an end. */
export const WORKING_FACTOR = 12;
/** The work is judged over at least this time. */
const WINDOW_MS = 3_000;
/** The background threads of a mysqld that hangs, and the hurried probes of a promotion, stay below these. */
const CORES_MIN = 0.2;
const DISK_BYTES_MIN = 1024 * 1024;

type Reading = Readonly<{ at: number; work: ProcessWork }>;

/**
 * The statements of a promotion or a switchover take longer with every session that they end, and with every session
 * that competes for the processor. No fixed limit suits both that and a mysqld that hangs. So when a limit is reached,
 * the kernel's counters decide.
 */
export class Patience {
  readonly #clock: Clock;
  readonly #work: () => ProcessWork | undefined;
  /** The oldest one comes first. There is none outside `during`. */
  #readings: Reading[] = [];

  constructor(clock: Clock, work: () => ProcessWork | undefined) {
    this.#clock = clock;
    this.#work = work;
  }

  async during<T>(change: () => Promise<T>): Promise<T> {
    const work = this.#work();
    this.#readings = work === undefined ? [] : [{ at: this.#clock.now(), work }];
    try {
      return await change();
    } finally {
      this.#readings = [];
    }
  }

  /** The limits of the agent's statements and probes are multiplied by this. */
  get factor(): number {
    const work = this.#readings.length === 0 ? undefined : this.#work();
    if (work === undefined) return 1;
    const now = { at: this.#clock.now(), work };
    const since = this.#readings.findLastIndex(({ at }) => now.at - at >= WINDOW_MS);
    this.#readings = [...this.#readings.slice(Math.max(0, since)), now];
    return hasWorked(this.#readings[0]!, now) ? WORKING_FACTOR : 1;
  }
}

/** Sessions that end count too, because a mysqld on a busy host may get very little of a core. */
function hasWorked(before: Reading, { at, work }: Reading): boolean {
  return (
    work.threads < before.work.threads ||
    work.processorMs - before.work.processorMs > CORES_MIN * (at - before.at) ||
    work.diskBytes - before.work.diskBytes >= DISK_BYTES_MIN
  );
}
