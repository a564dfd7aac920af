// Decides whether a statement or a row change concerns the table that somebody searches for.

import { PhxError } from '../../base/errors.ts';

/** In a name that is searched for, `*` stands for any schema or any table. */
export type TableName = Readonly<{ schema: string; table: string }>;

const NAME = '`(?:[^`]|``)+`|"(?:[^"]|"")+"|[\\w$\\u0080-\\uffff]+';
const SEARCHED = /^(?:(`(?:[^`]|``)+`|[^.`]+)\.)?(`(?:[^`]|``)+`|[^.`]+)$/;
/** Strings and comments are matched too, so that the words inside them are not taken for names. */
const NAMES = new RegExp(`'(?:[^'\\\\]|\\\\.)*'?|/\\*(?!!)[^]*?(?:\\*/|$)|(${NAME})(?:\\s*\\.\\s*(${NAME}))?`, 'gs');
const DROP_SCHEMA = new RegExp(
  `\\bDROP\\s+(?:DATABASE|SCHEMA)\\s+(?:(?:/\\*!\\d*\\s*)?IF\\s+EXISTS\\s*(?:\\*/\\s*)?)?(${NAME})`,
  'i',
);

const unquoted = (name: string): string =>
  /^[`"]/.test(name) ? name.slice(1, -1).replaceAll(name.charAt(0).repeat(2), name.charAt(0)) : name;

/** @throws PhxError CONFIG_INVALID */
export function parseTableName(text: string): TableName {
  const [, schema = '*', table] = SEARCHED.exec(text.trim()) ?? [];
  if (table !== undefined) return { schema: unquoted(schema), table: unquoted(table) };
  throw new PhxError('CONFIG_INVALID', `'${text}' is not the name of a table.`, {
    hint: "Write it as shop.orders, as orders for any schema, or as 'shop.*' for a whole schema.",
  });
}

const fits = (name: string, wanted: string): boolean => wanted === '*' || name.toLowerCase() === wanted.toLowerCase();

export const sameTable = (name: TableName, wanted: TableName): boolean =>
  fits(name.schema, wanted.schema) && fits(name.table, wanted.table);

/**
 * Returns true if the statement names the table or drops its schema. `schema` is the session's default. The statement
 * is not parsed, so a column with the table's name counts too: a search should show too much rather than too little.
 */
export function statementConcerns(statement: string, schema: string, wanted: TableName): boolean {
  const dropped = DROP_SCHEMA.exec(statement)?.[1];
  if (dropped !== undefined && fits(unquoted(dropped), wanted.schema)) return true;
  return statement.matchAll(NAMES).some(([, first, second]) => {
    if (first === undefined) return false;
    if (second === undefined) return sameTable({ schema, table: unquoted(first) }, wanted);
    return sameTable({ schema: unquoted(first), table: unquoted(second) }, wanted);
  });
}
