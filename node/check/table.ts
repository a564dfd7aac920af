/**
 * The statements that read and hash a table's rows.
 *
 * A row becomes one text. Each column adds its length and its bytes, or 'N' for NULL, or the SHA-256 of a long value.
 * The row's hash is the first 60 bits of that text's SHA-256. A chunk is described by its number of rows and the sum of
 * their hashes. A sum does not depend on the order of the rows, and equal rows do not cancel out as in an XOR.
 */

/** A virtual column is computed by the reader, so it is left out. A stored one can differ between nodes. */
export type ColumnRow = Readonly<{ name: string; type: string; charset: string | null; virtual: boolean }>;

/** Decides how a key's value is read as text and written as a literal. */
type KeyKind = 'number' | 'text' | 'bytes' | 'time';
export type KeyColumn = Readonly<{ name: string; kind: KeyKind }>;

export type Table = Readonly<{
  schema: string;
  name: string;
  columns: readonly ColumnRow[];
  /** The leading columns of the primary key that can be compared with literals. With none, the table is one chunk. */
  key: readonly KeyColumn[];
}>;

/** A key as texts: digits, a date and time, or the hex digits of UTF-8 or binary strings. */
export type KeyValue = readonly string[];
/** The rows after `after`, up to and including `upTo`. Null leaves that end open. */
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
const LONG: ReadonlySet<string> = new Set([
  ...['tinytext', 'text', 'mediumtext', 'longtext', 'tinyblob', 'blob', 'mediumblob', 'longblob', 'json'],
]);
const SPATIAL: ReadonlySet<string> = new Set([
  ...['geometry', 'point', 'linestring', 'polygon', 'multipoint', 'multilinestring', 'multipolygon'],
  ...['geomcollection', 'geometrycollection'],
]);

export const quoteName = (name: string): string => `\`${name.replaceAll('`', '``')}\``;
export const fullName = ({ schema, name }: Pick<Table, 'schema' | 'name'>): string =>
  `${quoteName(schema)}.${quoteName(name)}`;

/** `primary` lists the primary key's columns in order. `part` is the length of a prefix, or null. */
export function tableOf(
  schema: string,
  name: string,
  columns: readonly ColumnRow[],
  primary: readonly Readonly<{ name: string; part: number | null }>[],
): Table {
  const key: KeyColumn[] = [];
  for (const { name: column, part } of primary) {
    const kind = KEY_KINDS[columns.find((each) => each.name === column)?.type ?? ''];
    // The index does not sort an ENUM, a FLOAT or a prefix as a comparison with a literal does.
    if (kind === undefined || part !== null) break;
    key.push({ name: column, kind });
  }
  return { schema, name, columns, key };
}

/** The rows of two tables can be compared only if their signatures are equal. */
export const signatureOf = ({ columns, key }: Table): string => JSON.stringify([columns, key]);

/** Selects the last key of the `rows` rows that follow `after`. It finds nothing if fewer are left. */
export function boundSql(table: Table, after: KeyValue | null, rows: number): string {
  const order = table.key.map(({ name }) => quoteName(name)).join(', ');
  const where = whereOf(table, { after, upTo: null });
  return `SELECT ${keyTexts(table)} FROM ${fullName(table)} FORCE INDEX (PRIMARY)${where} ORDER BY ${order} LIMIT 1 OFFSET ${rows - 1}`;
}

/** Selects the number of rows as `n`, and the sum of their hashes as `sum`. */
export function checksumSql(table: Table, range: KeyRange): string {
  const hash = `CAST(CONV(LEFT(${digest(rowText(table))}, 15), 16, 10) AS UNSIGNED)`;
  return `SELECT COUNT(*) AS n, COALESCE(SUM(${hash}), 0) AS sum FROM ${fullName(table)}${hint(table)}${whereOf(table, range)}`;
}

/** Selects each row's key as k0, k1, …, and its hash. */
export function rowsSql(table: Table, range: KeyRange): string {
  const order = table.key.map(({ name }) => quoteName(name)).join(', ');
  return `SELECT ${keyTexts(table)}, ${digest(rowText(table))} AS hash FROM ${fullName(table)}${hint(table)}${whereOf(table, range)} ORDER BY ${order}`;
}

