// Reads from performance_schema what the clients of this node's mysqld are doing.

import { INTERNAL_ACCOUNTS } from '../base/accounts.ts';
import type { SessionState } from '../base/messages/drain.ts';

type Row = readonly unknown[];

export type MysqldSession = Readonly<{
  id: number;
  account: string;
  address: string;
  ageMs: number;
  /** The kind of the running statement, such as ALTER TABLE, or ''. */
  statement: string;
  statementMs: number;
  state: SessionState;
  /** It runs a statement, or is inside a transaction. */
  isBusy: boolean;
  /** It has a transaction of several statements, or keeps table locks between its statements. */
  isInTransaction: boolean;
  /** Tells one transaction or single statement of the session from the next. It is 0 if that is not known. */
  transaction: number;
}>;

/**
 * A join would scan one table for each row of the other. The threads come first, so that a session which is seen
 * sleeping has finished changing the other tables. INNODB_TRX is no help, because it is cached and omits a bare BEGIN.
 */
const SESSIONS_SQL = `
  SELECT 'thread', THREAD_ID, JSON_ARRAY(PROCESSLIST_ID, PROCESSLIST_USER, PROCESSLIST_HOST, PROCESSLIST_COMMAND,
      PROCESSLIST_STATE, PROCESSLIST_TIME, INSTRUMENTED, UPPER(PROCESSLIST_INFO) LIKE '%LOAD%LOCAL%INFILE%')
    FROM performance_schema.threads WHERE TYPE = 'FOREGROUND' AND PROCESSLIST_USER IS NOT NULL
      AND NAME NOT LIKE 'thread/sql/replica%'
  UNION ALL SELECT 'transaction', THREAD_ID, JSON_ARRAY(EVENT_ID, TIMER_WAIT DIV 1000000000, AUTOCOMMIT)
    FROM performance_schema.events_transactions_current WHERE STATE = 'ACTIVE'
  UNION ALL SELECT IF(END_EVENT_ID IS NULL, 'statement', 'xaEnd'), THREAD_ID,
      JSON_ARRAY(EVENT_ID, EVENT_NAME, TIMER_WAIT DIV 1000000000)
    FROM performance_schema.events_statements_current WHERE NESTING_EVENT_LEVEL = 0 AND (END_EVENT_ID IS NULL
      OR EVENT_NAME IN ('statement/sql/xa_commit', 'statement/sql/xa_rollback') AND MYSQL_ERRNO = 0)
  UNION ALL SELECT 'lock', OWNER_THREAD_ID, JSON_ARRAY()
    FROM performance_schema.metadata_locks WHERE OBJECT_TYPE IN ('TABLE', 'GLOBAL')
  UNION ALL SELECT 'enabled', 0, JSON_ARRAY(NAME) FROM performance_schema.setup_consumers WHERE ENABLED = 'YES'
  UNION ALL SELECT 'enabled', 0, JSON_ARRAY(NAME) FROM performance_schema.setup_instruments
    WHERE NAME IN ('transaction', 'wait/lock/metadata/sql/mdl') AND ENABLED = 'YES'`;

/** Either list shows transactions, if all of it is enabled. The locks show one only once it has used a table. */
const SHOWS_TRANSACTIONS: readonly (readonly string[])[] = [
  ['global_instrumentation', 'thread_instrumentation', 'events_transactions_current', 'transaction'],
  ['global_instrumentation', 'thread_instrumentation', 'wait/lock/metadata/sql/mdl'],
];
const NO_CLIENTS: ReadonlySet<unknown> = new Set([
  ...Object.values(INTERNAL_ACCOUNTS),
  'system user',
  'event_scheduler',
]);
const STATEMENT_COMMANDS: ReadonlySet<unknown> = new Set(['Query', 'Execute', 'Prepare', 'Fetch']);
const LOGIN_COMMANDS: ReadonlySet<unknown> = new Set(['Connect', 'Change user']);
/** mysqld shows a statement in these stages for a moment after it has sent the answer. */
const LAST_STAGES: ReadonlySet<unknown> = new Set(['freeing items', 'logging slow query', 'cleaning up']);

export class MysqldSessions {
  readonly #query: (sql: string) => Promise<readonly Row[]>;
  #running: Promise<unknown> = Promise.resolve();
  #next: Promise<readonly MysqldSession[]> | null = null;

  constructor(query: (sql: string) => Promise<readonly Row[]>) {
    this.#query = query;
  }

  /** Returns the sessions at some moment after this call. All who call during one query share the next one. */
  list(): Promise<readonly MysqldSession[]> {
    if (this.#next === null) {
      this.#next = this.#running.then(async () => {
        this.#next = null;
        return sessionsIn(await this.#query(SESSIONS_SQL));
      });
      this.#running = this.#next.catch(() => {}); // The callers get the error.
    }
    return this.#next;
  }
}

type ThreadRows = Partial<Record<'thread' | 'transaction' | 'statement' | 'xaEnd' | 'lock', Row>>;

function sessionsIn(rows: readonly Row[]): readonly MysqldSession[] {
  const threads = new Map<unknown, ThreadRows>();
  const enabled = new Set<unknown>();
  for (const [kind, thread, json] of rows) {
    const values = JSON.parse(String(json)) as Row;
    if (kind === 'enabled') enabled.add(values[0]);
    else threads.set(thread, { ...threads.get(thread), [String(kind)]: values });
  }
  const showsTransactions = SHOWS_TRANSACTIONS.some((names) => names.every((name) => enabled.has(name)));
  return [...threads.values()].flatMap((each) => sessionOf(each, showsTransactions) ?? []);
}

function sessionOf(
  { thread, transaction, statement, xaEnd, lock }: ThreadRows,
  showsTransactions: boolean,
): MysqldSession | null {
  const [id, user, host, command, stage, seconds, instrumented, loadsFile] = thread ?? [];
  if (thread === undefined || NO_CLIENTS.has(user)) return null;
  const [transactionId = 0, transactionMs, autocommit] = transaction ?? [];
  const [statementId = 0, eventName, elapsedMs] = statement ?? [];
  const isRunning = STATEMENT_COMMANDS.has(command);
  // MySQL still shows a prepared XA transaction as active after its session has committed it.
  const isActive = transaction !== undefined && xaEnd === undefined;
  const isInTransaction = command === 'Sleep' ? isActive || lock !== undefined : autocommit === 'NO';
  const stateOf = (): SessionState => {
    const mayAwaitClient = (loadsFile || LOGIN_COMMANDS.has(command)) && !LAST_STAGES.has(stage);
    if (command !== 'Sleep') return mayAwaitClient ? 'unknown' : 'running';
    // A sleeping session has this stage from the first byte of a request until the last.
    if (stage === 'starting') return 'unknown';
    if (isInTransaction) return 'open';
    return showsTransactions && instrumented === 'YES' ? 'idle' : 'unknown';
  };
  const commandMs = Number(elapsedMs ?? Number(seconds) * 1000);
  const kind = /^statement\/sql\/(.+)/.exec(String(eventName))?.[1] ?? String(command);
  return {
    id: Number(id),
    account: String(user),
    address: String(host),
    ageMs: isRunning ? Math.max(commandMs, Number(transactionMs ?? 0)) : Number(transactionMs ?? commandMs),
    statement: isRunning ? kind.replaceAll('_', ' ').toUpperCase() : '',
    statementMs: isRunning ? commandMs : 0,
    state: stateOf(),
    isBusy: isRunning || isInTransaction,
    isInTransaction,
    transaction: Number(isInTransaction ? transactionId : statementId),
  };
}
