import { Histogram, SECONDS } from '../base/histogram.ts';
import type { Applied } from './state/state-types.ts';

/** What this node's replica has done since its process began, for whoever asks: plain counts, kept on the way of every commit. */
export class LogMeters {
  /** From proposing a value here until it is applied here. */
  readonly proposed = new Histogram(SECONDS);
  /** One synced write of the store, whatever it carries. */
  readonly written = new Histogram(SECONDS);
  writtenBytes = 0;
  instances = 0;
  transactions = 0;
  renewals = 0;
  refused = 0;
  #waiting: () => number = () => 0;
  #placed: () => number = () => 0;

  /** Values that wait for a slot, and that have one and are not applied yet. */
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
