/** Counts the XA transactions that could still commit on a source with super_read_only. */

import { PhxError } from '../../base/errors.ts';
import type { SourceSession } from '../../mysqld/host/connections/source-session.ts';
import { sqlErrno } from '../../mysqld/mysqld-admin.ts';

const ER_TABLEACCESS_DENIED = 1142;

/**
 * A transaction that has written holds such a lock. It counts unless it is known to be no XA transaction. The query's own
 * locks show that locks are recorded at all.
 */
const OPEN_SQL = `SELECT COUNT(*) AS locks, COUNT(DISTINCT IF(m.LOCK_TYPE LIKE 'SHARED_WRITE%' AND m.LOCK_STATUS = 'GRANTED'
    AND (t.THREAD_ID IS NULL OR t.XA_STATE IS NOT NULL), m.OWNER_THREAD_ID, NULL)) AS open
  FROM performance_schema.metadata_locks m LEFT JOIN performance_schema.events_transactions_current t
    ON t.THREAD_ID = m.OWNER_THREAD_ID AND t.STATE = 'ACTIVE'`;

/** Returns null if the server has run XA transactions, and does not show them. */
export async function countOpenXa(session: SourceSession): Promise<number | null> {
  const [started] = await session.query("SHOW GLOBAL STATUS LIKE 'Com_xa_start'");
  if (Number(started?.['Value']) === 0) return 0;
  const [row] = await session.query(OPEN_SQL).catch((error: unknown) => {
    if (error instanceof PhxError && sqlErrno(error.cause) === ER_TABLEACCESS_DENIED) return [];
    throw error;
  });
  return Number(row?.['locks'] ?? 0) === 0 ? null : Number(row?.['open']);
}
