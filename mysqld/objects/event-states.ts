/** Decides which scheduled events need an ALTER EVENT, and runs that statement. agent/events says when. */

import { PhxError, reasonOf } from '../../base/errors.ts';
import type { Logger } from '../../base/ports.ts';
import { eventKey, identityOf } from '../../mysql/binlog/event-statement.ts';
import type { Query } from '../mysqld-admin.ts';
import { type Row, sqlErrno } from '../mysqld-admin.ts';
import { AGENT_SQL_MODE, sqlText } from '../sql-text.ts';

export const EVENTS_SQL = `SELECT EVENT_SCHEMA AS s, EVENT_NAME AS e, STATUS AS status,
  (EVENT_TYPE = 'ONE TIME' AND ON_COMPLETION = 'PRESERVE'
    AND EXECUTE_AT < CONVERT_TZ(UTC_TIMESTAMP(), '+00:00', TIME_ZONE)) AS past
  FROM information_schema.EVENTS`;

/** Undoes what showEvent and eventStatements change in the session. */
export const RESET_SESSION: readonly string[] = [
  `SET SESSION sql_mode = '${AGENT_SQL_MODE}', time_zone = DEFAULT, timestamp = DEFAULT`,
  'SET NAMES utf8mb4',
];

/** `was` matches the present state as SHOW CREATE EVENT spells it, and `state` is the one to set. */
export type EventState = Readonly<{
  name: string;
  was: RegExp;
  state: 'ENABLE' | 'DISABLE';
  /** MySQL computes the event's next run from this time, in place of the present. */
  timestamp?: number;
}>;

export const nameOf = (row: Row): string => eventKey({ schema: String(row['s']), name: String(row['e']) });
const keyOf = (row: Row): string => identityOf(nameOf(row));

const isReplicated = (row: Row): boolean => /^(?:REPLICA_?SIDE|SLAVE_?SIDE)_DISABLED$/.test(String(row['status']));

/** Returns the events that are enabled on this master, or are still to be enabled. */
export function runnableEvents(rows: readonly Row[], disabled: readonly string[]): readonly Row[] {
  const listed = new Set(disabled.map(identityOf));
  return rows.filter((row) => row['status'] === 'ENABLED' || (isReplicated(row) && !listed.has(keyOf(row))));
}

/** The change that resumes an event which a restore has paused (paused-events.ts). */
export const pausedState = (row: Row): EventState => ({ name: nameOf(row), was: /^DISABLE$/, state: 'ENABLE' });

/** Returns the rows of the events that would run on a master with this data, and the changes that disable them. */
export function statesToPause(rows: readonly Row[]): readonly (EventState & Readonly<{ row: Row }>)[] {
  return rows
    .filter((row) => row['status'] !== 'DISABLED')
    .map((row) => ({ row, name: nameOf(row), was: /^(ENABLE$|DISABLE ON )/, state: 'DISABLE' }));
}

/**
 * The events whose state a new master has to set. An event that came through replication is REPLICA_SIDE_DISABLED
 * (SLAVESIDE_DISABLED before 8.4), and `disabled` lists those that the log has as disabled.
 *
 * A preserved one-time event whose time is past stays disabled. It has run on another master, and would run again.
 * An event that was disabled before there was a log, on an adopted server, is logged as disabled for the next master.
 */
export function statesToRestore(rows: readonly Row[], disabled: readonly string[]): readonly EventState[] {
  const listed = new Set(disabled.map(identityOf));
  const replicated = rows.filter(isReplicated).map((row): EventState => {
    const state = listed.has(keyOf(row)) || Number(row['past']) === 1 ? 'DISABLE' : 'ENABLE';
    return { name: nameOf(row), was: /^DISABLE ON /, state };
  });
  return [...replicated, ...statesToLog(rows, disabled).filter(({ state }) => state === 'DISABLE')];
}

/** The events that have another state on this master than in the log. Setting the state again corrects the log. */
export function statesToLog(rows: readonly Row[], disabled: readonly string[]): readonly EventState[] {
  const listed = new Set(disabled.map(identityOf));
  return rows.flatMap((row): readonly EventState[] => {
    const isListed = listed.has(keyOf(row));
    if (row['status'] === 'DISABLED' && !isListed) return [{ name: nameOf(row), was: /^DISABLE$/, state: 'DISABLE' }];
    if (row['status'] === 'ENABLED' && isListed) return [{ name: nameOf(row), was: /^ENABLE$/, state: 'ENABLE' }];
    return [];
  });
}

/** The answer has its names in backquotes, whatever the server's sql_mode is. */
export const showEvent = ({ name }: EventState): readonly string[] => [
  "SET SESSION sql_mode = '', sql_quote_show_create = ON",
  `SHOW CREATE EVENT ${name}`,
];

/**
 * Returns the answer to showEvent. `run` returns the rows of its last statement.
 *
 * MySQL converts the whole text from the event's character set, although the definer and the name are in UTF-8. So those
 * are taken from an unconverted answer. That is read twice, so that the body cannot be one of another definer.
 */
