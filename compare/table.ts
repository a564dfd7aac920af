/**
 * The statements that read and hash a table's rows.
 *
 * A chunk is described by its number of rows and the sum of the first 60 bits of their hashes. A sum does not depend on
 * the order of the rows, and equal rows do not cancel out as in an XOR.
 */

import { quotedName } from '../mysql/sql/quoted-name.ts';
import { rowHash } from './row-hash.ts';

/** A virtual column is computed by the reader, so it is left out. A stored one can differ between nodes. */
export type ColumnRow = Readonly<{
  name: string;
  type: string;
  charset: string | null;
  virtual: boolean;
  /** An expression that is hashed in place of the column. */
  sql?: string;
}>;

/** Decides how a key's value is read as text and written as a literal. */
type KeyKind = 'number' | 'text' | 'bytes' | 'time';
export type KeyColumn = Readonly<{ name: string; kind: KeyKind; charset: string | null; isDescending: boolean }>;

export type Table = Readonly<{
  schema: string;
  name: string;
  columns: readonly ColumnRow[];
  /** The leading columns of the primary key that can be compared with literals. With none, the table is one chunk. */
  key: readonly KeyColumn[];
  partitions?: number;
}>;

/**
 * A key as texts: digits, a date and time, or the hex digits of UTF-8 or binary strings. A string in another character
 * set is followed by a slash and its own bytes, because the way through Unicode can change it. The text of a descending
 * column begins with DESCENDING, so that a position that was saved for the opposite order is not taken for one in this.
 */
export type KeyValue = readonly string[];
/** The rows after `after`, up to and including `upTo`, in the order of the index. Null leaves that end open. */
export type KeyRange = Readonly<{ after: KeyValue | null; upTo: KeyValue | null }>;

const KEY_KINDS: Readonly<Record<string, KeyKind>> = {
  tinyint: 'number',
  smallint: 'number',
  mediumint: 'number',
  int: 'number',
  bigint: 'number',
  decimal: 'number',
  year: 'number',
  char: 'text',
  varchar: 'text',
  binary: 'bytes',
  varbinary: 'bytes',
  date: 'time',
  datetime: 'time',
  timestamp: 'time',
  time: 'time',
};
const DESCENDING = '<';
/** A row without a hash counts as this, which makes any sum negative. */
const NO_HASH = `-1${'0'.repeat(35)}`;

export const fullName = ({ schema, name }: Pick<Table, 'schema' | 'name'>): string =>
  `${quotedName(schema)}.${quotedName(name)}`;

/** `primary` lists the primary key's columns in order. `part` is the length of a prefix, or null. */
export function tableOf(
  schema: string,
  name: string,
  columns: readonly ColumnRow[],
  primary: readonly Readonly<{ name: string; part: number | null; isDescending?: boolean }>[],
): Table {
  const key: KeyColumn[] = [];
  for (const { name: column, part, isDescending = false } of primary) {
    const { type = '', charset = null } = columns.find((each) => each.name === column) ?? {};
    const kind = KEY_KINDS[type];
    // The index does not sort an ENUM, a FLOAT or a prefix as a comparison with a literal does.
    if (kind === undefined || part !== null) break;
    key.push({ name: column, kind, charset, isDescending });
  }
  return { schema, name, columns, key };
}

/** The rows of two tables can be compared only if their signatures are equal. */
export const signatureOf = ({ columns, key }: Table): string => JSON.stringify([columns, key]);

/** Selects the last key of the `rows` rows that follow `after`. It finds nothing if fewer are left. */
export function boundSql(table: Table, after: KeyValue | null, rows: number): string {
  const where = whereOf(table, { after, upTo: null });
  return `SELECT ${keyTexts(table)} FROM ${fullName(table)} FORCE INDEX (PRIMARY)${where} ORDER BY ${orderOf(table)} LIMIT 1 OFFSET ${rows - 1}`;
}

/** Selects the number of rows as `n`, and the sum of their hashes as `sum`, which is negative if a row has no hash. */
export function checksumSql(table: Table, range: KeyRange): string {
  return `SELECT ${totalsOf(shortHashOf(table))} FROM ${fullName(table)}${hint(table)}${whereOf(table, range)}`;
}

/** Does the same for at most `rows` rows. If it finds fewer, they are the whole table. */
export function firstRowsSql(table: Table, rows: number): string {
  const hashes = `SELECT ${shortHashOf(table)} AS hash FROM ${fullName(table)}${hint(table)} LIMIT ${rows}`;
  return `SELECT ${totalsOf('hash')} FROM (${hashes}) AS hashes`;
}

/** Selects each row's key as k0, k1, …, and its hash. */
export function rowsSql(table: Table, range: KeyRange): string {
  return `SELECT ${keyTexts(table)}, ${hashOf(table)} AS hash FROM ${fullName(table)}${hint(table)}${whereOf(table, range)} ORDER BY ${orderOf(table)}`;
}

