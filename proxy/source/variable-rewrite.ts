// Rewrites a statement so that a mysqld answers with the dump port's values of some system variables.

import type { SourceVariables } from '../../mysql/source/relay-interface.ts';
import { quotedName } from '../../mysql/sql/quoted-name.ts';
import { isSign, isWord, type Token } from '../split/sql/lexer.ts';

/** Replaces the bytes of a statement from `from` up to `to`. */
type Edit = Readonly<{ from: number; to: number; text: Buffer }>;

/** A value, or the SQL expression that stands for it. */
export type Replacements = Readonly<Record<string, SourceVariables[string] | Readonly<{ sql: string }>>>;

/** MySQL cuts the name of a column after this many characters. */
const NAME_BYTES_MAX = 255;
const END_OF_COLUMNS = ['FROM', 'WHERE', 'LIMIT', 'UNION', 'INTO', 'ORDER', 'GROUP', 'HAVING', 'FOR'];

/** A quick test, which saves fetching the values for most statements. */
export function mayReadVariables(tokens: readonly Token[]): boolean {
  return tokens.some((token) => token.kind === 'systemVariable' || isWord(token, 'VARIABLES'));
}

/** Returns `sql` with the values in place, or null if none of its statements reads one of them. */
export function withVariables(sql: Buffer, statements: readonly Token[][], values: Replacements): Buffer | null {
  const edits = statements.flatMap((tokens) => {
    if (isWord(tokens[0], 'SHOW')) return showEdits(tokens, values);
    // The text of any other statement may be stored, as in a view, or be logged.
    if (!isWord(tokens[0], 'SELECT', 'SET', 'DO')) return [];
    const edits = valueEdits(tokens, values);
    return isWord(tokens[0], 'SELECT') ? [...edits, ...nameEdits(sql, tokens, edits)] : edits;
  });
  if (edits.length === 0) return null;
  const pieces: Buffer[] = [];
  let at = 0;
  for (const { from, to, text } of edits.sort((a, b) => a.from - b.from)) {
    pieces.push(sql.subarray(at, from), text);
    at = to;
  }
  return Buffer.concat([...pieces, sql.subarray(at)]);
}

function valueEdits(tokens: readonly Token[], values: Replacements): Edit[] {
  const edits: Edit[] = [];
  let depth = 0;
  tokens.forEach((token, i) => {
    depth += depthChange(token);
    if (token.kind !== 'systemVariable' || !Object.hasOwn(values, token.text.toLowerCase())) return;
    const isAssigned = isWord(tokens[0], 'SET') && depth === 0 && (i === 1 || isSign(tokens[i - 1], ','));
    const literal = literalOf(values[token.text.toLowerCase()] as Replacements[string]);
    if (!isAssigned) edits.push({ from: token.from, to: token.to, text: Buffer.from(` (${literal})`) });
  });
  return edits;
}

/** A column without an alias is named after its text, so a column that was edited gets its old text as an alias. */
function nameEdits(sql: Buffer, tokens: readonly Token[], edits: readonly Edit[]): Edit[] {
  return columnsOf(tokens).flatMap((column): Edit[] => {
    const [first, last] = [column[0], column.at(-1)];
    if (first === undefined || last === undefined || hasAlias(column)) return [];
    if (!edits.some(({ from }) => from >= first.from && from < last.to)) return [];
    const name = sql.toString('latin1', first.from, Math.min(last.to, first.from + NAME_BYTES_MAX));
    // The end of a comment or half a character would break the statement.
    if (/\*\/|[^ -~]/.test(name)) return [];
    return [{ from: last.to, to: last.to, text: Buffer.from(` AS ${quotedName(name)}`) }];
  });
}

/** The tokens of each column of a SELECT. */
function columnsOf(tokens: readonly Token[]): Token[][] {
  const columns: Token[][] = [[]];
  let depth = 0;
  const first = tokens.findIndex((token) => !isWord(token, 'SELECT', 'ALL', 'DISTINCT', 'SQL_NO_CACHE'));
  for (const token of tokens.slice(first)) {
    depth += depthChange(token);
    if (depth === 0 && isWord(token, ...END_OF_COLUMNS)) break;
    if (depth === 0 && isSign(token, ',')) columns.push([]);
    else columns.at(-1)?.push(token);
  }
  return columns;
}

/** A name or a string at the end is taken for an alias, unless an operator comes before it. */
function hasAlias(column: readonly Token[]): boolean {
  const [before, last] = [column.at(-2), column.at(-1)];
  const mayBeName = last?.kind === 'word' || last?.kind === 'quoted' || last?.kind === 'string';
  return mayBeName && (before?.kind !== 'sign' || before.text === ')');
}

/** SHOW VARIABLES becomes the SELECT that MySQL itself runs for it, so that LIKE and WHERE work as usual. */
function showEdits(tokens: readonly Token[], values: Replacements): Edit[] {
  const at = isWord(tokens[1], 'GLOBAL', 'SESSION', 'LOCAL') ? 2 : 1;
  const [show, word, filter, last] = [tokens[0] as Token, tokens[at], tokens[at + 1], tokens.at(-1) as Token];
  if (word === undefined || !isWord(word, 'VARIABLES')) return [];
  if (filter !== undefined && !isWord(filter, 'LIKE', 'WHERE')) return [];
  const table = `performance_schema.${isWord(tokens[1], 'GLOBAL') ? 'global' : 'session'}_variables`;
  const cases = Object.entries(values).map(([name, value]) => {
    const shown = typeof value === 'boolean' ? (value ? 'ON' : 'OFF') : typeof value === 'number' ? `${value}` : value;
    return `WHEN '${name}' THEN ${literalOf(shown)}`;
  });
  const value = `CASE VARIABLE_NAME ${cases.join(' ')} ELSE VARIABLE_VALUE END`;
  const select = `SELECT * FROM (SELECT VARIABLE_NAME AS Variable_name, ${value} AS Value FROM ${table}) AS variables`;
  // The words are replaced one by one, because an executable comment may begin or end between two of them.
  const blanks = tokens.slice(1, at + 1).map(({ from, to }) => ({ from, to, text: Buffer.from(' ') }));
  const like = isWord(filter, 'LIKE') ? ' WHERE Variable_name ' : ' ';
  return [
    { from: show.from, to: show.to, text: Buffer.from(`${select}${like}`) },
    ...blanks,
    { from: last.to, to: last.to, text: Buffer.from(' ORDER BY Variable_name') },
  ];
}

/** A string is written in hexadecimal, which means the same under every sql_mode and character set. */
function literalOf(value: Replacements[string]): string {
  if (typeof value === 'object') return value.sql;
  if (typeof value === 'string') return `_utf8mb4 x'${Buffer.from(value).toString('hex')}'`;
  return String(Number(value));
}

const depthChange = (token: Token): number => (isSign(token, '(') ? 1 : isSign(token, ')') ? -1 : 0);
