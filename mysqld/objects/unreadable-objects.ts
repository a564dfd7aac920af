/** Opens the tables, views and stored programs of a server, to find those that its MySQL cannot use after an upgrade. */
import { reasonOf } from '../../base/errors.ts';
import { quotedName } from '../../mysql/sql/quoted-name.ts';
import type { Query } from '../mysqld-admin.ts';
import { sqlErrno } from '../mysqld-admin.ts';
import { sqlText } from '../sql-text.ts';

const OBJECTS_SQL = `SELECT * FROM (
    SELECT IF(TABLE_TYPE = 'VIEW', 'view', 'table') AS kind, TABLE_SCHEMA AS s, TABLE_NAME AS n FROM information_schema.TABLES
    UNION ALL SELECT LOWER(ROUTINE_TYPE), ROUTINE_SCHEMA, ROUTINE_NAME FROM information_schema.ROUTINES
    UNION ALL SELECT 'trigger', TRIGGER_SCHEMA, TRIGGER_NAME FROM information_schema.TRIGGERS
    UNION ALL SELECT 'event', EVENT_SCHEMA, EVENT_NAME FROM information_schema.EVENTS
  ) AS objects WHERE s NOT IN ('mysql', 'sys', 'performance_schema', 'information_schema')`;

const DROPPED: ReadonlySet<number> = new Set([1049, 1146, 1305, 1360, 1539]);
const BUSY: ReadonlySet<number> = new Set([1205, 1213, 1317, 1461, 1684]);

/** `name` is such as "table shop.orders". `sql` opens the object. */
export type StoredObject = Readonly<{ name: string; sql: string }>;
export type Unreadable = StoredObject & Readonly<{ errno: number; reason: string }>;

export async function listObjects(query: Query): Promise<readonly StoredObject[]> {
  const quoted = (name: unknown): string => quotedName(String(name));
  return (await query(OBJECTS_SQL)).map(({ kind, s, n }) => {
    const id = `${quoted(s)}.${quoted(n)}`;
    // Even with LIMIT 0, a SELECT may run the query of a view.
    const sql =
      kind === 'table' || kind === 'view'
        ? `PREPARE phxsql_object FROM ${sqlText(`SELECT * FROM ${id}`)}`
        : `SHOW CREATE ${kind} ${id}`;
    return { name: `${kind} ${s}.${n}`, sql };
  });
}

/** Returns null if the object is readable or gone. It reads no row. An error that is not MySQL's answer is thrown. */
export async function tryToOpen(object: StoredObject, query: Query): Promise<Unreadable | 'busy' | null> {
  try {
    await query(object.sql);
    return null;
  } catch (error) {
    const errno = sqlErrno(error);
    if (errno === null) throw error;
    if (BUSY.has(errno)) return 'busy';
    return DROPPED.has(errno) ? null : { ...object, errno, reason: `error ${errno}: ${reasonOf(error)}` };
  }
}

/** This is for a private server, on which nobody else holds a lock. */
export async function findUnreadable(query: Query): Promise<readonly Unreadable[]> {
  const found: Unreadable[] = [];
  for (const object of await listObjects(query)) {
    const result = await tryToOpen(object, query);
    if (result !== null && result !== 'busy') found.push(result);
  }
  return found;
}

/**
 * A view whose table or definer has been dropped is common, and fails in the same way on any MySQL. Only a comparison
 * with the old version, as in `phxsql upgrade check`, can tell that an upgrade is the cause.
 */
export const isOfTheVersion = ({ name, errno }: Unreadable): boolean =>
  !(name.startsWith('view ') && [1045, 1142, 1143, 1356, 1370, 1449].includes(errno));
