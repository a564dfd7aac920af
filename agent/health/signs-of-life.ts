// Tells a mysqld that is too slow to answer from one that does not run at all.

import type { Clock } from '../../base/ports.ts';

/** A mysqld that has answered within this time is not looked at. */
const SILENT_MS_MIN = 500;

/** Watches the processor time of a silent mysqld. A frozen process uses none, and an overloaded one does. */
export class SignsOfLife {
  readonly #clock: Clock;
  readonly #workDone: ((pid: number) => Promise<number | null>) | undefined;
  #seen: Readonly<{ pid: number; work: number }> | null = null;
  #workedAt = Number.NEGATIVE_INFINITY;
  #reading = false;

  constructor(clock: Clock, workDone: ((pid: number) => Promise<number | null>) | undefined) {
    this.#clock = clock;
    this.#workDone = workDone;
  }

  /** The time since mysqld was last seen working during its present silence; Infinity if it was not. */
  get idleMs(): number {
    return this.#clock.now() - this.#workedAt;
  }

  /** It must be called several times a second. */
  update(pid: number | null, silentMs: number): void {
    if (pid === null || silentMs < SILENT_MS_MIN) {
      this.#seen = null;
      this.#workedAt = Number.NEGATIVE_INFINITY;
    } else if (!this.#reading && this.#workDone !== undefined) {
      this.#reading = true;
      void this.#workDone(pid).then((work) => {
        this.#reading = false;
        if (work !== null && this.#seen?.pid === pid && work > this.#seen.work) this.#workedAt = this.#clock.now();
        this.#seen = work === null ? null : { pid, work };
      });
    }
  }
}
