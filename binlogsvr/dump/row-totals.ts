// Counts the rows of large transactions, so that the applier's progress through them can be estimated.

import { RowCounter } from '../../mysql/binlog/row-count.ts';

/** A smaller transaction is executed too quickly for its progress to matter. */
export const COUNTED_BYTES_MIN = 32 * 1024;
const TRANSACTIONS_MAX = 256;

/** Remembers the row counts of the large transactions that were most recently sent to the local mysqld. */
export class RowTotals {
  readonly #rows = new Map<string, number | null>();

  /** Returns a counter for a transaction that is being sent. Call push() with its events and done() after the last. */
  counter(gtid: string): Readonly<{ push(events: readonly Buffer[]): void; done(): void }> {
    const counter = new RowCounter();
    return {
      push: (events) => {
        for (const event of events) counter.push(event);
      },
      done: () => this.#note(gtid, counter.rows),
    };
  }

  /** Returns the transaction's row count, or null if it is unknown or its rows cannot be counted. */
  of(gtid: string): number | null {
    return this.#rows.get(gtid) ?? null;
  }

  #note(gtid: string, rows: number | null): void {
    this.#rows.delete(gtid);
    this.#rows.set(gtid, rows);
    const oldest = this.#rows.keys().next();
    if (this.#rows.size > TRANSACTIONS_MAX && !oldest.done) this.#rows.delete(oldest.value);
  }
}
