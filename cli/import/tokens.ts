/**
 * Finds the strings, quoted names and comments in SQL text, as MySQL's lexer does. It works on bytes, because a dump
 * holds binary data and text in several character sets. The content of a version comment counts as code.
 */

/** The session settings that decide where a string ends. */
export type TextMode = Readonly<{ charset: string; backslashEscapes: boolean; ansiQuotes: boolean }>;

export type Token = Readonly<{
  kind: 'word' | 'name' | 'string' | 'sign';
  from: number;
  to: number;
  /** A word in upper case, or a sign. It is empty for quoted text, which therefore never passes for a keyword. */
  key: string;
}>;

const [QUOTE, DOUBLE_QUOTE, BACKQUOTE, BACKSLASH, SLASH, STAR, HASH, MINUS, BANG, NEWLINE] =
  Buffer.from('\'"`\\/*#-!\n');
const BLANK = 0x20;

function byteSet(...ranges: readonly (readonly [number, number])[]): Uint8Array {
  const set = new Uint8Array(256);
  for (const [first, last] of ranges) set.fill(1, first, last + 1);
  return set;
}

const WORD = byteSet([0x24, 0x24], [0x30, 0x39], [0x41, 0x5a], [0x5f, 0x5f], [0x61, 0x7a], [0x80, 0xff]);

/** In these character sets, the second byte of a character can look like a backslash or a backquote. */
type Pairs = Readonly<{ first: Uint8Array; second: Uint8Array }>;
const GBK: Pairs = { first: byteSet([0x81, 0xfe]), second: byteSet([0x40, 0x7e], [0x80, 0xfe]) };
const SJIS: Pairs = { first: byteSet([0x81, 0x9f], [0xe0, 0xfc]), second: byteSet([0x40, 0x7e], [0x80, 0xfc]) };
const BIG5: Pairs = { first: byteSet([0xa1, 0xf9]), second: byteSet([0x40, 0x7e], [0xa1, 0xfe]) };
const PAIRS = new Map(Object.entries({ gbk: GBK, gb18030: GBK, sjis: SJIS, cp932: SJIS, big5: BIG5 }));

const isPair = (sql: Buffer, at: number, pairs: Pairs | undefined): boolean =>
  pairs !== undefined && pairs.first[sql[at] as number] === 1 && pairs.second[sql[at + 1] ?? 0] === 1;

export const isBlank = (byte: number | undefined): boolean =>
  byte !== undefined && (byte === BLANK || (byte >= 0x09 && byte <= 0x0d));

const takesEscapes = (quote: number | undefined, mode: TextMode): boolean =>
  mode.backslashEscapes && (quote === QUOTE || (quote === DOUBLE_QUOTE && !mode.ansiQuotes));

/** Returns the end of the quoted text at `at`, or `at` if there is none. It is Infinity if the text is not closed. */
function quotedEnd(sql: Buffer, at: number, mode: TextMode): number {
  const quote = sql[at];
  if (quote !== QUOTE && quote !== DOUBLE_QUOTE && quote !== BACKQUOTE) return at;
  const escapes = takesEscapes(quote, mode);
  const pairs = PAIRS.get(mode.charset);
  for (let i = at + 1; i < sql.length; i += 1) {
    const byte = sql[i];
    if (byte === quote) {
      if (sql[i + 1] !== quote) return i + 1;
      i += 1;
    } else if ((byte === BACKSLASH && escapes) || isPair(sql, i, pairs)) i += 1;
  }
  return Number.POSITIVE_INFINITY;
}

/** Returns the end of the comment at `at`, or `at` if there is none. It is Infinity if the comment is not closed. */
export function commentEnd(sql: Buffer, at: number): number {
  const byte = sql[at];
  if (byte === SLASH && sql[at + 1] === STAR && sql[at + 2] !== BANG) {
    const close = sql.indexOf('*/', at + 2);
    return close < 0 ? Number.POSITIVE_INFINITY : close + 2;
  }
  if (byte === HASH || (byte === MINUS && sql[at + 1] === MINUS && (sql[at + 2] ?? 0) <= BLANK)) {
    const newline = sql.indexOf(NEWLINE as number, at);
    return newline < 0 ? sql.length : newline;
  }
  return at;
}

/** Returns the offset of the first `delimiter` from `from` on that is outside quotes and comments, or -1. */
export function findDelimiter(sql: Buffer, from: number, delimiter: Buffer, mode: TextMode): number {
  const pairs = PAIRS.get(mode.charset);
  const first = delimiter[0];
  for (let at = from; at < sql.length; ) {
    if (sql[at] === first && delimiter.equals(sql.subarray(at, at + delimiter.length))) return at;
    at = Math.max(quotedEnd(sql, at, mode), commentEnd(sql, at), at + (isPair(sql, at, pairs) ? 2 : 1));
  }
  return -1;
}

