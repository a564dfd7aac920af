/**
 * Finds an applier that waits for a lock of a prepared XA transaction. Such a wait never ends, because the XA COMMIT
 * comes later in the log.
 */
import type { ApplierError } from '../../proto/binlogsvr-types.ts';
import type { Query, Row } from '../mysqld-admin.ts';

const ER_LOCK_WAIT_TIMEOUT = 1205;
/** Another worker that is about to end the prepared transaction needs far less time than this. */
const WAIT_SECONDS_MIN = 5;
const WAITS_LONG = `w.APPLYING_TRANSACTION_START_APPLY_TIMESTAMP < NOW() - INTERVAL ${WAIT_SECONDS_MIN} SECOND`;

/**
 * In a table without a primary key, an applier locks rows that the master did not touch while it looks for the right
 * one (MySQL bug 115946). MySQL would only report a lock timeout after minutes, and another attempt cannot help. So the
 * wait counts as a conflict. A prepared transaction belongs to no session.
 */
export const BLOCKED_BY_XA_SQL = `SELECT w.APPLYING_TRANSACTION AS gtid, CONCAT(l.OBJECT_SCHEMA, '.', l.OBJECT_NAME) AS name
  FROM performance_schema.replication_applier_status_by_worker w
  STRAIGHT_JOIN performance_schema.data_lock_waits d ON d.REQUESTING_THREAD_ID = w.THREAD_ID
  STRAIGHT_JOIN information_schema.INNODB_TRX b ON b.trx_id = d.BLOCKING_ENGINE_TRANSACTION_ID
  STRAIGHT_JOIN performance_schema.data_locks l ON l.ENGINE_LOCK_ID = d.REQUESTING_ENGINE_LOCK_ID AND l.ENGINE = d.ENGINE
 WHERE ${WAITS_LONG} AND b.trx_mysql_thread_id = 0
 ORDER BY w.APPLYING_TRANSACTION_IMMEDIATE_COMMIT_TIMESTAMP LIMIT 1`;

export function blockedByXaIn([row]: readonly Row[]): ApplierError | null {
  if (row === undefined) return null;
  return {
    gtid: String(row['gtid']).toLowerCase(),
    table: String(row['name']),
    event: '',
    errno: ER_LOCK_WAIT_TIMEOUT,
    message: 'it waits for a row of a prepared XA transaction, which ends later in the log',
  };
}

/** Of all the statements that a binlog can hold, only OPTIMIZE and REPAIR ask for this type of lock. */
const BLOCKED_MAINTENANCE_SQL = `SELECT t.PROCESSLIST_ID AS id, CONCAT(l.OBJECT_SCHEMA, '.', l.OBJECT_NAME) AS name
  FROM performance_schema.replication_applier_status_by_worker w
  STRAIGHT_JOIN performance_schema.metadata_locks l ON l.OWNER_THREAD_ID = w.THREAD_ID
  STRAIGHT_JOIN performance_schema.threads t ON t.THREAD_ID = w.THREAD_ID
 WHERE ${WAITS_LONG} AND l.LOCK_STATUS = 'PENDING' AND l.LOCK_TYPE = 'SHARED_NO_READ_WRITE' LIMIT 1`;

/**
 * Cancels an OPTIMIZE or a REPAIR that waits for the table of a prepared transaction, and returns a line for the log.
 * Returns null if there is none.
 *
 * A master logs these statements after it has released the table, and also when it never got the table. So an XA PREPARE
 * can precede them in the log. They change no rows, and the applier counts them as executed even if they are cancelled.
 * An applier that writes a binlog stops instead, and then gets an empty transaction (repair-search.ts).
 */
export async function cancelBlockedMaintenance(query: Query): Promise<string | null> {
  const [row] = await query(BLOCKED_MAINTENANCE_SQL);
  // INNODB_TRX would show them too, but reading it fails while any statement holds a character that utf8mb3 lacks.
  if (row === undefined || (await query('XA RECOVER')).length === 0) return null;
  await query(`KILL QUERY ${Number(row['id'])}`);
  return `an OPTIMIZE or REPAIR of ${row['name']} was left out, because a prepared XA transaction holds the table`;
}
