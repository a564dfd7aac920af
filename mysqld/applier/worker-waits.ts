/**
 * Finds out whether the workers of MySQL's parallel applier wait for each other.
 *
 * Transactions on different rows run in parallel, but a check for duplicates in a unique index also locks the gaps next
 * to a row. So a worker may need a lock of a later one, which cannot commit before it. InnoDB reports each single wait
 * to Commit_order_manager::check_and_report_deadlock, which marks the later worker as the victim. That has two faults.
 *
 * The mark does not wake a victim that itself waits inside InnoDB, and InnoDB's own search for cycles knows nothing of
 * the commit order. This deadlock therefore lasts until innodb_lock_wait_timeout:
 *
 *      1st ── needs a lock of ──► 3rd (marked) ── needs a lock of ──► 2nd ── commits after ──► 1st
 *
 * And a victim that does roll back sleeps for a second or more (Slave_worker::retry_transaction), during which no later
 * transaction commits. A backlog with many conflicts then advances by about a dozen transactions a second.
 */
import type { Query } from '../mysqld-admin.ts';
import { type Row, sqlErrno } from '../mysqld-admin.ts';

export type ApplierWorker = Readonly<{
  /** Its ids in performance_schema and for KILL. */
  thread: number;
  connection: number;
  state: string;
  /** It is false once the applier has begun to stop. */
  isRunning: boolean;
  /** Its channel and its number. This and the fields below are empty if they are unknown. */
  name: string;
  /** The transaction that it applies, or '' if it has none, and how long ago it began that. */
  gtid: string;
  ageMs: number;
  /** It was the victim of a deadlock, and sleeps before it tries again. */
  sleeps: boolean;
}>;

/** One thread waits for a row lock of another. The holder is 0 if it has no thread, like a prepared XA transaction. */
export type LockWait = Readonly<{ waiter: number; holder: number }>;

const ER_LOCK_DEADLOCK = 1213;
/** A victim sleeps for one second more at each retry, up to this limit. */
const SLEEP_SECONDS_MAX = 5;
export const WAITS_FOR_ITS_TURN = /^Waiting for preceding transaction to commit/;
const WAITS_FOR_AN_EVENT = /^Waiting for an event from Coordinator/;

const THREADS_SQL = `SELECT THREAD_ID AS thread, PROCESSLIST_ID AS id, PROCESSLIST_STATE AS state
  FROM performance_schema.threads
 WHERE NAME IN ('thread/sql/replica_worker', 'thread/sql/slave_worker') AND PROCESSLIST_ID IS NOT NULL`;

const WORKERS_SQL = `SELECT CONCAT(CHANNEL_NAME, ' ', WORKER_ID) AS name, THREAD_ID AS thread, APPLYING_TRANSACTION AS gtid,
    UNIX_TIMESTAMP(NOW(6)) - UNIX_TIMESTAMP(APPLYING_TRANSACTION_START_APPLY_TIMESTAMP) AS seconds,
    APPLYING_TRANSACTION_LAST_TRANSIENT_ERROR_NUMBER = ${ER_LOCK_DEADLOCK}
      AND UNIX_TIMESTAMP(NOW(6)) - UNIX_TIMESTAMP(APPLYING_TRANSACTION_LAST_TRANSIENT_ERROR_TIMESTAMP)
        < LEAST(APPLYING_TRANSACTION_RETRIES_COUNT, ${SLEEP_SECONDS_MAX}) AS sleeps
  FROM performance_schema.replication_applier_status_by_worker
 ORDER BY APPLYING_TRANSACTION_IMMEDIATE_COMMIT_TIMESTAMP, LENGTH(APPLYING_TRANSACTION), APPLYING_TRANSACTION`;

const LOCK_WAITS_SQL = `SELECT DISTINCT REQUESTING_ENGINE_TRANSACTION_ID AS waiter_trx, REQUESTING_THREAD_ID AS waiter,
    BLOCKING_ENGINE_TRANSACTION_ID AS holder_trx, BLOCKING_THREAD_ID AS holder
  FROM performance_schema.data_lock_waits`;

