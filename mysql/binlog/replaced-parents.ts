// Keeps a replica from cascading a deletion that the master did not cascade.

import { ruleHolds } from '../../base/rules.ts';
import { EVENT_TYPE } from './binlog-event.ts';
import { typeOfEvent } from './row-transaction.ts';
import { ROWS_FLAG, rowsFlagsOf, withRowsFlag } from './rows-event.ts';

const { CASCADES_ARE_LOGGED, ENDS_STATEMENT, NO_FOREIGN_KEY_CHECKS } = ROWS_FLAG;

/**
 * From MySQL 9.6 on, a REPLACE that keeps a parent row's referenced key leaves the row's children alone. The master logs
 * it as a deletion and an insert. A replica takes that for a plain DELETE, so it removes the children or sets them to
 * NULL without an error, or it stops with error 1451.
 *
 * Such a master logs every row that its cascades change, so a replica never has to follow a foreign key itself. The
 * deletion of a REPLACE is not the last event of its statement, and all deletions of that kind get their foreign key
 * checks turned off here. The size of the events stays the same.
 */
export function withoutReplicaCascades(events: Buffer[]): Buffer[] {
  if (!events.some(mayBelongToReplace) || !ruleHolds('replace-does-not-cascade-on-replicas')) return events;
  return events.map((event) => (mayBelongToReplace(event) ? withRowsFlag(event, NO_FOREIGN_KEY_CHECKS, true) : event));
}

function mayBelongToReplace(event: Buffer): boolean {
  return (
    typeOfEvent(event) === EVENT_TYPE.DELETE_ROWS &&
    (rowsFlagsOf(event) & (CASCADES_ARE_LOGGED | ENDS_STATEMENT)) === CASCADES_ARE_LOGGED
  );
}
