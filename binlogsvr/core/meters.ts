// Counts what the replicated log does, for the metrics.

import { Histogram, SECONDS } from '../../base/histogram.ts';
import type { Applied } from './state/state-types.ts';

/** Metrics of the replicated log, counted since the process started. They are cheap, as every commit updates them. */
export class LogMeters {
  /** The time from proposing a value on this node until it is applied here. */
  readonly proposed = new Histogram(SECONDS);
  /** The duration of one write of the store, including its fsync. */
  readonly written = new Histogram(SECONDS);
  writtenBytes = 0;
  instances = 0;
  transactions = 0;
  renewals = 0;
  refused = 0;
  #waiting: () => number = () => 0;
  #placed: () => number = () => 0;

  /** Sets the functions that count the values waiting for a slot, and those that have one but are not applied yet. */
  watch(waiting: () => number, placed: () => number): void {
    this.#waiting = waiting;
    this.#placed = placed;
  }

  get queue(): Readonly<{ waiting: number; placed: number }> {
    return { waiting: this.#waiting(), placed: this.#placed() };
  }

  wrote(bytes: number, ms: number): void {
    this.written.observe(ms / 1000);
    this.writtenBytes += bytes;
  }

  applied({ value, accepted, transactions }: Applied): void {
    this.instances += 1;
    this.transactions += transactions.length;
    if (!accepted) this.refused += 1;
    else if (value.kind === 'renew') this.renewals += 1;
  }
}
