// Keeps a replica from following foreign keys if the master has logged its cascades.

import { ruleHolds } from '../../../base/rules.ts';
import { EVENT_TYPE } from '../binlog-event.ts';
import { typeOfEvent } from '../row-transaction.ts';
import { endsStatement, isRowsEvent, ROWS_FLAG, rowsFlagsOf, withRowsFlag } from '../rows-event.ts';

const { CASCADES_ARE_LOGGED, NO_FOREIGN_KEY_CHECKS } = ROWS_FLAG;
/** A larger cascade is sent in parts of this size, each of which is judged on its own. */
const CASCADE_BYTES_MAX = 16 * 1024 * 1024;

/**
 * From MySQL 9.6 on, a master without innodb_native_foreign_keys logs the rows that its cascades change. A replica still
 * checks and follows the foreign keys, and does not always decide as the master did. For example, a REPLACE that keeps
 * a parent's key leaves the children alone on the master. The replica sees a deletion and an insert, so it removes the
 * children without an error, or it stops with error 1451. So such rows are applied without foreign key checks.
 *
 * There is one exception. If the master did not foresee a cascade when it opened the statement's tables, as can happen
 * with triggers, it logs some of its rows without a table map, and a replica ignores those. InnoDB then has to run that
 * cascade on the replica. The rows of a cascade are marked as unchecked and come before the row that caused it, so they
 * are held back until that row.
 */
export class LoggedCascades {
  #cascade: Buffer[] = [];
  #bytes = 0;
  #lacksMap = false;

  /** Takes the next event, and returns those that are ready. It copies only those that it changes. */
  push(event: Buffer, hasMap: boolean): readonly Buffer[] {
    const flags = isRowsEvent(event) ? rowsFlagsOf(event) : 0;
    if ((flags & CASCADES_ARE_LOGGED) === 0 || !ruleHolds('logged-cascades-are-not-followed')) {
      return this.#cascade.length === 0 ? [event] : [...this.#release(), event];
    }
    this.#cascade.push(event);
    this.#bytes += event.length;
    this.#lacksMap ||= !hasMap && ruleHolds('unmapped-cascades-are-followed');
    const isCascade = (flags & NO_FOREIGN_KEY_CHECKS) !== 0 && typeOfEvent(event) !== EVENT_TYPE.WRITE_ROWS;
    if (isCascade && !endsStatement(event) && this.#bytes < CASCADE_BYTES_MAX) return [];
    const ready = this.#release();
    this.#lacksMap &&= isCascade && !endsStatement(event);
    return ready;
  }

  #release(): readonly Buffer[] {
    const events = this.#cascade;
    this.#cascade = [];
    this.#bytes = 0;
    // Without the mark of logged cascades, an applier leaves the foreign keys to InnoDB.
    const [flag, isSet] = this.#lacksMap
      ? [CASCADES_ARE_LOGGED | NO_FOREIGN_KEY_CHECKS, false]
      : [NO_FOREIGN_KEY_CHECKS, true];
    return events.map((event) => withRowsFlag(event, flag, isSet));
  }
}
