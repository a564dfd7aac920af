/** SHOW CREATE TABLE rounds the default of a FLOAT column to six digits. This puts the other digits back. */
import type { ByteSession } from './byte-session.ts';

const FLOAT_DEFAULT = /^( {2}(`(?:[^`]|``)+`) float(?: unsigned)?(?: zerofill)?(?: NOT NULL)? DEFAULT ')([^']+)/gm;

/** `table` is the quoted name of the table that `sql` creates. */
export async function withExactFloats(session: ByteSession, table: string, sql: string): Promise<string> {
  const exact = new Map<string, string>();
  for (const [, , column = '', rounded] of sql.matchAll(FLOAT_DEFAULT)) {
    if (Number(rounded) === 0) continue;
    // The optimizer evaluates a condition even for an empty table, where a selected DEFAULT() would give no row.
    await session.run('SET @phxsql_default = NULL');
    await session.rows(`SELECT 1 FROM ${table} WHERE (@phxsql_default := DEFAULT(${column})) LIMIT 1`);
    const [[value] = []] = await session.rows('SELECT @phxsql_default');
    if (value && Number(value) !== Math.fround(Number(rounded))) exact.set(column, value);
  }
  return sql.replace(FLOAT_DEFAULT, (_, head, column, rounded) => head + (exact.get(column) ?? rounded));
}
