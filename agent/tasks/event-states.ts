import type { Row } from '../mysqld/mysqld-admin.ts';
import { sqlText } from '../mysqld/sql-text.ts';

/** Looked at when a node becomes master; more than any server has. */
const EVENTS_MAX = 10_000;

export const EVENTS_SQL = `SELECT EVENT_SCHEMA AS s, EVENT_NAME AS e, STATUS AS status,
  (EVENT_TYPE = 'ONE TIME' AND ON_COMPLETION = 'PRESERVE'
    AND EXECUTE_AT < CONVERT_TZ(UTC_TIMESTAMP(), '+00:00', TIME_ZONE)) AS past
  FROM information_schema.EVENTS LIMIT ${EVENTS_MAX}`;

/** The session as it was. */
export const EVENTS_DONE: readonly string[] = [
  'SET SESSION sql_mode = DEFAULT, time_zone = DEFAULT',
  'SET NAMES utf8mb4',
];

/** `was`: how SHOW CREATE EVENT says the state it has. */
export type EventState = Readonly<{ name: string; was: RegExp; state: 'ENABLE' | 'DISABLE' }>;

/**
 * The events a new master has to give the state they had on the one before. What came through replication is REPLICA_SIDE_DISABLED
 * (SLAVESIDE_DISABLED before 8.4): `disabled` tells which of these the log disabled. Any other state was given here, and is as it should
 * be; one disabled before there was a log (an adopted server) is said again, for the next master. A one-time event that is kept and whose
 * time is past has run on another master, which alone notes that: enabled here it would run again.
 */
export function eventStates(rows: readonly Row[], disabled: readonly string[]): readonly EventState[] {
  const known = new Set(disabled);
  return rows.flatMap((row) => {
    const text = (name: string): string => String(row[name] ?? '');
    const name = `${quoted(text('s'))}.${quoted(text('e'))}`;
    const isKnown = known.has(`${quoted(text('s'))}.${quoted(text('e').toLowerCase())}`);
    const isUnheardOf = text('status') === 'DISABLED' && !isKnown;
    if (!isUnheardOf && !/^(?:REPLICA_?SIDE|SLAVE_?SIDE)_DISABLED$/.test(text('status'))) return [];
    const state = isKnown || isUnheardOf || Number(row['past']) === 1 ? 'DISABLE' : 'ENABLE';
    return [{ name, was: isUnheardOf ? /^DISABLE$/ : /^DISABLE ON /, state }];
  });
}

/** Names in backquotes, whatever the server's mode is. */
export const showEvent = ({ name }: EventState): readonly string[] => [
  "SET SESSION sql_mode = '', sql_quote_show_create = ON",
  `SHOW CREATE EVENT ${name}`,
];

const SHOWN = new RegExp(
  [
    /^CREATE (?<definer>DEFINER=`(?:[^`]|``)*`@`(?:[^`]|``)*`) EVENT `(?:[^`]|``)*` ON SCHEDULE [^`]*?/,
    / ON COMPLETION (?:NOT )?PRESERVE (?<state>[A-Z ]+?)(?: COMMENT '(?:[^'\\]|\\[\s\S]|'')*')? DO (?<body>[\s\S]*)$/,
  ]
    .map(({ source }) => source)
    .join(''),
);

/**
 * `shown`: the answer to showEvent. ALTER EVENT would make the agent its definer and take mode, time zone and character set of the session,
 * so these are said; and the body, as clients are in by now: where somebody puts another event in its place in this moment, that one must
 * not run with the rights of this one's definer. (Not by information_schema, which has lost what was escaped in texts.) Empty: somebody
 * gave it a state meanwhile. It is logged, and thereby disables the event on whoever was master before (docs/SCHEDULES.md 25).
 */
export function eventStatements({ name, was, state }: EventState, shown: Row | undefined): readonly string[] {
  const text = (column: string): string => String(shown?.[column] ?? '');
  const found = SHOWN.exec(text('Create Event'))?.groups;
  if (found === undefined) throw new Error(`SHOW CREATE EVENT says: ${text('Create Event').slice(0, 100)}`);
  if (!was.test(found['state'] ?? '')) return [];
  return [
    `SET SESSION sql_mode = ${sqlText(text('sql_mode'))}, time_zone = ${sqlText(text('time_zone'))}`,
    `SET SESSION collation_connection = ${sqlText(text('collation_connection'))}`,
    `ALTER ${found['definer']} EVENT ${name} ${state} DO ${found['body']}`,
  ];
}

const quoted = (name: string): string => `\`${name.replaceAll('`', '``')}\``;
