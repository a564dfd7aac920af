/**
 * Finds an applier that waits for a row of a prepared XA transaction (MySQL bug 115946).
 *
 * In a table without a primary key, an applier locks rows that the master did not touch while it looks for the right
 * one. If a prepared transaction holds one of them, the wait never ends, because its XA COMMIT comes later in the log.
 * MySQL would only report a lock timeout after minutes, and another attempt cannot help. So it counts as a conflict.
 */
import type { ApplierError } from '../../proto/binlogsvr-types.ts';
import type { Row } from '../mysqld/mysqld-admin.ts';

const ER_LOCK_WAIT_TIMEOUT = 1205;
/** Another worker that is about to end the prepared transaction needs far less time than this. */
const WAIT_SECONDS_MIN = 5;

/** A prepared transaction belongs to no session. */
export const BLOCKED_BY_XA_SQL = `SELECT w.APPLYING_TRANSACTION AS gtid, CONCAT(l.OBJECT_SCHEMA, '.', l.OBJECT_NAME) AS name
  FROM performance_schema.replication_applier_status_by_worker w
  STRAIGHT_JOIN performance_schema.data_lock_waits d ON d.REQUESTING_THREAD_ID = w.THREAD_ID
  STRAIGHT_JOIN information_schema.INNODB_TRX b ON b.trx_id = d.BLOCKING_ENGINE_TRANSACTION_ID
  STRAIGHT_JOIN performance_schema.data_locks l ON l.ENGINE_LOCK_ID = d.REQUESTING_ENGINE_LOCK_ID AND l.ENGINE = d.ENGINE
 WHERE w.APPLYING_TRANSACTION_START_APPLY_TIMESTAMP < NOW() - INTERVAL ${WAIT_SECONDS_MIN} SECOND AND b.trx_mysql_thread_id = 0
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
