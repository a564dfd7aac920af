// Reads SQL text as far as the read-only port has to: where a statement ends, and which words a server will run.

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
  for (const tokenizer = new Tokenizer(sql, reading); tokenizer.next();) {
    const { kind, from, to } = tokenizer;
    if (kind === 'word' || kind === 'sign') yield { key: sql.toString('latin1', from, to).toUpperCase(), from, to };
    else if (kind === 'string' || kind === 'name') yield { key: kind === 'string' ? "'" : '`', from, to };
    else if (kind === 'version start' && Number(sql.toString('latin1', from + 3, to)) > reading.version) {
      tokenizer.to = skippedCommentEnd(sql, to);
    }
  }
}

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

/** Drops the semicolons and blanks at the end of a text, as MySQL does. */
export function trimmed(sql: Buffer): Buffer {
  let end = sql.length;
  while (sql[end - 1] === SEMICOLON || isBlank(sql[end - 1])) end -= 1;
  return sql.subarray(0, end);
}

export const mayBeSeveral = (sql: Buffer): boolean => sql.includes(SEMICOLON);

/** Returns the offset of the semicolon that ends the first statement, or the length of the text. */
export function statementEnd(sql: Buffer, reading: Reading): number {
  for (const { key, from } of wordsOf(sql, reading)) if (key === ';') return from;
  return sql.length;
}
