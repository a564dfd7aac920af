// Reads from performance_schema what the clients of this node's mysqld are doing.

import { INTERNAL_ACCOUNTS } from '../base/accounts.ts';
import type { TransactionState } from '../base/messages/drain.ts';
import { IS_HELD_FOR_CLIENT, NAMED_LOCK_STAGES, NAMED_LOCK_TYPES } from './lock-waiters.ts';

type Row = readonly unknown[];

export type MysqldSession = Readonly<{
  id: number;
  account: string;
  address: string;
  ageMs: number;
  /** The kind of the running statement, such as ALTER TABLE, or ''. */
  statement: string;
  statementMs: number;
  state: TransactionState;
  /** It runs a statement, or has open work. */
  isBusy: boolean;
  /** It has a transaction of several statements, or a lock that outlasts a statement. */
  hasOpenWork: boolean;
  /** Tells one transaction or single statement of the session from the next. It is 0 if that is not known. */
  transaction: number;
}>;

/** mysqld searches its threads once for each id in a condition. Beyond this many, reading them all is as fast. */
const LOOKUPS_MAX = 32;
const LOCK_INSTRUMENT = 'wait/lock/metadata/sql/mdl';

/**
 * A join would scan one table for each row of the other. The threads come first, so that a session which is seen
 * sleeping has finished changing the other tables. INNODB_TRX is no help, because it is cached and omits a bare BEGIN.
 */
function statesSql(ids: readonly number[] | null): string {
  const threads = ids?.map((id) => `PS_THREAD_ID(${id})`).join();
  const only = (column: string): string => (threads === undefined ? '' : `AND ${column} IN (${threads})`);
  return `
  SELECT 'thread', THREAD_ID, JSON_ARRAY(PROCESSLIST_ID, PROCESSLIST_USER, PROCESSLIST_HOST, PROCESSLIST_COMMAND,
      PROCESSLIST_STATE, PROCESSLIST_TIME, INSTRUMENTED, UPPER(PROCESSLIST_INFO) LIKE '%LOAD%LOCAL%INFILE%') AS facts
    FROM performance_schema.threads WHERE TYPE = 'FOREGROUND' AND PROCESSLIST_USER IS NOT NULL
      AND NAME NOT LIKE 'thread/sql/replica%' ${only('THREAD_ID')}
  UNION ALL SELECT IF(XA_STATE <=> 'PREPARED', 'prepared', 'transaction'), THREAD_ID,
      JSON_ARRAY(EVENT_ID, TIMER_WAIT DIV 1000000000, AUTOCOMMIT)
    FROM performance_schema.events_transactions_current WHERE STATE = 'ACTIVE' ${only('THREAD_ID')}
  UNION ALL SELECT DISTINCT IF(OBJECT_TYPE IN (${NAMED_LOCK_TYPES}), 'namedLock', 'lock'), OWNER_THREAD_ID, '[]'
    FROM performance_schema.metadata_locks WHERE ${IS_HELD_FOR_CLIENT} ${only('OWNER_THREAD_ID')}
  UNION ALL SELECT 'enabled', 0, JSON_ARRAY(NAME) FROM performance_schema.setup_consumers WHERE ENABLED = 'YES'
  UNION ALL SELECT 'enabled', 0, JSON_ARRAY(NAME) FROM performance_schema.setup_instruments
    WHERE NAME IN ('transaction', '${LOCK_INSTRUMENT}') AND ENABLED = 'YES'`;
}

const ROWS_CHANGED_SQL = 'SELECT trx_mysql_thread_id, trx_rows_modified FROM information_schema.INNODB_TRX';
const COUNT_SQL = "SELECT COUNT(*) FROM performance_schema.threads WHERE TYPE = 'FOREGROUND'";

