/**
 * Reads what information_schema and SHOW CREATE TABLE print inexactly. They give a FLOAT's default only six digits, and
 * show a character beyond U+FFFF in an ENUM or SET as `?`. MySQL prints the statements that it composes for the binlog
 * in the same way, so a replica can have what the master only seems to have. No row is read, and none has to exist.
 */

import { quotedName } from '../mysql/sql/quoted-name.ts';
import type { Definition, ShownColumn } from './definition.ts';
import type { NodeReader } from './node-reader.ts';
import { fullName, type Table } from './table.ts';

const hasInexactDefault = ({ type, literal }: ShownColumn): boolean =>
  type.startsWith('float') && Number(literal) !== 0;

/** Returns the numbers that stand for the members with a `?`. */
function inexactMembers({ type }: ShownColumn): readonly bigint[] {
  if (!/^(enum|set)\(.*\?/s.test(type)) return [];
  const numberOf = (i: number): bigint => (type.startsWith('set') ? 1n << BigInt(i) : BigInt(i + 1));
  return (type.match(/'(?:[^']|'')*'/g) ?? []).flatMap((member, i) => (member.includes('?') ? numberOf(i) : []));
}

export const isInexact = (column: ShownColumn): boolean =>
  hasInexactDefault(column) || inexactMembers(column).length > 0;

/** Maps the name of each part, such as "default of column `price`", to its exact value. */
export async function exactParts(
  reader: NodeReader,
  table: Table,
  columns: readonly ShownColumn[],
): Promise<Definition> {
  const [floats, lists] = [columns.filter(hasInexactDefault), columns.filter((each) => !hasInexactDefault(each))];
  const results = await reader.read(table, [
    ...lists.map((column) => membersSql(table, column)),
    ...(floats.length === 0 ? [] : [defaultsSql(table, floats)]),
  ]);
  const [defaults] = results[lists.length] ?? [];
  return new Map([
    ...lists.map(({ name }, i) => [`members of column ${quotedName(name)}`, JSON.stringify(results[i])] as const),
    ...floats.map(({ name }, i) => [`default of column ${quotedName(name)}`, String(defaults?.[`v${i}`])] as const),
  ]);
}

/** Gives one row, with NULL in each of the table's columns. */
const noRowOf = (table: Table): string => `(SELECT 1) AS one LEFT JOIN ${fullName(table)} AS own ON FALSE`;

/** DEFAULT() of a NOT NULL column is NULL in such a row. With the LIMIT, MySQL copies it into a table with the same defaults. */
function defaultsSql(table: Table, columns: readonly ShownColumn[]): string {
  const copied = columns.map(({ name }, i) => `own.${quotedName(name)} AS c${i}`);
  const defaults = columns.map((_, i) => `CAST(CAST(DEFAULT(c${i}) AS JSON) AS CHAR) AS v${i}`);
  return `SELECT ${defaults.join(', ')} FROM (SELECT ${copied.join(', ')} FROM ${noRowOf(table)} LIMIT 1) AS copied`;
}

/**
 * A recursive query stores its later rows in the column types of its first, which turns numbers into members. MySQL 8.0
 * and 8.4 make a VARCHAR of that column, so they return the numbers.
 */
function membersSql(table: Table, column: ShownColumn): string {
  const numbers = `JSON_TABLE('[${inexactMembers(column).join()}]', '$[*]'
    COLUMNS (place FOR ORDINALITY, n BIGINT UNSIGNED PATH '$')) AS numbers`;
  return `SELECT HEX(v) AS v FROM (WITH RECURSIVE members (i, v) AS (
      SELECT 0, own.${quotedName(column.name)} FROM ${noRowOf(table)}
      UNION ALL SELECT place, n FROM members, ${numbers} WHERE i = 0
    ) SELECT i, v FROM members) AS listed WHERE i > 0 ORDER BY i`;
}