/** Formats a key for people, as in (17, "abc"). */
export function keyText({ key }: Pick<Table, 'key'>, value: KeyValue): string {
  const parts = value.map((marked, i) => {
    const [text = ''] = marked.replace(DESCENDING, '').split('/');
    if (key[i]?.kind === 'text') return JSON.stringify(Buffer.from(text, 'hex').toString('utf8'));
    return key[i]?.kind === 'bytes' ? `0x${text}` : text;
  });
  return `(${parts.join(', ')})`;
}

const hashOf = ({ columns }: Table): string =>
  rowHash(columns.filter(({ virtual }) => !virtual).map(({ name, type, sql = quotedName(name) }) => ({ sql, type })));

const shortHashOf = (table: Table): string => `CAST(CONV(LEFT(${hashOf(table)}, 15), 16, 10) AS UNSIGNED)`;
const totalsOf = (hash: string): string => `COUNT(*) AS n, COALESCE(SUM(IFNULL(${hash}, ${NO_HASH})), 0) AS sum`;

/** In any other order than that of the index, MySQL would sort the rest of the table for each chunk. */
const orderOf = (table: Table): string =>
  table.key
    .map(({ name, isDescending }) => `${quotedName(table.name)}.${quotedName(name)}${isDescending ? ' DESC' : ''}`)
    .join(', ');

const hint = ({ key }: Table): string => (key.length === 0 ? '' : ' FORCE INDEX (PRIMARY)');

/** The expressions that select a row's key for `keyOf`. */
export function keyTexts({ key }: Table): string {
  return key
    .map(({ name, kind, charset }, i) => {
      const column = quotedName(name);
      if (kind === 'number' || kind === 'time') return `CAST(${column} AS CHAR) AS k${i}`;
      if (charset === null || charset.startsWith('utf8')) return `HEX(${column}) AS k${i}`;
      return `HEX(CONVERT(${column} USING utf8mb4)) AS k${i}, HEX(${column}) AS own${i}`;
    })
    .join(', ');
}

/** Reads the key from a row of `boundSql` or `rowsSql`. */
export const keyOf = ({ key }: Table, row: Readonly<Record<string, unknown>>): KeyValue =>
  key.map(({ isDescending }, i) => {
    const own = row[`own${i}`];
    return `${isDescending ? DESCENDING : ''}${row[`k${i}`]}${own === undefined ? '' : `/${own}`}`;
  });

const KEY_SHAPES = {
  number: /^-?\d+(\.\d+)?$/,
  text: /^([0-9A-F]{2})*(\/([0-9A-F]{2})*)?$/i,
  bytes: /^([0-9A-F]{2})*$/i,
  time: /^[-\d :.]+$/,
};

const isValueOf = ({ kind, isDescending }: KeyColumn, marked: string): boolean =>
  marked.startsWith(DESCENDING) === isDescending && KEY_SHAPES[kind].test(marked.replace(DESCENDING, ''));

/** Whether a saved position can be one of this table, which may have been altered since. */
export const isKeyOf = ({ key }: Table, value: KeyValue): boolean =>
  value.length === key.length && key.every((column, i) => isValueOf(column, value[i] ?? ''));

/** The value may come from the progress file, so it is checked before it goes into a statement. */
function literal(column: KeyColumn, marked: string): string {
  const { name, kind, charset } = column;
  if (!isValueOf(column, marked)) throw new RangeError(`a value of ${name} is no ${kind}`);
  const [text = '', own] = marked.replace(DESCENDING, '').split('/');
  switch (kind) {
    case 'number':
      return text;
    case 'text':
      return own === undefined ? `_utf8mb4 X'${text}'` : `_${charset} X'${own}'`;
    case 'bytes':
      return `X'${text}'`;
    case 'time':
      return `'${text}'`;
  }
}

function whereOf({ key }: Table, { after, upTo }: KeyRange): string {
  const conditions = [
    ...(after === null ? [] : [sideOf(key, after, 'after')]),
    ...(upTo === null ? [] : [sideOf(key, upTo, 'up to')]),
  ];
  return conditions.length === 0 ? '' : ` WHERE ${conditions.join(' AND ')}`;
}

/**
 * The condition for the rows on one side of a key. Each of its alternatives is one range of the index. With a row
 * comparison or a negation, MySQL would use only the first column, and read all rows that share its value.
 */
function sideOf(key: readonly KeyColumn[], value: KeyValue, side: 'after' | 'up to'): string {
  const compared = (column: KeyColumn, i: number, operator: string): string =>
    `${quotedName(column.name)} ${operator} ${literal(column, value[i] ?? '')}`;
  const alternatives = key.map((column, i) => {
    const operator = (side === 'after') === column.isDescending ? '<' : '>';
    const orEqual = side === 'up to' && i === key.length - 1 ? '=' : '';
    const equal = key.slice(0, i).map((earlier, k) => compared(earlier, k, '='));
    return [...equal, compared(column, i, `${operator}${orEqual}`)].join(' AND ');
  });
  return `(${alternatives.join(' OR ')})`;
}
