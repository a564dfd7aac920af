// Derives from a task's cost how often it may run.

/** A paced task takes at most this share of the time. */
const SHARE_MAX = 0.01;
const RUNS_COMPARED = 3;

/**
 * The cheapest of the last runs sets the pace. A large database makes every run slow, whereas a lock or a busy moment
 * delays only one, and that must not put off the next.
 */
export class Pace {
  readonly #slowestMs: number;
  #costsMs: readonly number[] = [0];
  #restsUntil = Number.NEGATIVE_INFINITY;

  constructor(slowestMs: number) {
    this.#slowestMs = slowestMs;
  }

  ran(began: number, costMs: number): void {
    this.#costsMs = [...this.#costsMs, costMs].slice(-RUNS_COMPARED);
    this.#restsUntil = began + Math.min(this.#slowestMs, Math.min(...this.#costsMs) / SHARE_MAX);
  }

  isResting(now: number): boolean {
    return now < this.#restsUntil;
  }
}
