/**
 * Finds the sessions for which an applier waits in the state "Waiting for table flush". MySQL does not record them. A
 * table is kept open by LOCK TABLES, by HANDLER, or by a statement that is older than the wait. An idle transaction keeps
 * its metadata locks, but has closed its tables.
 */

import type { ApplierWorker } from '../../../mysqld/applier/worker-waits.ts';
import type { Query, Row } from '../../../mysqld/mysqld-admin.ts';
import { type Blocker, blockerIn, OF_A_CLIENT, SESSION } from './applier-guard.ts';

const ROWS_MAX = 1_000;
const WAITS_FOR_FLUSH = 'Waiting for table flush';

/** A worker names its tables in a FLUSH, or holds locks on those that it wants to open. */
const wantedSql = (thread: number): string =>
  `SELECT PROCESSLIST_INFO AS text FROM performance_schema.threads WHERE THREAD_ID = ${thread}
   UNION SELECT OBJECT_NAME FROM performance_schema.metadata_locks WHERE OWNER_THREAD_ID = ${thread} AND OBJECT_TYPE = 'TABLE'`;

/** performance_schema counts in picoseconds. */
const holdersSql = (waitedMs: number): string =>
  `SELECT STRAIGHT_JOIN CONCAT(h.OBJECT_SCHEMA, '.', h.OBJECT_NAME) AS object, h.OBJECT_NAME AS tableName,
      s.NAME AS name, s.PROCESSLIST_TIME AS seconds, ${OF_A_CLIENT} AS isClient, ${SESSION}
     FROM performance_schema.metadata_locks h
     JOIN performance_schema.threads s ON s.THREAD_ID = h.OWNER_THREAD_ID
     LEFT JOIN performance_schema.events_statements_current e ON e.THREAD_ID = s.THREAD_ID AND e.NESTING_EVENT_LEVEL = 0
    WHERE h.OBJECT_TYPE = 'TABLE' AND h.LOCK_STATUS = 'GRANTED' AND NOT s.PROCESSLIST_STATE <=> '${WAITS_FOR_FLUSH}'
      AND (h.LOCK_TYPE IN ('SHARED', 'SHARED_READ_ONLY', 'SHARED_NO_WRITE', 'SHARED_NO_READ_WRITE')
        OR s.PROCESSLIST_COMMAND <> 'Sleep' AND IFNULL(e.TIMER_WAIT / 1e9, 1000 * s.PROCESSLIST_TIME) >= ${Math.floor(waitedMs)})
    LIMIT ${ROWS_MAX}`;

/**
 * Returns the threads that may keep a table open for which `thread` has waited for `waitedMs`, the oldest first. If the
 * waiter names none of their tables, as in a plain FLUSH TABLES, all of them count.
 */
export async function readTableHolders(query: Query, thread: number, waitedMs: number): Promise<readonly Row[]> {
  const texts = (await query(wantedSql(thread))).map(({ text }) => String(text ?? '').toLowerCase());
  const names = new Set(texts.flatMap((text) => [text, ...text.split('`'), ...text.split(/[\s,.;]+/)]));
  const holders = await query(holdersSql(waitedMs));
  const named = holders.filter(({ tableName }) => names.has(String(tableName).toLowerCase()));
  return (named.length > 0 ? named : holders).toSorted((a, b) => Number(b['seconds']) - Number(a['seconds']));
}

export class FlushBlockers {
  /** The transaction that waits, and when that was first seen. */
  #wait: Readonly<{ gtid: string; since: number }> | null = null;

  /** It asks nothing unless a worker waits for a flush. */
  async find(workers: readonly ApplierWorker[], query: Query, now: number): Promise<readonly Blocker[]> {
    const worker = workers.find(({ state }) => state === WAITS_FOR_FLUSH);
    if (worker?.gtid !== this.#wait?.gtid) this.#wait = worker === undefined ? null : { gtid: worker.gtid, since: now };
    if (worker === undefined || this.#wait === null) return [];
    return (await readTableHolders(query, worker.thread, now - this.#wait.since))
      .filter(({ isClient }) => Number(isClient) === 1)
      .map((row) => blockerIn(row, String(row['object'])));
  }
}
