import type { Clock } from '../base/ports.ts';

/** Measures how long a condition has been true. The caller checks it periodically. */
export class ConditionTimer {
  readonly #clock: Clock;
  #since: number | null = null;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Returns milliseconds, or 0 if the condition is false. */
  look(isSo: boolean): number {
    const now = this.#clock.now();
    this.#since = isSo ? (this.#since ?? now) : null;
    return this.#since === null ? 0 : now - this.#since;
  }
}
