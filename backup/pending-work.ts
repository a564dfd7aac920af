/** Ends or pauses the work that another cluster's data would go on with in a new one: XA transactions and events. */
import { xidOfRow } from '../mysql/binlog/xa.ts';
import type { Query } from '../mysqld/mysqld-admin.ts';
import { EVENTS_SQL, setEventState, statesToRestore } from '../mysqld/objects/event-states.ts';
import { pauseAmong } from '../mysqld/objects/paused-events.ts';

/** The new cluster's log does not hold their rows, so its replicas could never commit them. Returns their XIDs. */
export async function rollBackPreparedXa(query: Query): Promise<readonly string[]> {
  const prepared = (await query('XA RECOVER CONVERT XID')).map(xidOfRow);
  for (const xid of prepared) await query(`XA ROLLBACK ${xid}`);
  return prepared;
}

/**
 * An applier gives all scheduled events the same state, and the first master would enable all of them. This disables
 * those in the log's list `disabled`, and those that have had their only run.
 */
export async function restoreDisabledEvents(query: Query, disabled: readonly string[]): Promise<void> {
  for (const event of statesToRestore(await query(EVENTS_SQL), disabled)) {
    if (event.state === 'DISABLE') await setEventState(event, query);
  }
}

/** Disables the events that would run, and lists them for `phxsql scheduler resume`. Returns their names. */
export async function pauseEvents(query: Query): Promise<readonly string[]> {
  return await pauseAmong(await query(`${EVENTS_SQL} ORDER BY 1, 2`), query);
}
