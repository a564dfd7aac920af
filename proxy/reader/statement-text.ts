// Reads SQL text as far as the read-only port has to: where a statement ends, and which words a server will run.

import { hasLettersAt } from '../../mysql/sql/letters.ts';
import { isBlank, type TextMode, Tokenizer } from '../../mysql/sql/tokenizer.ts';

/** `key` is a word in upper case or a sign. It is a quote for a string, and a backquote for a quoted name. */
export type Word = Readonly<{ key: string; from: number; to: number }>;

/** How a server reads a text. `version` is a number such as 80402, which decides about executable comments. */
export type Reading = TextMode & Readonly<{ version: number }>;

export const USUAL_MODE: TextMode = { charset: 'utf8mb4', backslashEscapes: true, ansiQuotes: false };

export function modeOf(charset: string, sqlMode: string): TextMode {
  return {
    charset,
    backslashEscapes: !sqlMode.includes('NO_BACKSLASH_ESCAPES'),
    ansiQuotes: sqlMode.includes('ANSI_QUOTES'),
  };
}

export function versionNumber(serverVersion: string): number {
  const [major = 0, minor = 0, patch = 0] = serverVersion.split('.').map((part) => Number.parseInt(part, 10));
  return major * 10_000 + minor * 100 + patch;
}

/** Whether the sql_mode or the character set can decide where quoted text ends. */
export const dependsOnMode = (sql: Buffer): boolean => /\\|[\x81-\xfe]`/.test(sql.toString('latin1'));

/** Yields the words as they are asked for. */
export function* wordsOf(sql: Buffer, reading: Reading): Generator<Word> {
  const tokenizer = new Tokenizer(sql, reading);
  for (let key = nextKey(sql, tokenizer, reading); key !== ''; key = nextKey(sql, tokenizer, reading))
    yield { key, from: tokenizer.from, to: tokenizer.to };
}

/** Returns the key of the first word, or '' if there is none. */
export const firstKey = (sql: Buffer, reading: Reading): string => nextKey(sql, new Tokenizer(sql, reading), reading);

/** Moves the tokenizer to the next word and returns its key, or '' at the end of the text. */
function nextKey(sql: Buffer, tokenizer: Tokenizer, reading: Reading): string {
  while (tokenizer.next()) {
    const { kind, from, to } = tokenizer;
    if (kind === 'word' || kind === 'sign') return keyOf(sql, from, to);
    if (kind === 'string' || kind === 'name') return kind === 'string' ? "'" : '`';
    if (kind === 'version start' && Number(sql.toString('latin1', from + 3, to)) > reading.version)
      tokenizer.to = skippedCommentEnd(sql, to);
  }
  return '';
}

/** Nearly every statement of a reader begins with this word, so it is recognised without making a string. */
const SELECT = 'SELECT';

const keyOf = (sql: Buffer, from: number, to: number): string =>
  to - from === SELECT.length && hasLettersAt(sql, from, SELECT)
    ? SELECT
    : sql.toString('latin1', from, to).toUpperCase();

/** A server skips the comment for a later version without regard to quotes, and allows plain comments inside it. */
function skippedCommentEnd(sql: Buffer, from: number): number {
  let inner = false;
  for (let at = from; at < sql.length; at += 1) {
    const pair = sql.toString('latin1', at, at + 2);
    if (pair === '*/' && !inner) return at + 2;
    if (pair !== (inner ? '*/' : '/*')) continue;
    inner = !inner;
    at += 1;
  }
  return sql.length;
}

const SEMICOLON = 0x3b;

/** Returns the text that begins at `from`, without the semicolons and blanks at its end, which MySQL drops too. */
export function trimmed(bytes: Buffer, from: number): Buffer {
  let end = bytes.length;
  while (end > from && (bytes[end - 1] === SEMICOLON || isBlank(bytes[end - 1]))) end -= 1;
  return bytes.subarray(from, end);
}

export const mayBeSeveral = (sql: Buffer): boolean => sql.includes(SEMICOLON);

/** Returns the offset of the semicolon that ends the first statement, or the length of the text. */
export function statementEnd(sql: Buffer, reading: Reading): number {
  for (const { key, from } of wordsOf(sql, reading)) if (key === ';') return from;
  return sql.length;
}
