/** Copies the rows of a table from one server to another, with the bytes that they are stored in. */

import { PhxError } from '../../base/errors.ts';
import { sqlText } from '../../mysqld/sql-text.ts';
import type { ByteSession, Warning } from '../import/byte-session.ts';
import type { Report } from '../import/report.ts';
import { quoted, shown } from '../import/tokens.ts';
import { type Definition, qualified } from './definitions.ts';

const INSERT_BYTES = 1024 * 1024;
const ONE_DAY_S = 86_400;

/** With these settings, values are neither converted nor checked against stricter rules than they were stored under. */
const READING = `SET NAMES utf8mb4, character_set_results = binary, sql_mode = '', time_zone = '+00:00',
  sql_select_limit = 18446744073709551615, max_execution_time = 0, net_write_timeout = 3600, wait_timeout = ${ONE_DAY_S}`;
const WRITING = `SET NAMES binary, time_zone = '+00:00', foreign_key_checks = 0,
  sql_mode = 'NO_AUTO_VALUE_ON_ZERO,ALLOW_INVALID_DATES,NO_BACKSLASH_ESCAPES'`;

export type TableName = Readonly<{ schema: string; name: string }>;

/** `read` is the expression to select. Its value is written between `open` and `close`. */
type Column = Readonly<{ name: string; read: string; open: string; close: string }>;

export type RowCopy = Readonly<{
  from: TableName;
  to: TableName;
  columns: readonly Column[];
  /** The condition for a part of the table. */
  where?: string;
  /** Called after each INSERT with its size. It may throw to end the copy. */
  onInsert: (bytes: number, warnings: readonly Warning[]) => void;
}>;

export const prepareToRead = (session: ByteSession): Promise<unknown> => session.run(READING);
export const prepareToWrite = (session: ByteSession): Promise<unknown> => session.run(WRITING);

/** Returns the stored columns, the invisible ones among them. */
export async function columnsOf(session: ByteSession, { schema, name }: TableName): Promise<readonly Column[]> {
  const rows = await session.rows(`SELECT COLUMN_NAME, DATA_TYPE FROM information_schema.COLUMNS
    WHERE TABLE_SCHEMA = ${sqlText(schema)} AND TABLE_NAME = ${sqlText(name)} AND GENERATION_EXPRESSION = ''
    ORDER BY ORDINAL_POSITION`);
  return rows.map(([column = '', type]) => {
    const id = quoted(column);
    // MySQL prints a FLOAT with only six digits, and a label of an ENUM may look like the number of another.
    if (type === 'float') return { name: id, read: `CAST(${id} AS DOUBLE)`, open: "'", close: "'" };
    if (type === 'enum' || type === 'set') return { name: id, read: `CAST(${id} AS UNSIGNED)`, open: '', close: '' };
    return { name: id, read: id, open: type === 'json' ? "_utf8mb4'" : "'", close: "'" };
  });
}

/**
 * MySQL shows a label of an ENUM or a SET with `?` in place of each character of four bytes, so the copy's definition
 * lacks those. @throws PhxError MYSQL_UNSUITABLE if a row has such a label
 */
export async function requireLabels(session: ByteSession, table: Definition, report: Report): Promise<void> {
  for (const [, column] of table.sql.matchAll(
    /^ {2}(`(?:[^`]|``)+`) (?:enum|set)\((?:'(?:[^']|'')*',)*?'(?:[^']|'')*\?/gm,
  )) {
    const name = shown(`${qualified(table)}.${column}`);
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
  const { from, to, columns, where = 'TRUE', onInsert } = copy;
  const insert = `INSERT INTO ${qualified(to)} (${columns.map(({ name }) => name).join(', ')}) VALUES `;
  let values = '';
  let rows = 0;
  let writing = Promise.resolve();
  // The next rows are read while these are inserted.
  const flush = (): Promise<void> => {
    const [sql, before] = [insert + values, writing];
    values = '';
    writing = before.then(async () => onInsert(sql.length, await writer.run(sql)));
    writing.catch(() => {}); // The next flush, or the end, throws it.
    return before;
  };
  const selected = columns.map(({ read }) => read).join(', ') || 'NULL';
  await reader.eachRow(`SELECT ${selected} FROM ${qualified(from)} WHERE ${where}`, (row) => {
    let tuple = values === '' ? '(' : ',(';
    for (let i = 0; i < columns.length; i += 1) {
      const { open, close } = columns[i] as Column;
      const value = row[i];
      if (i > 0) tuple += ',';
      tuple += value == null ? 'NULL' : open + value.toString('latin1').replaceAll("'", "''") + close;
    }
    values += `${tuple})`;
    rows += 1;
    return values.length >= INSERT_BYTES ? flush() : undefined;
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
  const key = quoted(column);
  const [[min = '', max = ''] = []] = await session.rows(`SELECT MIN(${key}), MAX(${key}) FROM ${qualified(table)}`);
  const bound = (i: number): bigint => BigInt(min) + ((BigInt(max) - BigInt(min)) * BigInt(i)) / BigInt(count);
  // The first and the last part are open, so the parts cover the table whenever it is read.
  return Array.from({ length: count }, (_, i) =>
    [...(i === 0 ? [] : [`${key} > ${bound(i)}`]), ...(i === count - 1 ? [] : [`${key} <= ${bound(i + 1)}`])].join(
      ' AND ',
    ),
  );
}
