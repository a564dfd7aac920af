/**
 * The scheduled events that a restore to a stop point has disabled, because one of them may have caused the accident.
 * The replicated events of an adopted or copied server are paused too. Their names are in a table, so that the list
 * reaches every node. `phxsql scheduler resume` drops that table.
 */
import type { Query } from '../mysqld-admin.ts';
import { type Row, unlessTableIsMissing } from '../mysqld-admin.ts';
import { sqlText } from '../sql-text.ts';
import { EVENTS_SQL, setEventState, statesToPause } from './event-states.ts';

const TABLE = 'mysql.phxsql_paused_events';
export const FORGET_PAUSED = `DROP TABLE IF EXISTS ${TABLE}`;
export const RESUME_COMMAND = 'phxsql scheduler resume';

export const eventName = (row: Row): string => `${row['s']}.${row['e']}`;

/** `rows` come from EVENTS_SQL. */
function rememberStatements(rows: readonly Row[]): readonly string[] {
  const values = rows.map(({ s, e }) => `(${sqlText(String(s))}, ${sqlText(String(e))})`);
  return [
    `CREATE TABLE IF NOT EXISTS ${TABLE} (db VARCHAR(64), name VARCHAR(64), PRIMARY KEY (db, name)) COLLATE utf8mb4_bin`,
    `REPLACE INTO ${TABLE} VALUES ${values.join(', ')}`,
  ];
}

/** Disables those of these rows of EVENTS_SQL that would run, and lists them. Returns their names. */
export async function pauseAmong(rows: readonly Row[], query: Query): Promise<readonly string[]> {
  const running = statesToPause(rows);
  if (running.length === 0) return [];
  for (const sql of rememberStatements(running.map(({ row }) => row))) await query(sql);
  for (const event of running) await setEventState(event, query);
  return running.map(({ row }) => eventName(row));
}

/** Returns the rows of EVENTS_SQL for the listed events that are still disabled. Only a master can tell that. */
export async function pausedEvents(query: Query): Promise<readonly Row[]> {
  const listed = await query(`SELECT db AS s, name AS e FROM ${TABLE}`).catch((error: unknown) =>
    unlessTableIsMissing(error).flat(),
  );
  if (listed.length === 0) return [];
  const names = new Set(listed.map(eventName));
  return (await query(`${EVENTS_SQL} WHERE STATUS = 'DISABLED' ORDER BY 1, 2`)).filter((row) =>
    names.has(eventName(row)),
  );
}
