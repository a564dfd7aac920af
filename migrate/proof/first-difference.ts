/** Narrows a chunk that differs down to its first row that differs, and to the columns of that row. */
import { countOf } from '../../base/text/wording.ts';
import { rowDifference } from '../../compare/compare.ts';
import type { Chunk } from '../../compare/comparison.ts';
import { keyText } from '../../compare/table.ts';
import { quotedName } from '../../mysql/sql/quoted-name.ts';
import { onBoth, type Pair } from './proof-reader.ts';

/** `key` is null if the table has no usable primary key, or if the difference is not in a row. */
export type Finding = Readonly<{ what: string; columns: readonly string[]; key: string | null }>;

export async function differs(pair: Pair, { table, range }: Chunk): Promise<boolean> {
  const [origin, copy] = await onBoth(pair, (reader) => reader.checksum(table, range));
  return origin.text !== copy.text;
}

/** `how` completes the words "column `a` has". */
export async function firstDifference(pair: Pair, { table, range }: Chunk, how = 'another value'): Promise<Finding> {
  const hashes = table.key.length === 0 ? null : await onBoth(pair, (reader) => reader.rows(table, range));
  const first = hashes === null ? null : rowDifference(...hashes).from;
  const key = first === null ? null : keyText(table, first);
  const where = key === null ? '(the table has no usable primary key)' : `at key ${key}`;
  // The rows before the first difference are equal, so whatever differs up to there is in that row.
  const upToFirst = { after: range.after, upTo: first ?? range.upTo };
  const [origin = 0, copy = 0] =
    hashes?.map((rows) => rows.filter((row) => row.key.join() === first?.join()).length) ??
    (await onBoth(pair, async (reader) => (await reader.checksum({ ...table, columns: [] }, range)).rows));
  if (origin > copy) return { what: `it lacks ${countOf(origin - copy, 'row')} ${where}`, columns: [], key };
  if (origin < copy) return { what: `it has ${countOf(copy - origin, 'extra row')} ${where}`, columns: [], key };
  const columns: string[] = [];
  for (const column of table.columns) {
    if (await differs(pair, { table: { ...table, columns: [column] }, range: upToFirst })) columns.push(column.name);
  }
  if (columns.length === 0) return { what: `values have changed places between rows ${where}`, columns, key };
  const names = columns.map(quotedName).join(', ');
  const subject = columns.length === 1 ? `column ${names} has` : `columns ${names} have`;
  return { what: `${subject} ${how} ${where}`, columns, key };
}
