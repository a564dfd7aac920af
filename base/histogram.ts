// A histogram for the metrics.

import { invariant } from './invariant.ts';

/** Bucket bounds, in seconds, for durations between half a millisecond and ten seconds. */
export const SECONDS: readonly number[] = [0.0005, 0.001, 0.002, 0.005, 0.01, 0.02, 0.05, 0.1, 0.2, 0.5, 1, 2, 5, 10];
/** Bucket bounds for the number of items in a batch. */
export const AMOUNTS: readonly number[] = [1, 2, 4, 8, 16, 32, 64, 128, 256, 512];

/**
 * A histogram's data as plain JSON. `counts[i]` is the number of values above the previous bound and at most
 * `bounds[i]`. One extra element counts the values above the last bound.
 */
export type HistogramCounts = Readonly<{ bounds: readonly number[]; counts: readonly number[]; sum: number }>;

/**
 * Counts values in buckets. It is cheap enough for every commit, because it runs a short loop and allocates nothing.
 */
export class Histogram {
  readonly #bounds: readonly number[];
  readonly #counts: number[];
  #sum = 0;

  constructor(bounds: readonly number[]) {
    invariant(
      bounds.every((bound, i) => i === 0 || bound > (bounds[i - 1] ?? bound)),
      'the bounds of a histogram must increase',
    );
    this.#bounds = bounds;
    this.#counts = Array.from({ length: bounds.length + 1 }, () => 0);
  }

  observe(value: number): void {
    let i = 0;
    while (i < this.#bounds.length && value > (this.#bounds[i] as number)) i += 1;
    this.#counts[i] = (this.#counts[i] as number) + 1;
    this.#sum += value;
  }

  /** The sum of all observed values. */
  get sum(): number {
    return this.#sum;
  }

  get counted(): HistogramCounts {
    return { bounds: this.#bounds, counts: [...this.#counts], sum: this.#sum };
  }
}