/** This adds the statements, which take as long to read as all the rest. */
const SESSIONS_SQL = `${statesSql(null)}
  UNION ALL SELECT IF(END_EVENT_ID IS NULL, 'statement', 'justPrepared'), THREAD_ID,
      JSON_ARRAY(EVENT_ID, EVENT_NAME, TIMER_WAIT DIV 1000000000)
    FROM performance_schema.events_statements_current WHERE NESTING_EVENT_LEVEL = 0
      AND (END_EVENT_ID IS NULL OR EVENT_NAME = 'statement/sql/xa_prepare')`;

/**
 * A COM_CHANGE_USER that waits for a password looks like one that has just been answered, so it counts as waiting only
 * after this time. At worst one more statement passes, and the drain waits for it. information_schema.PROCESSLIST
 * would show the difference, but hangs during that wait.
 */
export const CHANGE_USER_MS = 50;

/** Either list shows transactions, if all of it is enabled. The locks show one only once it has used a table. */
const SHOWS_TRANSACTIONS: readonly (readonly string[])[] = [
  ['global_instrumentation', 'thread_instrumentation', 'events_transactions_current', 'transaction'],
  ['global_instrumentation', 'thread_instrumentation', LOCK_INSTRUMENT],
];
const NO_CLIENTS: ReadonlySet<unknown> = new Set([
  ...Object.values(INTERNAL_ACCOUNTS),
  'system user',
  'event_scheduler',
]);
const STATEMENT_COMMANDS: ReadonlySet<unknown> = new Set(['Query', 'Execute', 'Prepare', 'Fetch']);
/** mysqld shows a statement in these stages for a moment after it has sent the answer. */
const LAST_STAGES: ReadonlySet<unknown> = new Set(['freeing items', 'logging slow query', 'cleaning up']);

type ThreadRows = Partial<
  Record<'thread' | 'transaction' | 'prepared' | 'justPrepared' | 'statement' | 'lock' | 'namedLock', Row>
>;
type Snapshot = Readonly<{ threads: readonly ThreadRows[]; enabled: ReadonlySet<unknown> }>;
type States = ReadonlyMap<number, TransactionState>;

/** It runs one query at a time. Each answer is from a moment after the call, and callers that wait together share it. */
export class MysqldSessions {
  readonly #query: (sql: string) => Promise<readonly Row[]>;
  readonly #askedIds = new Set<number>();
  #running: Promise<unknown> = Promise.resolve();
  #nextList: Promise<readonly MysqldSession[]> | null = null;
  #nextStates: Promise<States> | null = null;

  constructor(query: (sql: string) => Promise<readonly Row[]>) {
    this.#query = query;
  }

  list(): Promise<readonly MysqldSession[]> {
    this.#nextList ??= this.#enqueue(async () => {
      this.#nextList = null;
      return sessionsIn(await this.#read(SESSIONS_SQL));
    });
    return this.#nextList;
  }

  /** Counts all connections, including the cluster's own. */
  async count(): Promise<number> {
    const [row] = await this.#enqueue(() => this.#query(COUNT_SQL));
    return Number(row?.[0]);
  }

  /** Returns how many rows each open transaction has changed, by the id in the process list. */
  async rowsChanged(): Promise<ReadonlyMap<number, number>> {
    const rows = await this.#enqueue(() => this.#query(ROWS_CHANGED_SQL));
    return new Map(rows.map(([id, count]) => [Number(id), Number(count)]));
  }

  /** Takes ids of the process list. For a few of them it is much cheaper than `list`. */
  async statesOf(ids: readonly number[]): Promise<readonly TransactionState[]> {
    if (ids.length === 0) return [];
    for (const id of ids) this.#askedIds.add(id);
    this.#nextStates ??= this.#enqueue(() => {
      const asked = [...this.#askedIds];
      this.#askedIds.clear();
      this.#nextStates = null;
      return this.#readStates(asked);
    });
    const states = await this.#nextStates;
    return ids.map((id) => states.get(id) ?? 'unknown');
  }

  #enqueue<T>(work: () => Promise<T>): Promise<T> {
    const result = this.#running.then(work);
    this.#running = result.catch(() => {}); // The callers get the error.
    return result;
  }

  async #readStates(ids: readonly number[]): Promise<States> {
    let snapshot = await this.#read(statesSql(ids.length > LOOKUPS_MAX ? null : ids));
    const needsStatements = snapshot.threads.some(
      ({ prepared, lock, thread: [, , , command] = [] }) => (prepared && !lock) || command === 'Change user',
    );
    if (needsStatements || !snapshot.enabled.has(LOCK_INSTRUMENT)) snapshot = await this.#read(SESSIONS_SQL);
    return new Map(sessionsIn(snapshot).map(({ id, state }) => [id, state]));
  }

  async #read(sql: string): Promise<Snapshot> {
    const threads = new Map<unknown, ThreadRows>();
    const enabled = new Set<unknown>();
    for (const [kind, thread, json] of await this.#query(sql)) {
      const values = JSON.parse(String(json)) as Row;
      if (kind === 'enabled') enabled.add(values[0]);
      else threads.set(thread, { ...threads.get(thread), [String(kind)]: values });
    }
    return { threads: [...threads.values()], enabled };
  }
}

