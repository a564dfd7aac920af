// Describes what the master's mysqld is doing, so that the page and `phxsql doctor` can say why it is slow.

import { INTERNAL_ACCOUNTS } from '../../../base/accounts.ts';
import { countOf, durationText } from '../../../base/text/wording.ts';
import type { Row } from '../../../mysqld/mysqld-admin.ts';
import { sqlText } from '../../../mysqld/sql-text.ts';
import type { ActivityNote } from '../../../proto/binlogsvr-types.ts';
import { openEpoch, type TaskContext } from '../../shared/context.ts';
import { excludes } from '../guards/lock-conflicts.ts';
import { Interval, type Task, type Work } from '../task.ts';

/** A lock wait of this length, a transaction of this age, or this share of misses is reported as a likely cause. */
const LOCK_WAIT_S = 5;
const TRANSACTION_S = 600;
const MISSES = { share: 0.05, perSecond: 500 } as const;
const RUNNING_PER_CORE = 16;

const OURS = Object.values(INTERNAL_ACCOUNTS).map(sqlText).join(', ');
/** Statements are left out, because they hold values, and the page may be open to anybody. */
const SESSION = 's.PROCESSLIST_ID AS id, s.PROCESSLIST_USER AS user, s.PROCESSLIST_HOST AS host';
const QUICK = '/*+ MAX_EXECUTION_TIME(500) NO_MERGE() */ STRAIGHT_JOIN';
/** Each lookup in `threads` visits all sessions. MySQL makes an indexed copy of this, and only if a row needs it. */
const THREADS = `(SELECT THREAD_ID, PROCESSLIST_ID, PROCESSLIST_USER, PROCESSLIST_HOST, PROCESSLIST_TIME
  FROM performance_schema.threads)`;

export const ACTIVITY_SQL: readonly string[] = [
  `SELECT VARIABLE_NAME AS name, VARIABLE_VALUE AS value FROM performance_schema.session_status
    WHERE VARIABLE_NAME IN ('Threads_running', 'Innodb_buffer_pool_reads', 'Innodb_buffer_pool_read_requests')`,
  `SELECT ${QUICK} ${SESSION}, e.TIMER_WAIT DIV 1000000000000 AS seconds
     FROM performance_schema.events_transactions_current e JOIN ${THREADS} s USING (THREAD_ID)
    WHERE e.STATE = 'ACTIVE' AND s.PROCESSLIST_USER NOT IN (${OURS}) ORDER BY e.TIMER_WAIT DESC LIMIT 1`,
  // In a queue for one row everybody blocks those behind, so only a blocker that does not wait itself is named.
  `SELECT ${QUICK} ${SESSION}, COUNT(DISTINCT w.THREAD_ID) AS waiters, MAX(w.PROCESSLIST_TIME) AS seconds
     FROM performance_schema.data_lock_waits d
     JOIN ${THREADS} w ON w.THREAD_ID = d.REQUESTING_THREAD_ID
     JOIN ${THREADS} s ON s.THREAD_ID = d.BLOCKING_THREAD_ID
    WHERE d.BLOCKING_THREAD_ID NOT IN (SELECT REQUESTING_THREAD_ID FROM performance_schema.data_lock_waits)
    GROUP BY 1, 2, 3 ORDER BY seconds DESC LIMIT 1`,
  `SELECT ${QUICK} ${SESSION}, p.OBJECT_TYPE AS type, CONCAT_WS('.', p.OBJECT_SCHEMA, p.OBJECT_NAME) AS object,
          p.LOCK_TYPE AS wanted, h.LOCK_TYPE AS held, COUNT(DISTINCT w.THREAD_ID) AS waiters,
          MAX(w.PROCESSLIST_TIME) AS seconds
     FROM performance_schema.metadata_locks p
     JOIN ${THREADS} w ON w.THREAD_ID = p.OWNER_THREAD_ID
     JOIN performance_schema.metadata_locks h ON h.LOCK_STATUS = 'GRANTED' AND h.OBJECT_TYPE = p.OBJECT_TYPE
      AND h.OBJECT_SCHEMA <=> p.OBJECT_SCHEMA AND h.OBJECT_NAME <=> p.OBJECT_NAME AND h.OWNER_THREAD_ID <> p.OWNER_THREAD_ID
     JOIN ${THREADS} s ON s.THREAD_ID = h.OWNER_THREAD_ID
    WHERE p.LOCK_STATUS = 'PENDING' GROUP BY 1, 2, 3, 4, 5, 6, 7 ORDER BY seconds DESC LIMIT 64`,
];

const sessionOf = (row: Row): string => `session ${String(row['id'])} (${String(row['user'])}@${String(row['host'])})`;
const lengthOf = (row: Row): string => durationText(Number(row['seconds']) * 1000);