async function readEvent(
  event: EventState,
  run: (statements: readonly string[]) => Promise<readonly Row[]>,
): Promise<Row | undefined> {
  const partsOf = (row: Row | undefined): string[] => String(row?.['Create Event']).split(' ON SCHEDULE ');
  const [first] = await run(showEvent(event));
  const isUtf8 = String(first?.['character_set_client']).startsWith('utf8');
  if (isUtf8 || !/[^ -~]|\?/.test(partsOf(first)[0] ?? '')) return first;
  const shownIn = async (charset: string): Promise<Row | undefined> =>
    (await run([`SET SESSION character_set_results = ${charset}`, ...showEvent(event)]))[0];
  const [before, shown, after] = [await shownIn('binary'), await shownIn('utf8mb4'), await shownIn('binary')];
  await run(['SET SESSION character_set_results = utf8mb4']);
  if (partsOf(before).join() !== partsOf(after).join()) throw new Error('a client has altered the event meanwhile');
  return { ...shown, 'Create Event': [partsOf(before)[0], ...partsOf(shown).slice(1)].join(' ON SCHEDULE ') };
}

const SHOWN = new RegExp(
  [
    /^CREATE (?<definer>DEFINER=`(?:[^`]|``)*`@`(?:[^`]|``)*`) EVENT `(?:[^`]|``)*` ON SCHEDULE [^`]*?/,
    / ON COMPLETION (?:NOT )?PRESERVE (?<state>[A-Z ]+?)(?: COMMENT '(?:[^'\\]|\\[\s\S]|'')*')? DO (?<body>[\s\S]*)$/,
  ]
    .map(({ source }) => source)
    .join(''),
);

/**
 * The statements that set an event's state, given the result of readEvent. There are none if somebody has changed
 * the state meanwhile. The ALTER is logged, which also disables the event on the previous master.
 *
 * ALTER EVENT would make the agent the definer and take sql_mode, time zone and character set from the session, so
 * all of these are repeated. So is the body: if a client replaces the event at this moment, the new body must not run
 * with the old definer's privileges. It comes from SHOW CREATE EVENT, because information_schema loses escapes.
 */
export function eventStatements(
  { name, was, state, timestamp }: EventState,
  shown: Row | undefined,
): readonly string[] {
  const text = (column: string): string => String(shown?.[column] ?? '');
  const found = SHOWN.exec(text('Create Event'))?.groups;
  if (found === undefined) throw new Error(`SHOW CREATE EVENT says: ${text('Create Event').slice(0, 100)}`);
  if (!was.test(found['state'] ?? '')) return [];
  return [
    `SET SESSION sql_mode = ${sqlText(text('sql_mode'))}, time_zone = ${sqlText(text('time_zone'))}`,
    `SET SESSION collation_connection = ${sqlText(text('collation_connection'))}`,
    ...(timestamp === undefined ? [] : [`SET SESSION timestamp = ${timestamp}`]),
    `ALTER ${found['definer']} EVENT ${name} ${state} DO ${found['body']}`,
  ];
}

/** Sets the state of one event on a connection that takes one statement at a time. Every error is thrown. */
export async function setEventState(event: EventState, query: Query): Promise<void> {
  const run = async (statements: readonly string[]): Promise<readonly Row[]> => {
    let rows: readonly Row[] = [];
    for (const sql of statements) rows = await query(sql);
    return rows;
  };
  await run([...eventStatements(event, await readEvent(event, run)), ...RESET_SESSION]);
}

/** Runs statements on one connection, and returns the rows of each. */
export type RunStatements = (statements: readonly string[]) => Promise<readonly (readonly Row[])[]>;

const ER_LOCK_WAIT_TIMEOUT = 1205;
const ER_LOCK_DEADLOCK = 1213;

export const isLockError = (error: unknown): boolean =>
  sqlErrno(error) === ER_LOCK_WAIT_TIMEOUT || sqlErrno(error) === ER_LOCK_DEADLOCK;

/**
 * Returns how many events it has altered. A timeout, a deadlock or a lost connection is thrown, so that the caller tries
 * again. What MySQL refuses goes to the journal.
 */
export async function setEventStates(
  events: Iterable<EventState>,
  run: RunStatements,
  log: Pick<Logger, 'event'>,
): Promise<number> {
  let altered = 0;
  for (const event of events) {
    try {
      const shown = await readEvent(event, async (statements) => (await run(statements)).at(-1) ?? []);
      const statements = eventStatements(event, shown);
      if (statements.length > 0) {
        await run(statements);
        altered += 1;
      }
    } catch (error) {
      if (error instanceof PhxError) throw error;
      if (isLockError(error)) {
        await run(RESET_SESSION);
        throw error;
      }
      const message = `cannot ${event.state.toLowerCase()} a scheduled event`;
      log.event('scheduler', message, { name: event.name, reason: reasonOf(error) });
    }
    await run(RESET_SESSION);
  }
  return altered;
}
