/**
 * The searches with which FULLTEXT indexes are compared. An index cannot be read as a table can, and MySQL does not
 * show which stopwords it was built with. So every node searches for the same words, taken from some of the rows.
 */

import { quotedName } from '../mysql/sql/quoted-name.ts';
import { checksumSql, fullName, type Table } from './table.ts';

export type FulltextIndex = Readonly<{ name: string; columns: readonly string[] }>;

/** A search collects all its matches in memory and cannot be interrupted, so larger tables get only `existsSql`. */
export const SEARCHED_ROWS_MAX = 250_000;
const SAMPLE_ROWS = 200;
const SAMPLE_CHARS = 300;
const COMMON_WORDS = 20;

/** InnoDB's default stopwords. */
export const STOPWORDS: readonly string[] =
  'a about an are as at be by com de en for from how i in is it la of on or that the this to was what when where who will with und www'.split(
    ' ',
  );

/** Counts the rows as `n`, but stops soon after SEARCHED_ROWS_MAX. */
export const countSql = (table: Table): string =>
  `SELECT COUNT(*) AS n FROM (SELECT 1 FROM ${fullName(table)} LIMIT ${SEARCHED_ROWS_MAX + 1}) AS counted`;

/**
 * Both select `text`: from the first rows, and from rows that are spread over a table that is not too large. The sample
 * is not random, because a difference that one pass has found must not vanish in the next.
 */
export function sampleSql(table: Table, { columns }: FulltextIndex, rows: number): readonly string[] {
  const text = `CONCAT_WS(' ', ${columns.map(quotedName).join(', ')})`;
  const select = `SELECT LEFT(${text}, ${SAMPLE_CHARS}) AS text FROM ${fullName(table)}`;
  const first = `${select} LIMIT ${SAMPLE_ROWS}`;
  if (rows <= SAMPLE_ROWS || rows > SEARCHED_ROWS_MAX) return [first];
  return [first, `${select} WHERE CRC32(${text}) % ${Math.ceil(rows / SAMPLE_ROWS)} = 0 LIMIT ${SAMPLE_ROWS}`];
}

export type Words = Readonly<{
  /** The most frequent words, which are the likeliest to be in somebody's own list of stopwords. */
  common: readonly string[];
  /** Few words, of which every sampled row has one. They usually find most other rows too. */
  covering: readonly string[];
}>;

export function wordsOf(texts: readonly string[]): Words {
  const wordsIn = (text: string): ReadonlySet<string> =>
    new Set((text.toLowerCase().match(/[\p{L}\p{N}_]{3,}/gu) ?? []).filter((word) => !STOPWORDS.includes(word)));
  const rows = texts.map(wordsIn);
  const counts = new Map<string, number>();
  for (const row of rows) for (const word of row) counts.set(word, (counts.get(word) ?? 0) + 1);
  const ranked = [...counts].sort((a, b) => b[1] - a[1]).map(([word]) => word);
  const covering: string[] = [];
  let left = rows.filter(({ size }) => size > 0);
  for (const word of ranked) {
    if (!left.some((row) => row.has(word))) continue;
    covering.push(word);
    left = left.filter((row) => !row.has(word));
  }
  return { common: ranked.slice(0, COMMON_WORDS), covering };
}

/** A word holds only letters, digits and underscores, so it needs no escaping and is no operator. */
const match = ({ columns }: FulltextIndex, words: readonly string[]): string =>
  `MATCH (${columns.map(quotedName).join(', ')}) AGAINST ('${words.join(' ')}' IN BOOLEAN MODE)`;

/**
 * With a LIMIT and the default parser, InnoDB stops after so many entries of the index. It counts entries of deleted
 * rows too, and equal nodes keep different ones. So a search that finds nothing is repeated with the next limit. That
 * keeps it cheap for a word that millions of rows hold, and the last answer is exact.
 */
export const SEARCH_LIMITS: readonly (number | null)[] = [1, 1_000, 100_000, null];

/** Counts as `n` some or all of the rows that the index finds for any of the words. */
export function existsSql(table: Table, index: FulltextIndex, words: readonly string[], limit: number | null): string {
  const rows = `FROM ${fullName(table)} WHERE ${match(index, words)}`;
  // MySQL would answer COUNT(*) from the index alone, without looking for the rows.
  if (limit === null) return `SELECT COALESCE(SUM(1), 0) AS n ${rows}`;
  return `SELECT COUNT(*) AS n FROM (SELECT 1 ${rows} LIMIT ${limit}) AS found`;
}

/** Like `checksumSql`, for the indexed columns of the rows that a search for any of the words finds. */
export function matchesSql(table: Table, index: FulltextIndex, words: readonly string[]): string {
  const columns = table.columns.filter(({ name }) => index.columns.includes(name));
  return `${checksumSql({ ...table, columns, key: [] }, { after: null, upTo: null })} WHERE ${match(index, words)}`;
}
