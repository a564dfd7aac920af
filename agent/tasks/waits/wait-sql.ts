// The SQL that shows what an applier's threads are doing and who blocks them, and the meaning of its results.

import { readLockWaits } from '../../../mysqld/applier/worker-waits.ts';
import type { Query, Row } from '../../../mysqld/mysqld-admin.ts';
import { readTableHolders } from '../guards/flush-blockers.ts';
import { excludes } from '../guards/lock-conflicts.ts';

export type ReplicationThread = Readonly<{
  kind: 'worker' | 'coordinator' | 'receiver';
  /** Its ids in performance_schema and in SHOW PROCESSLIST. */
  thread: number;
  connection: number;
  state: string;
  /** The transaction that it applies or hands out, or '' if MySQL shows none. */
  gtid: string;
  /** MySQL has rolled that transaction back at least once, for example after a lock wait timeout. */
  isRetrying: boolean;
  /** It grows with each row and each piece of a file that the thread reads or writes. */
  work: number;
}>;

/**
 * Selects the threads, with the workers in the order in which they commit. It finds them by name, because the
 * replication tables forget them while the applier stops. No statement is read, because statements hold values.
 */
export const THREADS_SQL = `SELECT t.THREAD_ID AS thread, t.PROCESSLIST_ID AS id, t.NAME AS name,
    t.PROCESSLIST_STATE AS state, COALESCE(w.APPLYING_TRANSACTION, c.PROCESSING_TRANSACTION) AS gtid,
    w.APPLYING_TRANSACTION_RETRIES_COUNT AS retries,
    (SELECT SUM(e.COUNT_STAR) FROM performance_schema.events_waits_summary_by_thread_by_event_name e
      WHERE e.THREAD_ID = t.THREAD_ID AND e.EVENT_NAME LIKE 'wait/io/%') AS work
  FROM performance_schema.threads t
  LEFT JOIN performance_schema.replication_applier_status_by_worker w ON w.THREAD_ID = t.THREAD_ID
  LEFT JOIN performance_schema.replication_applier_status_by_coordinator c ON c.THREAD_ID = t.THREAD_ID
 WHERE t.NAME RLIKE '^thread/sql/(replica|slave)_(worker|sql|io)$' AND t.PROCESSLIST_ID IS NOT NULL
 ORDER BY w.APPLYING_TRANSACTION_IMMEDIATE_COMMIT_TIMESTAMP, LENGTH(w.APPLYING_TRANSACTION), w.APPLYING_TRANSACTION`;

/** Reads the result of THREADS_SQL. */
export function threadsIn(rows: readonly Row[]): readonly ReplicationThread[] {
  return rows.map((row) => {
    const name = String(row['name']);
    return {
      kind: name.endsWith('_io') ? 'receiver' : name.endsWith('_sql') ? 'coordinator' : 'worker',
      thread: Number(row['thread']),
      connection: Number(row['id']),
      state: String(row['state'] ?? ''),
      gtid: String(row['gtid'] ?? '').toLowerCase(),
      isRetrying: Number(row['retries']) > 0,
      work: Number(row['work']),
    };
  });
}

const ROWS_MAX = 256;
const SESSION = 's.PROCESSLIST_ID AS id, s.PROCESSLIST_USER AS user, s.PROCESSLIST_HOST AS host, s.NAME AS name';
/** Each lookup in `threads` visits all sessions, so MySQL is made to copy the table once. */
const SESSIONS = `(SELECT THREAD_ID, NAME, PROCESSLIST_ID, PROCESSLIST_USER, PROCESSLIST_HOST, PROCESSLIST_TIME,
  PROCESSLIST_COMMAND FROM performance_schema.threads)`;
const SELECT = 'SELECT /*+ NO_MERGE() */ STRAIGHT_JOIN';

/** The global read lock and the backup lock are metadata locks too. Holders come before waiters. */
const metadataLocksSql = (thread: number): string => `${SELECT} ${SESSION}, w.OBJECT_TYPE AS type,
    CONCAT_WS('.', w.OBJECT_SCHEMA, w.OBJECT_NAME) AS object, w.LOCK_TYPE AS wanted, h.LOCK_TYPE AS held,
    h.LOCK_STATUS AS status
  FROM performance_schema.metadata_locks w
  JOIN performance_schema.metadata_locks h ON h.OBJECT_TYPE = w.OBJECT_TYPE AND h.OBJECT_SCHEMA <=> w.OBJECT_SCHEMA
   AND h.OBJECT_NAME <=> w.OBJECT_NAME AND h.OWNER_THREAD_ID <> w.OWNER_THREAD_ID
  JOIN ${SESSIONS} s ON s.THREAD_ID = h.OWNER_THREAD_ID
 WHERE w.OWNER_THREAD_ID = ${thread} AND w.LOCK_STATUS = 'PENDING'
 ORDER BY status = 'GRANTED' DESC, s.PROCESSLIST_TIME DESC LIMIT ${ROWS_MAX}`;

const sessionSql = (thread: number): string =>
  `SELECT ${SESSION} FROM performance_schema.threads s WHERE s.THREAD_ID = ${thread}`;

const sessionOf = ({ id, user, host }: Row): string =>
  user ? `session ${String(id)} (${String(user)}@${String(host ?? '')})` : `session ${String(id)}`;

function lockOf({ type, object }: Row): string {
  if (type === 'GLOBAL' || type === 'COMMIT') return 'the global read lock';
  return object ? `a metadata lock on ${String(object)}` : `a metadata lock (${String(type)})`;
}

export type Blocker = Readonly<{
  text: string;
  /** Its id in SHOW PROCESSLIST if it is a client's session, which an operator may end. */
  client: number | null;
}>;

const isReplication = ({ name }: Row): boolean => /\/(replica|slave)_/.test(String(name));

function blockerOf(session: Row, text: string): Blocker {
  const isClient = Boolean(session['user']) && !isReplication(session);
  return { text, client: isClient ? Number(session['id']) : null };
}

/** Says who blocks `waiter`, which has stood still for `ms`. Returns null if performance_schema cannot tell. */
export async function readBlocker(query: Query, waiter: ReplicationThread, ms: number): Promise<Blocker | null> {
  const locks = await query(metadataLocksSql(waiter.thread));
  const lock = locks.find(({ type, wanted, held }) => excludes(String(type), String(wanted), String(held)));
  if (lock !== undefined) {
    const verb = lock['status'] === 'GRANTED' ? 'holds' : 'is ahead in the queue for';
    return blockerOf(lock, `${sessionOf(lock)} ${verb} ${lockOf(lock)}`);
  }
  const rowLock = (await readLockWaits(query)).find((each) => each.waiter === waiter.thread);
  if (rowLock !== undefined) {
    const [holder] = await query(sessionSql(rowLock.holder));
    const who = holder === undefined ? 'a transaction without a session' : sessionOf(holder);
    return blockerOf(holder ?? {}, `${who} holds a row lock`);
  }
  if (!/table flush/i.test(waiter.state)) return null;
  const reader = (await readTableHolders(query, waiter.thread, ms)).find((each) => !isReplication(each));
  if (reader === undefined) return null;
  const opened = `${sessionOf(reader)} keeps ${String(reader['object'])} open`;
  return blockerOf(reader, `${opened}, and blocks it if the flush includes that table`);
}
