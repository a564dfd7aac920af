// Renumbers the logical clocks of a binlog stream that contains batches.

import { ruleHolds } from '../../base/rules.ts';
import type { LogicalClock } from '../../mysql/binlog/row-transaction.ts';

/** A dependency more than this many units back is treated as a dependency on the oldest remembered unit. */
const UNITS_MAX = 1024;

/**
 * Gives the units of a batched stream (batches and single transactions) their logical clocks. MySQL's applier waits for
 * all its workers at every gap in sequence_number, so the units are numbered densely. A unit may run once every unit
 * that holds one of its members' dependencies has committed.
 *
 *      master's sequence_number    101 │ 102 … 118 │ 119 … 152 │ 153
 *      sequence_number sent        101 │    102    │    103    │ 104      last_committed 125 becomes 103
 */
export class DenseClock {
  /** The master's sequence_number of each remembered unit's last member. The newest unit has the number #newest. */
  #ends: number[] = [];
  #newest = 0;

  /** The next unit keeps the master's clock. The gap that this may leave only makes the applier wait. */
  restart(): void {
    this.#ends = [];
  }

  /**
   * Returns the last_committed for the next unit, whose members depend on the master's transactions up to
   * `lastCommitted`.
   */
  dependency(first: number, lastCommitted: number): number {
    const ends = this.#ends;
    if (ends.at(-1) !== first - 1) return Math.min(lastCommitted, Math.max(0, first - 1));
    let low = 0;
    // A dependency inside the unit itself counts as a dependency on everything before the unit.
    let high = ends.length - 1;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((ends[middle] as number) < lastCommitted) low = middle + 1;
      else high = middle;
    }
    // No unit has a higher number than its members, so the master's number is valid for units no longer remembered.
    return Math.min(lastCommitted, this.#newest - (ends.length - 1 - low));
  }

  /** Numbers the next unit, which holds the master's transactions `first` to `last`. */
  next(first: number, last: number, lastCommitted: number): LogicalClock {
    const dependency = ruleHolds('batch-waits-for-its-dependencies') ? this.dependency(first, lastCommitted) : 1;
    if (this.#ends.at(-1) === first - 1) this.#newest += 1;
    else {
      this.#ends = [];
      this.#newest = first;
    }
    if (this.#ends.push(last) >= 2 * UNITS_MAX) this.#ends = this.#ends.slice(UNITS_MAX);
    return { lastCommitted: dependency, sequence: this.#newest };
  }
}
