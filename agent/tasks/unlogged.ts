/**
 * Notices writes that were made with sql_log_bin off. They exist on one node only, and no GTID shows them.
 *
 * MySQL does not count such writes. They are inferred from two facts about the time between two polls: some session
 * had the variable off, and an account that is allowed to turn it off changed data.
 */

import type { Row } from '../../mysqld/mysqld-admin.ts';
import type { TaskContext } from '../shared/context.ts';
import { Interval, type Task, type Work } from './task.ts';

const EVERY_MS = 10_000;
const STATEMENT_MS_MAX = 2_000;

/** The digest of a statement that assigns sql_log_bin. It does not match one that reads it or sets it to ON. */
const ASSIGNMENT = '(^SET|,) (SESSION |LOCAL |@@ ?((SESSION|LOCAL) [.] )?)?`sql_log_bin` :?= (?!ON|TRUE|DEFAULT)';
const DEFINITIONS =
  '^statement/sql/(create_|alter_(?!instance)|drop_|rename_|truncate|grant|revoke|set_password|import)';

/**
 * The counters since mysqld started. The hint makes it fail, and not hang, while a restore locks the grant tables.
 * Statements of an account that no longer exists count as privileged, because nobody can tell any more.
 */
export const UNLOGGED_SQL = `WITH RECURSIVE privileged (name) AS (
    SELECT User FROM mysql.user WHERE Super_priv = 'Y'
    UNION SELECT USER FROM mysql.global_grants WHERE PRIV IN ('SYSTEM_VARIABLES_ADMIN', 'SESSION_VARIABLES_ADMIN')
    UNION SELECT TO_USER FROM mysql.role_edges JOIN privileged ON FROM_USER = name)
  SELECT /*+ SET_VAR(lock_wait_timeout = 1) */
  (SELECT COALESCE(SUM(IF(EVENT_NAME RLIKE '${DEFINITIONS}', COUNT_STAR - SUM_ERRORS, SUM_ROWS_AFFECTED)), 0)
     FROM performance_schema.events_statements_summary_by_user_by_event_name AS counted
    WHERE COUNT_STAR > 0 AND EVENT_NAME <> 'statement/sql/select' AND counted.USER IS NOT NULL
      AND (counted.USER IN (SELECT name FROM privileged) OR counted.USER NOT IN (SELECT User FROM mysql.user))) AS writes,
  (SELECT COALESCE(SUM(COUNT_STAR - SUM_ERRORS), 0) FROM performance_schema.events_statements_summary_by_digest
    WHERE DIGEST_TEXT LIKE 'SET %' AND REGEXP_LIKE(DIGEST_TEXT, '${ASSIGNMENT}', 'i')) AS assignments,
  (SELECT COUNT(*) FROM performance_schema.variables_by_thread
    WHERE VARIABLE_NAME = 'sql_log_bin' AND VARIABLE_VALUE = 'OFF') AS sessions`;

const WARNING =
  'a privileged account changed data while sql_log_bin was off: such changes exist on this node only; ' +
  'phxsql verify compares its tables with those of the other nodes';

type Counters = Readonly<{ pid: number | null; writes: number; assignments: number; sessions: number }>;

const AT_START: Counters = { pid: null, writes: 0, assignments: 0, sessions: 0 };

export class UnloggedWrites {
  #last = AT_START;

  /** Takes the answer of mysqld `pid` to UNLOGGED_SQL. Returns the warning for the time since the last poll, or ''. */
  update(rows: readonly Row[], pid: number | null): string {
    const count = (name: string): number => Number(rows[0]?.[name] ?? 0);
    const before = this.#last.pid === pid ? this.#last : AT_START;
    const now = { pid, writes: count('writes'), assignments: count('assignments'), sessions: count('sessions') };
    this.#last = now;
    const wasOff = now.assignments > before.assignments || now.sessions > 0 || before.sessions > 0;
    return wasOff && now.writes > before.writes ? WARNING : '';
  }
}

/** Polls mysqld for such writes. A finding is kept in a file, because a restarted mysqld has forgotten it. */
export class UnloggedWatch implements Task {
  warnings: readonly string[] = [];
  readonly #context: TaskContext;
  readonly #interval: Interval;
  readonly #writes = new UnloggedWrites();
  #lastFound = '';

  constructor(context: TaskContext) {
    this.#context = context;
    this.#interval = new Interval(context.clock, EVERY_MS);
  }

  due(): Work | null {
    return this.#interval.due(() => this.#poll());
  }

  async #poll(): Promise<void> {
    const { admin, log, server, watch } = this.#context;
    const [rows = []] = await admin.runInBackground([UNLOGGED_SQL], STATEMENT_MS_MAX);
    const found = this.#writes.update(rows, watch.pid);
    if (found !== '' && found !== this.#lastFound) {
      log.event('recovery', 'writes may have gone around the log', { found });
      await server.unlogged.write(found);
    }
    this.#lastFound = found;
    const kept = await server.unlogged.read();
    this.warnings = kept === '' ? [] : [`${kept}; if they are equal, remove ${server.unlogged.file}`];
  }
}
