/** Decides which tables the background check asks for their last change. It does no I/O. */
import { type Subject, subjectKey } from '../../base/check/check-state.ts';

/** InnoDB has to open a table to tell its last change, so one round asks about at most this many. */
export const SURVEYED_MAX = 250;

/**
 * A survey goes through all tables in slices. Asking about thousands at once would use up the check's time for many
 * minutes, and a master that lasted no longer would never compare anything.
 */
export class Survey {
  /** The tables that remain, in order. */
  #ahead: Subject[] = [];

  get isUnderWay(): boolean {
    return this.#ahead.length > 0;
  }

  /**
   * Begins behind the key `after`, and wraps around. The caller gives the position of the pass, so that short-lived
   * masters do not all survey the same tables.
   */
  begin(tables: readonly Subject[], after: string): void {
    const sorted = [...new Map(tables.map((table) => [subjectKey(table), table]))].sort(([a], [b]) => (a < b ? -1 : 1));
    const rotated = [...sorted.filter(([key]) => key > after), ...sorted.filter(([key]) => key <= after)];
    this.#ahead = rotated.map(([, table]) => table);
  }

  /** A slice is handed out once, so that a table which makes its statement fail cannot hold up the others. */
  nextSlice(): readonly Subject[] {
    return this.#ahead.splice(0, SURVEYED_MAX);
  }
}
