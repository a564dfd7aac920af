// Warns about tables without a primary key, whose changes replicas apply slowly, and with some versions wrongly.

import { atLeast, parseMysqlVersion } from '../../base/mysql-install.ts';
import type { Row } from '../mysqld-admin.ts';

/** The warning names this many tables and counts the rest. */
const NAMED_MAX = 5;
const COUNTED_MAX = 1_000;

/**
 * Selects user tables without a primary key or a unique key that could replace it. A subquery for each table would read
 * the data dictionary thousands of times.
 */
export const KEYLESS_TABLES_SQL = `SELECT CONCAT(TABLE_SCHEMA, '.', TABLE_NAME) AS name, VERSION() AS version FROM (
    SELECT TABLE_SCHEMA, TABLE_NAME, 0 AS is_key FROM information_schema.TABLES WHERE TABLE_TYPE = 'BASE TABLE'
    UNION ALL SELECT TABLE_SCHEMA, TABLE_NAME, 1 FROM information_schema.STATISTICS WHERE NON_UNIQUE = 0
      GROUP BY TABLE_SCHEMA, TABLE_NAME, INDEX_NAME HAVING SUM(NULLABLE = 'YES') = 0) AS found
 WHERE TABLE_SCHEMA NOT IN ('mysql', 'sys', 'performance_schema', 'information_schema')
 GROUP BY TABLE_SCHEMA, TABLE_NAME HAVING MAX(is_key) = 0`;

export const SLOW_TABLES_SQL = `${KEYLESS_TABLES_SQL} ORDER BY TABLE_SCHEMA, TABLE_NAME LIMIT ${COUNTED_MAX}`;

/**
 * ALTER TABLE is logged as a statement, and each node numbers its rows in the order they happen to lie there (MySQL bug
 * 117241).
 */
const KEY_REMEDY =
  'Run ALTER TABLE … ADD PRIMARY KEY on existing columns, but never ADD … AUTO_INCREMENT, which numbers the rows differently on each node. ' +
  'If you need such a column, run CREATE TABLE new LIKE t and add the key there. Then stop writes to t, run INSERT INTO new (…) SELECT … FROM t, and RENAME TABLE t TO old, new TO t';

const KEYLESS = 'without a primary key';
/** Returns the remedy for this warning, or null if the warning is about something else. */
export const keyRemedy = (warning: string): string | null => (warning.startsWith(KEYLESS) ? KEY_REMEDY : null);

/** An applier without the fix for MySQL bug 101828 takes a row with the same CRC32 for the one that it looks for. */
function mayUpdateWrongRow(version: string): boolean {
  const parsed = parseMysqlVersion(version);
  return parsed !== null && !atLeast(parsed, [9, 7, 0]);
}

/**
 * Returns the warning, or ''. A replica reads the whole of such a table to find each changed row. The old server of a
 * move may run an older MySQL than the cluster.
 */
export function slowTablesIn(rows: readonly Row[], hasOldServer = false): string {
  if (rows.length === 0) return '';
  const names = rows.slice(0, NAMED_MAX).map((row) => String(row['name']));
  const more = rows.length - names.length;
  const rest = more === 0 ? '' : ` and ${rows.length === COUNTED_MAX ? `at least ${more}` : more} more`;
  const risk = mayUpdateWrongRow(String(rows[0]?.['version']))
    ? '; unless this MySQL has the fix for its bug 101828, replicas can also update the wrong row'
    : '';
  const ofOldServer = hasOldServer
    ? '; the old server can update the wrong row unless it has the fix for MySQL bug 101828, and phxsql verify --source finds that'
    : '';
  return `${KEYLESS}: ${names.join(', ')}${rest}; replicas apply large changes to them slowly, which delays a failover${risk}${ofOldServer}; phxsql doctor shows how to add a key`;
}