/** Turns the results of ACTIVITY_SQL into notes. A note with a remedy points at a likely cause of slowness. */
export class Activity {
  readonly #cores: number;
  #before: Readonly<{ at: number; reads: number; requests: number }> | null = null;

  constructor(cores: number) {
    this.#cores = cores;
  }

  update(results: readonly (readonly Row[])[], now: number): readonly ActivityNote[] {
    const [status = [], [oldest] = [], [ofRows] = [], ofMetadata = []] = results;
    const value = (name: string): number => Number(status.find((row) => row['name'] === name)?.['value'] ?? 0);
    const ofTable = ofMetadata.find((row) => excludes(String(row['type']), String(row['wanted']), String(row['held'])));
    return [
      this.#running(value('Threads_running')),
      ...(ofRows === undefined ? [] : [lockNote(ofRows, 'row locks')]),
      ...(ofTable === undefined ? [] : [lockNote(ofTable, `a metadata lock on ${ofTable['object'] || 'the server'}`)]),
      ...(oldest === undefined || Number(oldest['seconds']) === 0 ? [] : [transactionNote(oldest)]),
      ...this.#misses(now, value('Innodb_buffer_pool_reads'), value('Innodb_buffer_pool_read_requests')),
    ];
  }

  #running(threads: number): ActivityNote {
    const text = `${countOf(threads, 'thread is', 'threads are')} running on ${countOf(this.#cores, 'core')}`;
    const remedy = 'Look at SHOW PROCESSLIST, and make the connection pools of the applications smaller.';
    return { text, remedy: threads > RUNNING_PER_CORE * this.#cores ? remedy : '' };
  }

  #misses(at: number, reads: number, requests: number): readonly ActivityNote[] {
    const before = this.#before;
    this.#before = { at, reads, requests };
    if (before === null || requests <= before.requests || reads < before.reads) return [];
    const share = (reads - before.reads) / (requests - before.requests);
    const perSecond = ((reads - before.reads) * 1000) / (at - before.at);
    const text = `${(share * 100).toFixed(1)} % of page reads miss the buffer pool (${Math.round(perSecond)} a second)`;
    const remedy = 'Raise innodb_buffer_pool_size, or look for queries that scan large tables.';
    return [{ text, remedy: share >= MISSES.share && perSecond >= MISSES.perSecond ? remedy : '' }];
  }
}

function lockNote(row: Row, lock: string): ActivityNote {
  const waiters = countOf(Number(row['waiters']), 'session has', 'sessions have');
  const text = `${waiters} waited up to ${lengthOf(row)} for ${lock}, held by ${sessionOf(row)}`;
  // The global read lock stops all writes, and `phxsql status` refers to this note for its holder.
  const isGlobal = row['type'] === 'GLOBAL' || row['type'] === 'COMMIT';
  const remedy = `Let session ${String(row['id'])} ${isGlobal ? 'finish' : 'commit'}, or kill it.`;
  return {
    text,
    remedy: Number(row['seconds']) >= (isGlobal ? 1 : LOCK_WAIT_S) ? remedy : '',
    session: Number(row['id']),
  };
}

function transactionNote(row: Row): ActivityNote {
  const text = `the oldest transaction has been open for ${lengthOf(row)}, in ${sessionOf(row)}`;
  const remedy = 'End it, because InnoDB cannot purge old row versions while it is open.';
  return { text, remedy: Number(row['seconds']) >= TRANSACTION_S ? remedy : '', session: Number(row['id']) };
}

const EVERY_MS = 5_000;
const STATEMENT_MS_MAX = 2_000;

/** Polls the master's activity for the status. */
export class ActivityWatch implements Task {
  readonly #context: TaskContext;
  readonly #interval: Interval;
  readonly #activity: Activity | null;
  #notes: readonly ActivityNote[] = [];

  constructor(context: TaskContext) {
    this.#context = context;
    this.#interval = new Interval(context.clock, EVERY_MS);
    this.#activity = context.options.cores === undefined ? null : new Activity(context.options.cores);
  }

  get notes(): readonly ActivityNote[] {
    return this.#context.role() === 'master' ? this.#notes : [];
  }

  due(): Work | null {
    const activity = this.#activity;
    return activity === null || openEpoch(this.#context) === 0 ? null : this.#interval.due(() => this.#poll(activity));
  }

  async #poll(activity: Activity): Promise<void> {
    const { admin, clock } = this.#context;
    const results = await admin.runInBackground(ACTIVITY_SQL, STATEMENT_MS_MAX).catch((error: unknown) => {
      this.#notes = [];
      throw error;
    });
    this.#notes = activity.update(results, clock.now());
  }
}
