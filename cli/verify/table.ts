/**
 * What of a table is compared, and the statements that read it. Pure.
 *
 * A row is one text: of each column its bytes with their length before them ('N': null), of a long one the SHA-256. Its hash is the
 * first 60 bits of that text's SHA-256 (9.7 knows MD5 only with a component); a chunk is the number of its rows and the sum of their
 * hashes, so that the order in which they are read does not matter and equal rows do not cancel out, as they do in an exclusive or.
 */

/** A virtual column is computed by the reader, so it is left out. A stored one can differ between nodes. */
export type ColumnRow = Readonly<{ name: string; type: string; charset: string | null; virtual: boolean }>;

/** How a value of the key is read as text, and written as a literal. */
type KeyKind = 'number' | 'text' | 'bytes' | 'time';
export type KeyColumn = Readonly<{ name: string; kind: KeyKind }>;

export type Table = Readonly<{
  schema: string;
  name: string;
  columns: readonly ColumnRow[];
  /** The primary key, as far as its values can be compared with literals; empty: read in one piece. */
  key: readonly KeyColumn[];
}>;

/** Values of the key as text: digits, date and time, or hex digits of UTF-8 and bytes. */
export type KeyValue = readonly string[];
/** Rows behind `after` up to and with `upTo`; null: from the first, to the last. */
export type KeyRange = Readonly<{ after: KeyValue | null; upTo: KeyValue | null }>;

const KEY_KINDS: Readonly<Record<string, KeyKind>> = {
  ...{ tinyint: 'number', smallint: 'number', mediumint: 'number', int: 'number', bigint: 'number', decimal: 'number' },
  ...{ year: 'number', char: 'text', varchar: 'text', binary: 'bytes', varbinary: 'bytes' },
  ...{ date: 'time', datetime: 'time', timestamp: 'time', time: 'time' },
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

/** `primary`: columns of the primary key in order, `part` the length where only a prefix is in it. */
export function tableOf(
  schema: string,
  name: string,
  columns: readonly ColumnRow[],
  primary: readonly Readonly<{ name: string; part: number | null }>[],
): Table {
  const key: KeyColumn[] = [];
  for (const { name: column, part } of primary) {
    const kind = KEY_KINDS[columns.find((each) => each.name === column)?.type ?? ''];
    // From here on the order of the key is not one that literals are compared in (ENUM, FLOAT, the first bytes of a TEXT).
    if (kind === undefined || part !== null) break;
    key.push({ name: column, kind });
  }
  return { schema, name, columns, key };
}

/** Two nodes whose tables have different ones hold different tables. */
export const signatureOf = ({ columns, key }: Table): string => JSON.stringify([columns, key]);

/** The last key of the next `rows` rows behind `after`; no row: fewer are left. */
export function boundSql(table: Table, after: KeyValue | null, rows: number): string {
  const order = table.key.map(({ name }) => quoteName(name)).join(', ');
  const where = whereOf(table, { after, upTo: null });
  return `SELECT ${keyTexts(table)} FROM ${fullName(table)} FORCE INDEX (PRIMARY)${where} ORDER BY ${order} LIMIT 1 OFFSET ${rows - 1}`;
}

/** One row: `n`, the number of rows, and `sum`, of their hashes. */
export function checksumSql(table: Table, range: KeyRange): string {
  const hash = `CAST(CONV(LEFT(${digest(rowText(table))}, 15), 16, 10) AS UNSIGNED)`;
  return `SELECT COUNT(*) AS n, COALESCE(SUM(${hash}), 0) AS sum FROM ${fullName(table)}${hint(table)}${whereOf(table, range)}`;
}

/** Each row: its key as k0, k1, …, and its hash. */
export function rowsSql(table: Table, range: KeyRange): string {
  const order = table.key.map(({ name }) => quoteName(name)).join(', ');
  return `SELECT ${keyTexts(table)}, ${digest(rowText(table))} AS hash FROM ${fullName(table)}${hint(table)}${whereOf(table, range)} ORDER BY ${order}`;
}

/** For people: (17, "abc"). */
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

/** What is not what it should be must not get into a statement, wherever it was read from. */
function literal({ name, kind }: KeyColumn, text: string): string {
  const shape = {
    number: /^-?\d+(\.\d+)?$/,
    text: /^([0-9A-F]{2})*$/i,
    bytes: /^([0-9A-F]{2})*$/i,
    time: /^[-\d :.]+$/,
  };
  if (!shape[kind].test(text)) throw new RangeError(`${JSON.stringify(text)} is no ${kind} of ${name}`);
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

/** Beyond a key, in the order of the index; the first condition is for the optimizer, which makes no range of the rest. */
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
  // FLOAT is shown with six digits and has more.
  const exact = type === 'float' ? `CAST(${column} AS DOUBLE)` : column;
  const bytes = `CAST(${exact} AS BINARY)`;
  return `IFNULL(CONCAT(LENGTH(${bytes}), ':', ${bytes}), 'N')`;
}
