/**
 * Keeps the relay log of a lagging replica short while its disk has little room. The log has the same transactions.
 * MySQL's relay_log_space_limit would not do, because it needs a restart and refuses any larger transaction.
 */
import { RELAY_BYTES_MAX } from '../../base/disk-budget.ts';

const MARK_BYTES = RELAY_BYTES_MAX / 8;

export type RelayFacts = Readonly<{
  /** mysqld has executed the log up to this instance. */
  executedIndex: number;
  isShortOfSpace: boolean;
}>;

export class RelayBacklog {
  readonly #facts: () => RelayFacts;
  /** How many bytes had been sent at some instances that mysqld has yet to execute. */
  readonly #marks: Readonly<{ instance: number; bytes: number }>[] = [];
  #bytes = 0;
  #markedBytes = 0;

  constructor(facts: () => RelayFacts) {
    this.#facts = facts;
  }

  sent(events: readonly Buffer[]): void {
    for (const event of events) this.#bytes += event.length;
  }

  /**
   * Call it between two transactions, when all up to `instance` have been sent. It is true only while mysqld has
   * transactions to apply, so the wait always ends.
   */
  isFullAt(instance: number): boolean {
    const marks = this.#marks;
    if (this.#bytes - this.#markedBytes >= MARK_BYTES) {
      marks.push({ instance, bytes: this.#bytes });
      this.#markedBytes = this.#bytes;
    }
    if (marks.length === 0) return false;
    const { executedIndex, isShortOfSpace } = this.#facts();
    while (marks[0] !== undefined && marks[0].instance <= executedIndex) marks.shift();
    return isShortOfSpace && this.#bytes - (marks[0]?.bytes ?? this.#bytes) >= RELAY_BYTES_MAX;
  }
}
