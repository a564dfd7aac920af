// Keeps a replica from following foreign keys if the master has logged its cascades.

import { ruleHolds } from '../../base/rules.ts';
import { isRowsEvent, ROWS_FLAG, rowsFlagsOf, withRowsFlag } from './rows-event.ts';

const { CASCADES_ARE_LOGGED, NO_FOREIGN_KEY_CHECKS } = ROWS_FLAG;

/**
 * From MySQL 9.6 on, a master logs every row that its cascades change. A replica still checks and follows the foreign
 * keys, and does not always decide as the master did. For example, a REPLACE that keeps a parent's key leaves the
 * children alone on the master. The replica sees a deletion and an insert, so it removes the children without an error,
 * or it stops with error 1451. With its foreign key checks off, a replica changes exactly the logged rows.
 *
 * This returns the flags that a rows event needs for that.
 */
export function replicaFlagsOf(event: Buffer): number {
  const flags = rowsFlagsOf(event);
  const isLogged = (flags & CASCADES_ARE_LOGGED) !== 0 && ruleHolds('logged-cascades-are-not-followed');
  return isLogged ? flags | NO_FOREIGN_KEY_CHECKS : flags;
}

const lacksFlag = (event: Buffer): boolean => isRowsEvent(event) && replicaFlagsOf(event) !== rowsFlagsOf(event);

/** Gives all rows events among `events` the flags of replicaFlagsOf. Their size stays the same. */
export function withReplicaFlags(events: Buffer[]): Buffer[] {
  if (!events.some(lacksFlag)) return events;
  return events.map((event) => (lacksFlag(event) ? withRowsFlag(event, NO_FOREIGN_KEY_CHECKS, true) : event));
}
