// Counts how long commits wait for sync, for the metrics.

import { AMOUNTS, Histogram, SECONDS } from '../base/histogram.ts';
import type { Batch, DumpReader } from './dump-reader.ts';

/** Metrics of sync, counted since the process started. */
export class SyncMeters {
  /**
   * The time from the arrival of a transaction's last event until it may be acknowledged. Any delay that flow control
   * adds to the ack is not included.
   */
  readonly seconds = new Histogram(SECONDS);
  /**
   * The time from when mysqld began to write a transaction to its binlog until it arrived here, which includes mysqld's
   * fsync. The resolution is one millisecond.
   */
  readonly shipped = new Histogram(SECONDS);
  /** The number of transactions that each append completes. */
  readonly batch = new Histogram(AMOUNTS);
  /** The reader of the current stream, or null. */
  reader: Pick<DumpReader, 'waiting' | 'oldestArrivedAt'> | null = null;

  appended({ arrived, shippedMs }: Pick<Batch, 'arrived' | 'shippedMs'>, now: number): void {
    for (const at of arrived) this.seconds.observe((now - at) / 1000);
    for (const ms of shippedMs) this.shipped.observe(ms / 1000);
    if (arrived.length > 0) this.batch.observe(arrived.length);
  }

  /** Returns how many commits are waiting for their ack, and how long the oldest has waited. */
  waiting(now: number): Readonly<{ commits: number; oldestMs: number }> {
    const at = this.reader?.oldestArrivedAt ?? null;
    return { commits: this.reader?.waiting ?? 0, oldestMs: at === null ? 0 : now - at };
  }
}