/** Yields the tokens as they are asked for, so that the first word of a long INSERT costs little. */
export function* tokensOf(sql: Buffer, mode: TextMode): Generator<Token> {
  const pairs = PAIRS.get(mode.charset);
  let inVersionComment = false;
  for (let at = 0; at < sql.length; ) {
    const from = at;
    const byte = sql[at] as number;
    const afterComment = commentEnd(sql, at);
    const afterQuotes = quotedEnd(sql, at, mode);
    if (afterComment > at) at = afterComment;
    else if (isBlank(byte)) at += 1;
    else if (afterQuotes > at) {
      at = Math.min(afterQuotes, sql.length);
      const isName = byte === BACKQUOTE || (byte === DOUBLE_QUOTE && mode.ansiQuotes);
      yield { kind: isName ? 'name' : 'string', from, to: at, key: '' };
    } else if (byte === SLASH && sql[at + 1] === STAR) {
      at += /^\/\*!(\d{5,6})?/.exec(sql.toString('latin1', at, at + 9))?.[0].length ?? 2;
      inVersionComment = true;
    } else if (inVersionComment && byte === STAR && sql[at + 1] === SLASH) {
      at += 2;
      inVersionComment = false;
    } else if (WORD[byte] === 1) {
      while (WORD[sql[at] ?? 0] === 1) at += isPair(sql, at, pairs) ? 2 : 1;
      yield { kind: 'word', from, to: at, key: sql.toString('latin1', from, at).toUpperCase() };
    } else {
      at += 1;
      yield { kind: 'sign', from, to: at, key: String.fromCharCode(byte) };
    }
  }
}

const ESCAPES: Readonly<Record<string, string>> = {
  ...{ 0: '\0', b: '\b', n: '\n', r: '\r', t: '\t', Z: '\x1a' },
  ...{ '%': '\\%', _: '\\_' },
};

/** Returns what a token stands for, without quotes and escapes. Each character of the result is one byte. */
export function textOf(sql: Buffer, token: Token | undefined, mode: TextMode): string {
  if (token === undefined) return '';
  if (token.key !== '') return sql.toString('latin1', token.from, token.to);
  const quote = sql[token.from];
  const pairs = PAIRS.get(mode.charset);
  let value = '';
  for (let at = token.from + 1; at < token.to - 1; at += 1) {
    if (isPair(sql, at, pairs)) value += String.fromCharCode(sql[at++] as number);
    else if (sql[at] === quote) at += 1;
    else if (sql[at] === BACKSLASH && takesEscapes(quote, mode)) {
      const escaped = String.fromCharCode(sql[++at] as number);
      value += ESCAPES[escaped] ?? escaped;
      continue;
    }
    value += String.fromCharCode(sql[at] as number);
  }
  return value;
}

/** Turns a result of `textOf` into text for people. */
export const shown = (bytes: string): string => Buffer.from(bytes, 'latin1').toString();

/** The opposite of `shown`. */
export const bytesOf = (text: string): string => Buffer.from(text).toString('latin1');

export const quoted = (name = ''): string => `\`${name.replaceAll('`', '``')}\``;

/** Splits tokens at the commas outside parentheses. */
export function splitAtCommas(tokens: readonly Token[]): Token[][] {
  const parts: Token[][] = [[]];
  let depth = 0;
  for (const token of tokens) {
    if (token.key === '(') depth += 1;
    if (token.key === ')') depth -= 1;
    if (token.key === ',' && depth === 0) parts.push([]);
    else parts.at(-1)?.push(token);
  }
  return parts;
}

/** Returns the index of the parenthesis that closes the one at index `open`, or the number of tokens. */
export function closingIndex(tokens: readonly Token[], open: number): number {
  let depth = 0;
  for (let i = open; i < tokens.length; i += 1) {
    if (tokens[i]?.key === '(') depth += 1;
    if (tokens[i]?.key === ')' && --depth === 0) return i;
  }
  return tokens.length;
}

export type Edit = Readonly<{ from: number; to: number; text: string }>;

/** The edits must not overlap. */
export function edited(sql: Buffer, edits: readonly Edit[]): Buffer {
  if (edits.length === 0) return sql;
  const parts: Buffer[] = [];
  let at = 0;
  for (const { from, to, text } of edits.toSorted((a, b) => a.from - b.from)) {
    parts.push(sql.subarray(at, from), Buffer.from(text, 'latin1'));
    at = to;
  }
  return Buffer.concat([...parts, sql.subarray(at)]);
}