/** Formats a key for people, as in (17, "abc"). */
export function keyText({ key }: Pick<Table, 'key'>, value: KeyValue): string {
  const parts = value.map((text, i) => {
    if (key[i]?.kind === 'text') return JSON.stringify(Buffer.from(text, 'hex').toString('utf8'));
    return key[i]?.kind === 'bytes' ? `0x${text}` : text;
  });
  return `(${parts.join(', ')})`;
}

const digest = (text: string): string => `SHA2(${text}, 256)`;

const hint = ({ key }: Table): string => (key.length === 0 ? '' : ' FORCE INDEX (PRIMARY)');

function keyTexts({ key }: Table): string {
  return key
    .map(({ name, kind }, i) => {
      const column = quoteName(name);
      if (kind === 'text') return `HEX(CONVERT(${column} USING utf8mb4)) AS k${i}`;
      return kind === 'bytes' ? `HEX(${column}) AS k${i}` : `CAST(${column} AS CHAR) AS k${i}`;
    })
    .join(', ');
}

const KEY_SHAPES = {
  number: /^-?\d+(\.\d+)?$/,
  text: /^([0-9A-F]{2})*$/i,
  bytes: /^([0-9A-F]{2})*$/i,
  time: /^[-\d :.]+$/,
};

/** Whether a saved position can be one of this table, which may have been altered since. */
export const isKeyOf = ({ key }: Table, value: KeyValue): boolean =>
  value.length === key.length && key.every(({ kind }, i) => KEY_SHAPES[kind].test(value[i] ?? ''));

/** The value may come from the progress file, so it is checked before it goes into a statement. */
function literal({ name, kind }: KeyColumn, text: string): string {
  if (!KEY_SHAPES[kind].test(text)) throw new RangeError(`a value of ${name} is no ${kind}`);
  switch (kind) {
    case 'number':
      return text;
    case 'text':
      return `_utf8mb4 X'${text}'`;
    case 'bytes':
      return `X'${text}'`;
    case 'time':
      return `'${text}'`;
  }
}

function whereOf(table: Table, { after, upTo }: KeyRange): string {
  const parts = [
    after === null ? '' : beyond(table.key, after, '>'),
    upTo === null ? '' : `NOT ${beyond(table.key, upTo, '>')}`,
  ];
  const upper = upTo === null ? '' : first(table.key, upTo, '<=');
  const given = [...parts, upper].filter((part) => part !== '');
  return given.length === 0 ? '' : ` WHERE ${given.join(' AND ')}`;
}

/** The condition for rows after a key in index order. Its first part is redundant, but gives the optimizer a range. */
function beyond(key: readonly KeyColumn[], value: KeyValue, how: '>'): string {
  let text = '';
  for (let i = key.length - 1; i >= 0; i -= 1) {
    const column = quoteName((key[i] as KeyColumn).name);
    const constant = literal(key[i] as KeyColumn, value[i] ?? '');
    text =
      text === ''
        ? `${column} ${how} ${constant}`
        : `(${column} ${how} ${constant} OR (${column} = ${constant} AND ${text}))`;
  }
  return key.length === 1 ? `(${text})` : `(${first(key, value, '>=')} AND ${text})`;
}

function first(key: readonly KeyColumn[], value: KeyValue, how: '>=' | '<='): string {
  const [column] = key;
  return column === undefined ? '' : `${quoteName(column.name)} ${how} ${literal(column, value[0] ?? '')}`;
}

function rowText({ columns }: Table): string {
  const parts = columns.filter(({ virtual }) => !virtual).map(columnText);
  return parts.length === 0 ? `''` : `CONCAT(${parts.join(`, ',', `)})`;
}

function columnText({ name, type }: ColumnRow): string {
  const column = quoteName(name);
  if (LONG.has(type)) return `IFNULL(${digest(column)}, 'N')`;
  if (SPATIAL.has(type)) return `IFNULL(CONCAT(ST_SRID(${column}), ':', ${digest(`ST_AsWKB(${column})`)}), 'N')`;
  if (type === 'vector') return `IFNULL(${digest(`VECTOR_TO_STRING(${column})`)}, 'N')`;
  // MySQL prints only six digits of a FLOAT, which has more.
  const exact = type === 'float' ? `CAST(${column} AS DOUBLE)` : column;
  const bytes = `CAST(${exact} AS BINARY)`;
  return `IFNULL(CONCAT(LENGTH(${bytes}), ':', ${bytes}), 'N')`;
}
