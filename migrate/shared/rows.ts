/** Copies the rows of a table from one server to another, with the bytes that they are stored in. */

import { PhxError } from '../../base/errors.ts';
import { quotedName } from '../../mysql/sql/quoted-name.ts';
import { utf8Of } from '../../mysql/sql/token-edits.ts';
import { sqlText } from '../../mysqld/sql-text.ts';
import type { ByteSession, RawRow, Warning } from './byte-session.ts';
import { type Definition, qualified } from './definitions.ts';
import { jsonSql, jsonTypesOf } from './json-value.ts';
import type { Report } from './report.ts';
import { zoneOf } from './time-zones.ts';

const INSERT_BYTES = 1024 * 1024;
const ONE_DAY_S = 86_400;
/** Each JSON_TABLE in an INSERT has a temporary table until the statement ends. */
const JSON_TABLE_BYTES = 16 * 1024;

/** Values are not converted. */
const READING = `SET NAMES utf8mb4, character_set_results = binary, time_zone = '+00:00',
  net_write_timeout = 3600, wait_timeout = ${ONE_DAY_S}`;
/**
 * MySQL parses a table's expressions again in the session that opens it. So this one must read text as a client usually
 * does: with NO_BACKSLASH_ESCAPES or a binary character set, generated columns would get other values.
 */
const WRITING = `SET NAMES utf8mb4, time_zone = '+00:00', foreign_key_checks = 0, wait_timeout = ${ONE_DAY_S}`;
/** Values are not checked against stricter rules than they may have been stored under. */
const LENIENT_MODES = ['NO_AUTO_VALUE_ON_ZERO', 'ALLOW_INVALID_DATES'];
/** These modes change the result of an expression, and leave a stored value as it is. */
const EXPRESSION_MODES = ['NO_UNSIGNED_SUBTRACTION', 'TIME_TRUNCATE_FRACTIONAL'];

/** The defaults of the sessions that wrote the original rows. */
export type SessionDefaults = Readonly<{ modes: readonly string[]; timeZone: string }>;

export type TableName = Readonly<{ schema: string; name: string }>;

type Column = Readonly<{ name: string; type: string }>;

export type RowCopy = Readonly<{
  from: TableName;
  to: TableName;
  columns: readonly Column[];
  /** The condition for a part of the table. */
  where?: string;
  /** The result of offsetOfRows. */
  offset: string | null;
  /** Called after each INSERT with its size. It may throw to end the copy. */
  onInsert: (bytes: number, warnings: readonly Warning[]) => void;
}>;

export async function sessionDefaultsOf(session: ByteSession): Promise<SessionDefaults> {
  const [[mode = '', timeZone = ''] = []] = await session.rows('SELECT @@GLOBAL.sql_mode, @@GLOBAL.time_zone');
  return { modes: mode.split(',').filter((each) => EXPRESSION_MODES.includes(each)), timeZone };
}

export const prepareToRead = (session: ByteSession, { modes }: SessionDefaults): Promise<unknown> =>
  session.run(`${READING}, sql_mode = '${modes.join()}'`);
export const prepareToWrite = (session: ByteSession, { modes }: SessionDefaults): Promise<unknown> =>
  session.run(`${WRITING}, sql_mode = '${[...LENIENT_MODES, ...modes].join()}'`);

/** Returns the stored columns, the invisible ones among them. */
export async function columnsOf(session: ByteSession, { schema, name }: TableName): Promise<readonly Column[]> {
  const rows = await session.rows(`SELECT COLUMN_NAME, DATA_TYPE FROM information_schema.COLUMNS
    WHERE TABLE_SCHEMA = ${sqlText(schema)} AND TABLE_NAME = ${sqlText(name)} AND GENERATION_EXPRESSION = ''
    ORDER BY ORDINAL_POSITION`);
  return rows.map(([column = '', type = '']) => ({ name: quotedName(column), type }));
}

/** Returns what to select for a writer whose time zone is `minutes` ahead of UTC. A JSON column gives two values. */
function selected({ name, type }: Column, minutes: number): string {
  // MySQL prints a FLOAT with only six digits, and a label of an ENUM may look like the number of another.
  if (type === 'float') return `CAST(${name} AS DOUBLE)`;
  if (type === 'enum' || type === 'set') return `CAST(${name} AS UNSIGNED)`;
  if (type === 'timestamp' && minutes !== 0) return `IFNULL(${name} + INTERVAL ${minutes} MINUTE, ${name})`;
  return type === 'json' ? `${name}, ${jsonTypesOf(`copied.${name}`)}` : name;
}

function tupleOf(row: RawRow, columns: readonly Column[]): string {
  let tuple = '(';
  let at = 0;
  for (const { type } of columns) {
    if (at > 0) tuple += ',';
    const value = row[at]?.toString('latin1');
    if (value === undefined) tuple += 'NULL';
    else if (type === 'json') tuple += jsonSql(value, String(row[at + 1]));
    else if (type === 'enum' || type === 'set' || type === 'int' || type === 'bigint') tuple += value;
    else tuple += `_binary${sqlText(value)}`;
    at += type === 'json' ? 2 : 1;
  }
  return `${tuple})`;
}

/**
 * MySQL shows a label of an ENUM or a SET with `?` in place of each character of four bytes, so the copy's definition
 * lacks those. @throws PhxError MYSQL_UNSUITABLE if a row has such a label
 */
