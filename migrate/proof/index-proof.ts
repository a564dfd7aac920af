// Compares what an index on an expression finds in a copy and in its origin.

import { type ComputedIndex, compareLookups } from '../../compare/computed-indexes.ts';
import { keyOf, keyText, type Table } from '../../compare/table.ts';
import { quotedName } from '../../mysql/sql/quoted-name.ts';
import type { Finding } from './first-difference.ts';
import type { Pair } from './proof-reader.ts';

/** `rows` is the table's number of rows. The result is 'unused' if MySQL uses the index for none of the lookups. */
export async function compareIndex(
  pair: Pair,
  table: Table,
  index: ComputedIndex,
  rows: number,
): Promise<Finding | 'equal' | 'unused'> {
  const result = await compareLookups(pair, table, index, rows);
  if (typeof result === 'string') return result;
  const { name, columns } = index;
  const [expected, found] = result.counts;
  const key = table.key.length === 0 ? null : keyText(table, keyOf(table, result.row));
  const named = `index ${quotedName(name)} on ${columns.map(quotedName).join(', ')}`;
  const value = key === null ? "one row's value" : `the value at key ${key}`;
  return { what: `${named} finds ${found} rows instead of ${expected} for ${value}`, columns, key };
}
