// Keeps a replica from following foreign keys if the master has logged its cascades.

import { ruleHolds } from '../../base/rules.ts';
import { EVENT_TYPE } from './binlog-event.ts';
import { typeOfEvent } from './row-transaction.ts';
import { isRowsEvent, ROWS_FLAG, rowsFlagsOf, tableIdOf, withRowsFlag } from './rows-event.ts';

const { CASCADES_ARE_LOGGED, ENDS_STATEMENT, NO_FOREIGN_KEY_CHECKS } = ROWS_FLAG;

/** Returns the flags with which a replica applies a rows event, if all tables of its statement have a table map. */
export function replicaFlagsOf(event: Buffer): number {
  const flags = rowsFlagsOf(event);
  const isLogged = (flags & CASCADES_ARE_LOGGED) !== 0 && ruleHolds('logged-cascades-are-not-followed');
  return isLogged ? flags | NO_FOREIGN_KEY_CHECKS : flags;
}

/**
 * From MySQL 9.6 on, a master logs the rows that its cascades change. A replica still checks and follows the foreign
 * keys, and does not always decide as the master did. For example, a REPLACE that keeps a parent's key leaves the
 * children alone on the master. The replica sees a deletion and an insert, so it removes the children without an error,
 * or it stops with error 1451. So this stage of a stream turns the replica's foreign key checks off.
 *
 * There is one exception. If the master did not foresee a cascade when it opened the statement's tables, as can happen
 * with nested triggers, it logs the children without a table map. A replica ignores those rows, and has to run the
 * cascade itself. The children come before their parent, so the rest of such a statement keeps its checks.
 */
export class LoggedCascades {
  /** The tables that have a table map in the current statement. */
  readonly #mapped = new Set<number | null>();
  #lacksMap = false;

  /** Takes the next events of the stream. It returns copies of those that it changes, with the same size. */
  push(events: readonly Buffer[]): Buffer[] {
    return events.map((event) => {
      if (typeOfEvent(event) === EVENT_TYPE.TABLE_MAP) this.#mapped.add(tableIdOf(event));
      return isRowsEvent(event) ? this.#flagged(event) : event;
    });
  }

  #flagged(event: Buffer): Buffer {
    const flags = replicaFlagsOf(event);
    this.#lacksMap ||= !this.#mapped.has(tableIdOf(event)) && ruleHolds('unmapped-cascades-are-followed');
    const flagged = this.#lacksMap
      ? event
      : withRowsFlag(event, NO_FOREIGN_KEY_CHECKS, (flags & NO_FOREIGN_KEY_CHECKS) !== 0);
    if ((flags & ENDS_STATEMENT) !== 0) {
      this.#mapped.clear();
      this.#lacksMap = false;
    }
    return flagged;
  }
}
