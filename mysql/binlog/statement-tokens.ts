/** Splits a logged statement into tokens as MySQL did, with the character set and the sql_mode of its session. */
import { Tokenizer, wordEnd } from '../sql/tokenizer.ts';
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

const [AT, DOT, ZERO = 0, NINE = 0] = Buffer.from('@.09');
const isDigit = (byte = 0): boolean => byte >= ZERO && byte <= NINE;

/**
 * It reads no further than the caller does. The text of a version comment counts, because MySQL logs one that it did
 * not execute as a plain comment.
 */
export function* tokensOfQuery(query: QueryWithStatus): Generator<Token> {
  const sql = Buffer.from(textOf(query));
  const mode = {
    charset: 'utf8mb4',
    ansiQuotes: (query.sqlMode & ANSI_QUOTES) !== 0n,
    backslashEscapes: (query.sqlMode & NO_BACKSLASH_ESCAPES) === 0n,
  };
  const tokenizer = new Tokenizer(sql, mode);
  while (tokenizer.next()) {
    const { kind, from, to, closed } = tokenizer;
    if (kind === 'version start') {
      // The blank behind a version of six digits may be one that is not in ASCII.
      if (to - from === '/*!12345'.length && /^\d\s/.test(sql.toString('utf8', to, to + 4))) tokenizer.to += 1;
    } else if (kind === 'name' || kind === 'string') {
      const quote = sql.toString('utf8', from, from + 1);
      const text = sql.toString('utf8', from + 1, closed ? to - 1 : to).replaceAll(quote + quote, quote);
      yield { kind: kind === 'name' ? kind : 'text', text };
    } else if (kind === 'word' || kind === 'sign') {
      // A number ends with the digits of its fraction, even if letters follow.
      if (sql[to] === DOT && sql.subarray(from, to).every((byte) => isDigit(byte))) {
        do tokenizer.to += 1;
        while (isDigit(sql[tokenizer.to]));
      }
      yield { kind, text: sql.toString('utf8', from, tokenizer.to) };
      if (sql[from] !== AT) continue;
      tokenizer.to = wordEnd(sql, to, mode);
      while (sql[tokenizer.to] === DOT) tokenizer.to = wordEnd(sql, tokenizer.to + 1, mode);
      if (tokenizer.to > to) yield { kind: 'text', text: sql.toString('utf8', to, tokenizer.to) };
    }
  }
}