export async function requireLabels(session: ByteSession, table: Definition, report: Report): Promise<void> {
  for (const [, column] of table.sql.matchAll(
    /^ {2}(`(?:[^`]|``)+`) (?:enum|set)\((?:'(?:[^']|'')*',)*?'(?:[^']|'')*\?/gm,
  )) {
    const name = utf8Of(`${qualified(table)}.${column}`);
    const text = `CONVERT(${column} USING utf8mb4)`;
    const lost = await session.rows(
      `SELECT 1 FROM ${qualified(table)} WHERE LENGTH(${text}) <> LENGTH(CONVERT(${text} USING utf8mb3)) LIMIT 1`,
    );
    if (lost.length > 0) {
      throw new PhxError(
        'MYSQL_UNSUITABLE',
        `Cannot copy ${name}, because MySQL does not show labels such as an emoji.`,
        {
          hint: 'Make it a VARCHAR column first, or use a physical copy.',
        },
      );
    }
    report.warn(`${name} has a label with a question mark. If that stands for an emoji, correct it with ALTER TABLE.`);
  }
}

/** Returns the number of rows. The sessions must have been prepared. */
export async function copyRows(reader: ByteSession, writer: ByteSession, copy: RowCopy): Promise<number> {
  const { from, where = 'TRUE', offset } = copy;
  if (offset === null) return await copyInZone(reader, writer, copy, 0);
  let rows = 0;
  for (const [minutes] of await reader.rows(`SELECT DISTINCT ${offset} FROM ${qualified(from)} WHERE ${where}`)) {
    await writer.run(`SET time_zone = '${zoneOf(Number(minutes))}'`);
    rows += await copyInZone(
      reader,
      writer,
      { ...copy, where: `${where} AND ${offset} = ${minutes}` },
      Number(minutes),
    );
  }
  await writer.run("SET time_zone = '+00:00'");
  return rows;
}

async function copyInZone(reader: ByteSession, writer: ByteSession, copy: RowCopy, minutes: number): Promise<number> {
  const { from, to, columns, where = 'TRUE', onInsert } = copy;
  const hasJson = columns.some(({ type }) => type === 'json');
  const bytesMax = Math.min(INSERT_BYTES, Number((await writer.rows('SELECT @@max_allowed_packet'))[0]?.[0]) / 2);
  const insert = `INSERT INTO ${qualified(to)} (${columns.map(({ name }) => name).join(', ')}) VALUES `;
  let values = '';
  let bytes = 0;
  let rows = 0;
  let writing = Promise.resolve();
  // The next rows are read while these are inserted.
  const flush = (): Promise<void> => {
    const [sql, before] = [insert + values, writing];
    values = '';
    bytes = 0;
    writing = before.then(async () => onInsert(sql.length, await writer.run(sql)));
    writing.catch(() => {}); // The next flush, or the end, throws it.
    return before;
  };
  const list = columns.map((column) => selected(column, minutes)).join(', ') || 'NULL';
  await reader.eachRow(`SELECT ${list} FROM ${qualified(from)} AS copied WHERE ${where}`, (row) => {
    const tuple = tupleOf(row, columns);
    const size = tuple.length + (hasJson ? (tuple.split('JSON_TABLE(').length - 1) * JSON_TABLE_BYTES : 0);
    const flushed = values !== '' && bytes + size > bytesMax ? flush() : undefined;
    values += values === '' ? tuple : `,${tuple}`;
    bytes += size;
    rows += 1;
    return flushed;
  });
  if (values !== '') await flush();
  await writing;
  return rows;
}

/** Returns conditions that divide a table into about `count` parts, if its primary key begins with an integer. */
export async function partsOf(session: ByteSession, table: TableName, count: number): Promise<readonly string[]> {
  if (count < 2) return ['TRUE'];
  const ofTable = `TABLE_SCHEMA = ${sqlText(table.schema)} AND TABLE_NAME = ${sqlText(table.name)}`;
  const [[column] = []] = await session.rows(`SELECT COLUMN_NAME FROM information_schema.COLUMNS
    WHERE ${ofTable} AND DATA_TYPE IN ('tinyint', 'smallint', 'mediumint', 'int', 'bigint') AND COLUMN_NAME IN (
      SELECT COLUMN_NAME FROM information_schema.STATISTICS WHERE ${ofTable} AND INDEX_NAME = 'PRIMARY' AND SEQ_IN_INDEX = 1)`);
  if (column === undefined) return ['TRUE'];
  const key = quotedName(column);
  const [[min = '', max = ''] = []] = await session.rows(`SELECT MIN(${key}), MAX(${key}) FROM ${qualified(table)}`);
  const bound = (i: number): bigint => BigInt(min) + ((BigInt(max) - BigInt(min)) * BigInt(i)) / BigInt(count);
  // The first and the last part are open, so the parts cover the table whenever it is read.
  return Array.from({ length: count }, (_, i) =>
    [...(i === 0 ? [] : [`${key} > ${bound(i)}`]), ...(i === count - 1 ? [] : [`${key} <= ${bound(i + 1)}`])].join(
      ' AND ',
    ),
  );
}

/** Builds the histograms that the table has on the reader's server. */
export async function copyHistograms(
  reader: ByteSession,
  writer: ByteSession,
  from: TableName,
  to: TableName,
): Promise<void> {
  const histograms =
    await reader.rows(`SELECT COLUMN_NAME, HISTOGRAM->>'$."number-of-buckets-specified"', HISTOGRAM->>'$."auto-update"'
    FROM information_schema.COLUMN_STATISTICS WHERE SCHEMA_NAME = ${sqlText(from.schema)} AND TABLE_NAME = ${sqlText(from.name)}`);
  for (const [column = '', buckets, isAutomatic] of histograms) {
    await writer.rows(`ANALYZE TABLE ${qualified(to)} UPDATE HISTOGRAM ON ${quotedName(column)} WITH ${buckets} BUCKETS
      ${isAutomatic === 'true' ? 'AUTO UPDATE' : ''}`);
  }
}
