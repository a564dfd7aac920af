/**
 * Corrects the statements that MySQL composes for the binlog. It writes them in UTF-8 and with backslash escapes, but
 * labels them with the character set and the sql_mode of the session. So a replica reads other names and values.
 * mysql/DESIGN.md lists these statements. One that a client may have typed must stay as it is.
 */
import { PhxError } from '../../../base/errors.ts';
import { type TextMode, textOf, tokensOf } from '../../sql/tokenizer.ts';
import { EVENT_CRC_BYTES, parseEventHeader, sealEvent } from '../binlog-event.ts';
import { isUtf8Collation, tokenizerCharset } from '../client-charsets.ts';
import { STATUS_AT, sqlIn, withBackslashEscapes, withDdl } from '../ddl-event.ts';
import { type QueryWithStatus, readQueryWithStatus } from '../query-status.ts';
import { textModeOf } from '../statement-tokens.ts';
import { encoded } from './client-text.ts';

const UTF8MB4_GENERAL_CI = 45;
/** This flag of an event says that its statement has used a temporary table. */
const THREAD_SPECIFIC = 0x4;
/** In this sql_mode, MySQL leaves out a table's options. */
const ANSI = 1n << 18n;

const CAN_BE_MISREAD = /[\\\x80-\xff]/;
const GENERATED_KEY =
  /\(\n {2}[`"]?my_row_id[`"]? bigint unsigned NOT NULL AUTO_INCREMENT \/\*!80023 INVISIBLE \*\/,\n/;
const STORED_OBJECT = /^(?:CREATE DEFINER|(?:CREATE|CREATE OR REPLACE|ALTER) ALGORITHM)=/;
/** MySQL writes this between a routine's parameters and its body, which begins with no blank. */
const CHARACTERISTICS = /^(?: RETURNS [^\n]*)?\n(?: {4}[^\n]*\n){0,6}/;

type FlaggedQuery = QueryWithStatus & Readonly<{ flags: number }>;

/** Returns a query event that a replica reads as the master meant it. That is nearly always `event` itself. */
export function asComposed(event: Buffer): Buffer {
  const sql = sqlIn(event) ?? '';
  const query = CAN_BE_MISREAD.test(sql) ? readable(event) : null;
  if (query === null) return event;
  if (composesTable(sql, query)) return withBackslashEscapes(labelledAsUtf8(event, query));
  if (hasComposedNames(sql, query)) return labelledAsUtf8(event, query);
  const corrected = STORED_OBJECT.test(sql) ? storedObject(query).toString('latin1') : sql;
  return corrected === sql ? event : withDdl(event, corrected);
}

export function isComposedTable(event: Buffer): boolean {
  const query = readable(event);
  return query !== null && composesTable(sqlIn(event) ?? '', query);
}

/** An event that cannot be read is left for the applier to judge. */
function readable(event: Buffer): FlaggedQuery | null {
  try {
    return { ...readQueryWithStatus(event.subarray(0, -EVENT_CRC_BYTES)), flags: parseEventHeader(event).flags };
  } catch (error) {
    if (error instanceof PhxError) return null;
    throw error;
  }
}

/**
 * MySQL composes a CREATE TABLE that has a SELECT, is LIKE a temporary table, or gets a generated primary key. People
 * also paste the output of SHOW CREATE TABLE, which looks the same, but always names the engine and the character set.
 */
function composesTable(sql: string, { sqlMode, flags }: FlaggedQuery): boolean {
  if (!sql.startsWith('CREATE TABLE ') || !sql.includes(' (\n  ')) return false;
  if (sql.includes('\n) START TRANSACTION')) return true;
  const options = sql.slice(sql.lastIndexOf('\n)'));
  const hasEngine = options.includes(' ENGINE=');
  if (hasEngine && options.includes(' DEFAULT CHARSET=')) return false;
  const hasUsedTemporary = (flags & THREAD_SPECIFIC) !== 0;
  return GENERATED_KEY.test(sql) || (hasUsedTemporary && (hasEngine || (sqlMode & ANSI) !== 0n));
}

/** The GRANT of a role, and ALTER USER … DEFAULT ROLE, are logged as they were typed. */
function hasComposedNames(sql: string, query: QueryWithStatus): boolean {
  const hasWord = (word: string, charset: string): boolean =>
    tokensOf(query.statement, { ...textModeOf(query), charset }).some(({ key }) => key === word);
  if (sql.startsWith('GRANT ')) return hasWord('ON', 'utf8mb4');
  if (sql.startsWith('ALTER USER ')) return !hasWord('ROLE', tokenizerCharset(query.clientCollation));
  return /^(?:CREATE USER|SAVEPOINT|ROLLBACK TO) /.test(sql);
}

/** The parser converts strings to collation_connection, so that must not lose characters either. */
function labelledAsUtf8(event: Buffer, { collationsAt }: QueryWithStatus): Buffer {
  if (collationsAt === undefined) return event;
  const wrong = [0, 2]
    .map((i) => STATUS_AT + collationsAt + i)
    .filter((at) => !isUtf8Collation(event.readUInt16LE(at)));
  if (wrong.length === 0) return event;
  const copy = Buffer.from(event);
  for (const at of wrong) copy.writeUInt16LE(UTF8MB4_GENERAL_CI, at);
  return sealEvent(copy);
}

/**
 * A view, a routine, a trigger or an event keeps the settings of its session, and its body is logged as it was typed.
 * So the label stays, and the parts that MySQL has composed are converted to it.
 */
function storedObject(query: QueryWithStatus): Buffer {
  const { statement, clientCollation } = query;
  const mode = textModeOf(query);
  const converted = (part: Buffer): Buffer => encoded(part.toString(), clientCollation) ?? part;
  const tokens = tokensOf(statement, mode);
  const skipTo = (...keys: string[]) => {
    for (let { value } = tokens.next(); value; { value } = tokens.next()) if (keys.includes(value.key)) return value;
    return { key: '', to: 0 };
  };
  const kind = skipTo('VIEW', 'PROCEDURE', 'FUNCTION', 'TRIGGER', 'EVENT');
  const isRoutine = kind.key === 'PROCEDURE' || kind.key === 'FUNCTION';
  const { to } = isRoutine ? skipTo('(') : kind.key === 'VIEW' ? skipTo('AS') : kind;
  const [head, rest] = [converted(statement.subarray(0, to)), statement.subarray(to)];
  if (!isRoutine) return Buffer.concat([head, rest]);
  const end = parametersEnd(rest, { ...mode, charset: tokenizerCharset(clientCollation) });
  const bodyAt = end + (CHARACTERISTICS.exec(rest.toString('latin1', end))?.[0].length ?? 0);
  const characteristics = converted(quotedFor(mode, rest.subarray(end, bodyAt)));
  return Buffer.concat([head, rest.subarray(0, end), characteristics, rest.subarray(bodyAt)]);
}

/** `sql` begins behind the opening parenthesis. */
function parametersEnd(sql: Buffer, mode: TextMode): number {
  let depth = 1;
  for (const { key, to } of tokensOf(sql, mode)) {
    depth += Number(key === '(') - Number(key === ')');
    if (depth === 0) return to;
  }
  return sql.length;
}

/** Takes text whose strings have backslash escapes. */
function quotedFor(mode: TextMode, sql: Buffer): Buffer {
  if (mode.backslashEscapes) return sql;
  const written = { ...mode, backslashEscapes: true };
  let [text, at] = ['', 0];
  for (const token of tokensOf(sql, written).filter(({ kind }) => kind === 'string')) {
    text += `${sql.toString('latin1', at, token.from)}'${textOf(sql, token, written).replaceAll("'", "''")}'`;
    at = token.to;
  }
  return Buffer.from(text + sql.toString('latin1', at), 'latin1');
}
