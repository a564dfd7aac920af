// Reads how far a replica's applier has got in a large transaction.

import type { Applying } from '../../proto/binlogsvr-types.ts';
import type { Row } from '../mysqld/mysqld-admin.ts';

/** A transaction with fewer rows is over before its progress matters. */
const ROWS_MIN = 1_000;
/** A transaction that has run this long counts as large too, because it may still be searching for its first row. */
const SILENT_MS_MIN = 1_000;

/** Selects the applier's transaction that has changed the most rows, and how long it has been running. */
export const PROGRESS_SQL = `SELECT w.APPLYING_TRANSACTION AS gtid, x.trx_rows_modified AS changed,
   TIMESTAMPDIFF(MICROSECOND, w.APPLYING_TRANSACTION_START_APPLY_TIMESTAMP, NOW(6)) DIV 1000 AS ms
  FROM performance_schema.replication_applier_status_by_worker w
  JOIN performance_schema.threads t ON t.THREAD_ID = w.THREAD_ID
  JOIN information_schema.innodb_trx x ON x.trx_mysql_thread_id = t.PROCESSLIST_ID
 WHERE w.APPLYING_TRANSACTION <> '' ORDER BY x.trx_rows_modified DESC LIMIT 1`;

/** null: no large transaction is being executed. */
export function applyingIn(rows: readonly Row[]): Applying | null {
  const [row] = rows;
  if (row === undefined) return null;
  const found = { gtid: String(row['gtid']).toLowerCase(), rows: Number(row['changed']), ms: Number(row['ms']) };
  return found.rows >= ROWS_MIN || found.ms >= SILENT_MS_MIN ? found : null;
}
