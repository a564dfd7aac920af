// Recognises the statements that read the process list.

import { searchFor } from '../../../mysql/sql/letters.ts';
import { isSign, isWord, lex, type TextMode, type Token } from '../sql/lexer.ts';

/** SHOW PROCESSLIST shows this much of a statement, unless it is FULL. */
export const SHORT_INFO_CHARS = 100;

/** Whether the word occurs anywhere in the text, even in a comment. */
export const namesProcessList: (sql: Buffer) => boolean = searchFor('PROCESSLIST');

const SCHEMAS = ['INFORMATION_SCHEMA', 'PERFORMANCE_SCHEMA'];
const BEFORE_TABLE = ['FROM', 'JOIN', 'STRAIGHT_JOIN'];
/** Any other word after a table is its alias. */
const AFTER_TABLE = [
  ...['WHERE', 'GROUP', 'HAVING', 'WINDOW', 'ORDER', 'LIMIT', 'UNION', 'EXCEPT', 'INTERSECT', 'ON', 'USING'],
  ...['JOIN', 'STRAIGHT_JOIN', 'INNER', 'CROSS', 'LEFT', 'RIGHT', 'NATURAL'],
];

/** Where the text of a query names a table of the process list. `schema` is in lower case. */
export type TableUse = Readonly<{ from: number; to: number; schema: string; hasAlias: boolean }>;

export function showOf(sql: Buffer, mode: TextMode): 'short' | 'full' | null {
  const { tokens } = lex(sql, mode);
  const full = isWord(tokens[1], 'FULL');
  const end = full ? 3 : 2;
  const isShow = isWord(tokens[0], 'SHOW') && isWord(tokens[end - 1], 'PROCESSLIST');
  if (!isShow || !tokens.slice(end).every((token) => isSign(token, ';'))) return null;
  return full ? 'full' : 'short';
}

/** Returns none if a derived table could not stand for each of them. `database` is the session's current one. */
export function tableUses(sql: Buffer, mode: TextMode, database: string): readonly TableUse[] {
  const { tokens } = lex(sql, mode);
  const uses: TableUse[] = [];
  for (const [i, token] of tokens.entries()) {
    if (nameOf(token) !== 'PROCESSLIST') continue;
    const first = isSign(tokens[i - 1], '.') ? i - 2 : i;
    const schema = first === i ? database.toUpperCase() : nameOf(tokens[first]);
    if (!SCHEMAS.includes(schema)) continue;
    const [before, after] = [tokens[first - 1], tokens[i + 1]];
    const isTable = isWord(before, ...BEFORE_TABLE) || (first < i && (isSign(before, ',') || isSign(before, '(')));
    // A column that names its schema, an index hint and a common table expression need the table as it is written.
    const hidesTable = isSign(after, '.') ? first < i : isWord(after, 'USE', 'FORCE', 'IGNORE', 'PARTITION');
    if (hidesTable || (first === i && isWord(tokens[0], 'WITH'))) return [];
    if (!isTable || isSign(after, '.')) continue;
    const hasAlias = nameOf(after) !== '' && !isWord(after, ...AFTER_TABLE);
    uses.push({ from: tokens[first]!.from, to: token.to, schema: schema.toLowerCase(), hasAlias });
  }
  return uses;
}

const nameOf = (token: Token | undefined): string =>
  token?.kind === 'word' || token?.kind === 'quoted' ? token.text : '';
