/** Splits a logged statement into tokens as MySQL did, with the character set and the sql_mode of its session. */
import type { QueryWithStatus } from './query-status.ts';

/** A `name` was quoted as an identifier. The name of a variable or of a host, which follows the sign @, is `text`. */
export type Token = Readonly<{ kind: 'word' | 'name' | 'text' | 'sign'; text: string }>;

const ANSI_QUOTES = 1n << 2n;
const NO_BACKSLASH_ESCAPES = 1n << 20n;

/**
 * The ids of the collations of each encoding that Node can decode. Anything else is read as UTF-8, which is right for
 * names in ASCII, because no other client character set of MySQL uses those bytes inside a longer character.
 */
const COLLATIONS: Readonly<Record<string, readonly number[]>> = {
  big5: [1, 84],
  'euc-jp': [12, 91, 97, 98],
  'euc-kr': [19, 85],
  gb18030: [24, 28, 86, 87, 248, 249, 250],
  ibm866: [36, 68],
  'iso-8859-2': [2, 9, 21, 27, 77],
  'iso-8859-7': [25, 70],
  'iso-8859-8': [16, 71],
  'iso-8859-9': [30, 78],
  'iso-8859-13': [20, 41, 42, 79],
  'koi8-r': [7, 74],
  'koi8-u': [22, 75],
  macintosh: [39, 53],
  shift_jis: [13, 88, 95, 96],
  'windows-874': [18, 89],
  'windows-1250': [26, 34, 44, 66, 99],
  'windows-1251': [14, 23, 50, 51, 52],
  'windows-1252': [5, 8, 15, 31, 47, 48, 49, 94],
  'windows-1256': [57, 67],
  'windows-1257': [29, 58, 59],
};

function textOf({ statement, clientCollation }: QueryWithStatus): string {
  const encoding = Object.keys(COLLATIONS).find((each) => COLLATIONS[each]?.includes(clientCollation));
  if (encoding === undefined) return statement.toString();
  try {
    // Without `stream`, some releases of Node read windows-1252 as ISO 8859-1.
    return new TextDecoder(encoding).decode(statement, { stream: true });
  } catch {
    return statement.toString(); // This Node was built without that encoding.
  }
}

/** MySQL logs a version comment that it did not execute as a plain comment. */
const SEPARATOR = /[ \t-\r]+|#[^\n]*|--(?![!-~\u0080-\uffff])[^\n]*|\/\*(?!!)[\s\S]*?(?:\*\/|$)/y;
const VERSION_COMMENT = /\/\*!(?:\d{6}(?=\s)|\d{5})?/y;
const WORD = /\d+\.\d*|[\w$\u0080-\uffff]+/y;
const AFTER_AT_SIGN = /[\w$.\u0080-\uffff]+/y;

/** It reads no further than the caller does, and takes linear time whatever the statement holds. */
export function* tokensOfQuery(query: QueryWithStatus): Generator<Token> {
  const sql = textOf(query);
  const nameQuotes = (query.sqlMode & ANSI_QUOTES) === 0n ? '`' : '`"';
  const hasEscapes = (query.sqlMode & NO_BACKSLASH_ESCAPES) === 0n;
  let at = 0;
  let inVersionComment = false;
  const take = (pattern: RegExp): string | undefined => {
    pattern.lastIndex = at;
    const found = pattern.exec(sql)?.[0];
    at += found?.length ?? 0;
    return found;
  };
  const takeQuoted = (quote: string, escapes: boolean): string => {
    const start = at + 1;
    for (at = start; at < sql.length && (sql[at] !== quote || sql[at + 1] === quote); ) {
      at += sql[at] === quote || (escapes && sql[at] === '\\') ? 2 : 1;
    }
    at += 1;
    return sql.slice(start, at - 1).replaceAll(quote + quote, quote);
  };
  while (at < sql.length) {
    const next = sql.charAt(at);
    if (take(SEPARATOR) !== undefined) continue;
    if (take(VERSION_COMMENT) !== undefined) inVersionComment = true;
    else if (inVersionComment && take(/\*\//y) !== undefined) inVersionComment = false;
    else if (nameQuotes.includes(next)) yield { kind: 'name', text: takeQuoted(next, false) };
    else if (next === "'" || next === '"') yield { kind: 'text', text: takeQuoted(next, hasEscapes) };
    else {
      const word = take(WORD);
      if (word === undefined) at += 1;
      yield word === undefined ? { kind: 'sign', text: next } : { kind: 'word', text: word };
      const variable = next === '@' ? take(AFTER_AT_SIGN) : undefined;
      if (variable !== undefined) yield { kind: 'text', text: variable };
    }
  }
}
