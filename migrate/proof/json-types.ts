/** Compares the types of the values inside JSON documents, which their text does not show. */

import type { Chunk } from '../../compare/comparison.ts';
import { type ColumnRow, fullName } from '../../compare/table.ts';
import { quotedName } from '../../mysql/sql/quoted-name.ts';
import type { ProofReader } from './proof-reader.ts';

/**
 * Returns the chunk with the types of each JSON column in place of its columns, or null if it has no JSON. With
 * `unequal`, it hides the changes after which MySQL still takes two documents for equal.
 */
export function jsonTypesIn({ table, range }: Chunk, changes: 'all' | 'unequal'): Chunk | null {
  const typeOf = (value: string): string =>
    changes === 'all'
      ? `JSON_TYPE(${value})`
      : `JSON_TYPE(${value}) IN ('DATE', 'TIME', 'DATETIME', 'TIMESTAMP', 'BLOB', 'BIT', 'OPAQUE')`;
  const columns = table.columns.flatMap((column): readonly ColumnRow[] => {
    if (column.type !== 'json') return [];
    const document = `${quotedName(table.name)}.${quotedName(column.name)}`;
    const sumAt = (path: string): string => `(SELECT SUM(CRC32(CONCAT(n, ${typeOf('v')})))
      FROM JSON_TABLE(${document}, '${path}' COLUMNS (n FOR ORDINALITY, v JSON PATH '$')) AS phxsql_values)`;
    const sql = `CRC32(CONCAT_WS(',', ${typeOf(document)}, ${sumAt('$**.*')}, ${sumAt('$**[*]')}))`;
    return [{ ...column, type: 'bigint', sql }];
  });
  return columns.length === 0 ? null : { table: { ...table, columns }, range };
}

/** Without a primary key, or a unique one that serves as such, an applier finds a row by all its values. */
export async function isFoundByValues(reader: ProofReader, { table }: Chunk): Promise<boolean> {
  const [columns = []] = await reader.read(table, [`SHOW COLUMNS FROM ${fullName(table)}`]);
  return !columns.some((column) => column['Key'] === 'PRI');
}