function sessionsIn({ threads, enabled }: Snapshot): readonly MysqldSession[] {
  const showsTransactions = SHOWS_TRANSACTIONS.some((names) => names.every((name) => enabled.has(name)));
  // Without the list of locks, any session may be the one for whose named lock another waits.
  const hidesHolder =
    !enabled.has(LOCK_INSTRUMENT) &&
    threads.some(({ thread: [, , , , stage] = [] }) => NAMED_LOCK_STAGES.includes(String(stage)));
  return threads.flatMap((each) => sessionOf(each, showsTransactions && !hidesHolder) ?? []);
}

function sessionOf(rows: ThreadRows, showsOpenWork: boolean): MysqldSession | null {
  const { thread, prepared, justPrepared, statement, lock, namedLock } = rows;
  const [id, user, host, command, stage, seconds, instrumented, loadsFile] = thread ?? [];
  if (thread === undefined || NO_CLIENTS.has(user)) return null;
  // MySQL shows a prepared XA transaction as active even after its end. Its locks are exact, but an empty one has none.
  const transaction = rows.transaction ?? (justPrepared || lock ? prepared : undefined);
  const [transactionId = 0, transactionMs, autocommit] = transaction ?? [];
  const [statementId = 0, eventName, elapsedMs] = statement ?? [];
  const isRunning = STATEMENT_COMMANDS.has(command);
  const hasOpenWork =
    namedLock !== undefined || (command === 'Sleep' ? (transaction ?? lock) !== undefined : autocommit === 'NO');
  const commandMs = Number(elapsedMs ?? Number(seconds) * 1000);
  const stateOf = (): TransactionState => {
    // A login is listed only once its password has been accepted, so it needs nothing more from its client.
    const mayAwaitClient = loadsFile || (command === 'Change user' && commandMs >= CHANGE_USER_MS);
    if (command !== 'Sleep') return mayAwaitClient && !LAST_STAGES.has(stage) ? 'unknown' : 'running';
    // A sleeping session has this stage from the first byte of a request until the last.
    if (stage === 'starting') return 'unknown';
    if (hasOpenWork) return 'open';
    return showsOpenWork && instrumented === 'YES' ? 'idle' : 'unknown';
  };
  const kind = /^statement\/sql\/(.+)/.exec(String(eventName))?.[1] ?? String(command);
  return {
    id: Number(id),
    account: String(user),
    address: String(host),
    ageMs: isRunning ? Math.max(commandMs, Number(transactionMs ?? 0)) : Number(transactionMs ?? commandMs),
    statement: isRunning ? kind.replaceAll('_', ' ').toUpperCase() : '',
    statementMs: isRunning ? commandMs : 0,
    state: stateOf(),
    isBusy: isRunning || hasOpenWork,
    hasOpenWork,
    // The work under a named lock may have any number of transactions.
    transaction: namedLock ? 0 : Number(hasOpenWork ? transactionId : statementId),
  };
}