const OWNERS_SQL = `SELECT x.trx_id AS trx, t.THREAD_ID AS thread FROM information_schema.INNODB_TRX x
  LEFT JOIN performance_schema.threads t ON t.PROCESSLIST_ID = x.trx_mysql_thread_id`;

/**
 * Returns the workers in the order in which they have to commit. While the applier stops, MySQL no longer shows which
 * thread is which worker, so that is taken from the earlier result `known`.
 */
export async function readWorkers(
  query: Query,
  known: readonly ApplierWorker[] = [],
): Promise<readonly ApplierWorker[]> {
  const rows = await query(WORKERS_SQL);
  const workers = (await query(THREADS_SQL)).map((each): ApplierWorker => {
    const thread = Number(each['thread']);
    const running = rows.find((row) => Number(row['thread']) === thread);
    const knownName = known.find((worker) => worker.thread === thread)?.name;
    const row: Row = running ?? rows.find(({ name }) => name === knownName) ?? {};
    return {
      thread,
      connection: Number(each['id']),
      state: String(each['state'] ?? ''),
      isRunning: running !== undefined,
      name: String(row['name'] ?? ''),
      gtid: String(row['gtid'] ?? ''),
      ageMs: row['gtid'] ? 1000 * Number(row['seconds']) : 0,
      sleeps: Number(running?.['sleeps']) === 1,
    };
  });
  const placeOf = ({ name }: ApplierWorker): number => rows.findIndex((row) => row['name'] === name);
  return workers.sort((a, b) => placeOf(a) - placeOf(b));
}

/**
 * data_lock_waits names the thread that created a lock, and a purge or a page split creates locks for others. INNODB_TRX
 * knows the real owners. Reading it fails while any statement holds a character that utf8mb3 lacks, and then the
 * creators have to do.
 */
export async function readLockWaits(query: Query): Promise<readonly LockWait[]> {
  const waits = await query(LOCK_WAITS_SQL);
  if (waits.length === 0) return [];
  const transactions = await query(OWNERS_SQL).catch((error: unknown): readonly Row[] => {
    if (sqlErrno(error) === null) throw error;
    return [];
  });
  const owners = new Map(transactions.map((row) => [String(row['trx']), Number(row['thread'])]));
  return waits.map((row) => {
    const waiter = owners.get(String(row['waiter_trx'])) ?? Number(row['waiter']);
    const holder = owners.get(String(row['holder_trx'])) ?? Number(row['holder']);
    return { waiter, holder: holder === waiter ? 0 : holder };
  });
}

/** Returns the worker that has to commit next. */
export const firstOf = (workers: readonly ApplierWorker[]): ApplierWorker | undefined =>
  workers.find(({ gtid }) => gtid !== '');

/**
 * Tells whether the next commit depends only on workers that wait themselves. That is not so if it depends on a worker
 * that is at work, on a reader or on a prepared XA transaction, however long those take.
 */
export function isDeadlocked(workers: readonly ApplierWorker[], waits: readonly LockWait[]): boolean {
  const waitsOf = Map.groupBy(waits, ({ waiter }) => waiter);
  /** Follows the row locks, and returns the states of the threads at which they end. A client's state is ''. */
  const statesBehind = (from: readonly ApplierWorker[]): readonly string[] => {
    const threads = new Set(from.map(({ thread }) => thread));
    for (const thread of threads) for (const { holder } of waitsOf.get(thread) ?? []) threads.add(holder);
    const ends = [...threads].filter((thread) => !waitsOf.has(thread));
    return ends.map((end) => workers.find(({ thread }) => thread === end)?.state ?? '');
  };
  const first = firstOf(workers);
  if (first !== undefined && waitsOf.has(first.thread)) {
    return statesBehind([first]).every((state) => state.startsWith('Waiting for'));
  }
  // The order may be unknown while the applier stops. A worker that has failed may also never pass the turn on.
  const busy = statesBehind(workers).filter((state) => !WAITS_FOR_AN_EVENT.test(state));
  return busy.length > 0 && busy.every((state) => WAITS_FOR_ITS_TURN.test(state));
}
