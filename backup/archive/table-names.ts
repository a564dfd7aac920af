// Decides whether a statement or a row change concerns the table that somebody searches for.

import { PhxError } from '../../base/errors.ts';
import { quotedName } from '../../mysql/sql/quoted-name.ts';
import { tokensOf } from '../../mysql/sql/tokenizer.ts';

/** In a name that is searched for, `*` stands for any schema or any table. */
export type TableName = Readonly<{ schema: string; table: string }>;

const SEARCHED = /^(?:(`(?:[^`]|``)+`|[^.`]+)\.)?(`(?:[^`]|``)+`|[^.`]+)$/;
/** The session's sql_mode is not known here, so text in double quotes counts as a name. */
const MODE = { charset: 'utf8mb4', backslashEscapes: true, ansiQuotes: true };

const unquoted = (name: string): string =>
  /^[`"]/.test(name) ? name.slice(1, -1).replaceAll(name.charAt(0).repeat(2), name.charAt(0)) : name;

/** @throws PhxError CONFIG_INVALID */
export function parseTableName(text: string): TableName {
  const [, schema = '*', table] = SEARCHED.exec(text.trim()) ?? [];
  if (table !== undefined) return { schema: unquoted(schema), table: unquoted(table) };
  throw new PhxError('CONFIG_INVALID', `'${text}' is not the name of a table.`, {
    hint: "Write it as shop.orders, as orders for any schema, or as 'shop.*' for a whole schema. Put a name with a dot in backticks, as in '`example.org`.posts'.",
  });
}

export const quotedTable = ({ schema, table }: TableName): string => `${quotedName(schema)}.${quotedName(table)}`;

export const sameName = (name: string, wanted: string): boolean =>
  wanted === '*' || name.toLowerCase() === wanted.toLowerCase();

export const sameTable = (name: TableName, wanted: TableName): boolean =>
  sameName(name.schema, wanted.schema) && sameName(name.table, wanted.table);

/**
 * Returns true if the statement names the table or drops its schema. `schema` is the session's default. The statement
 * is not parsed, so a column with the table's name counts too: a search should show too much rather than too little.
 */
export function statementConcerns(statement: string, schema: string, wanted: TableName): boolean {
  const sql = Buffer.from(statement);
  const tokens = [...tokensOf(sql, MODE)];
  const keyAt = (i: number): string => tokens[i]?.key ?? '';
  const nameAt = (i: number): string | null => {
    const token = tokens[i];
    return token?.kind === 'word' || token?.kind === 'name'
      ? unquoted(sql.toString('utf8', token.from, token.to))
      : null;
  };
  for (let i = 0; i < tokens.length; i += 1) {
    if (keyAt(i) === 'DROP' && ['DATABASE', 'SCHEMA'].includes(keyAt(i + 1))) {
      const dropped = nameAt(keyAt(i + 2) === 'IF' ? i + 4 : i + 2);
      if (dropped !== null && sameName(dropped, wanted.schema)) return true;
    }
    const first = nameAt(i);
    if (first === null) continue;
    const second = keyAt(i + 1) === '.' ? nameAt(i + 2) : null;
    if (sameTable(second === null ? { schema, table: first } : { schema: first, table: second }, wanted)) return true;
    if (second !== null) i += 2;
  }
  return false;
}
