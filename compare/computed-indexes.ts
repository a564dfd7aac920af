/**
 * Compares what the indexes on expressions and on virtual columns find. Their entries were computed by the session that
 * wrote each row, so they can differ although the rows and the definitions are equal. SQL cannot read those entries.
 * So all servers look up the values of a sample of the rows.
 */

import { quotedName } from '../mysql/sql/quoted-name.ts';
import { elementsOf, SHOWN_MODE } from '../mysql/sql/shown-table.ts';
import { utf8Of } from '../mysql/sql/token-edits.ts';
import { type Token, textOf, tokensOf } from '../mysql/sql/tokenizer.ts';
import type { Row } from './dictionary.ts';
import type { NodeReader } from './node-reader.ts';
import { fullName, keyTexts, type Table } from './table.ts';

const SAMPLE_ROWS = 200;
/** No index holds more of a value. */
const VALUE_BYTES_MAX = 3072;
const NUMBERS: ReadonlySet<unknown> = new Set(['INTEGER', 'UNSIGNED INTEGER', 'DECIMAL', 'DOUBLE', 'BOOLEAN']);

/** `isArray` marks the JSON array of a multi-valued index. */
type KeyPart = Readonly<{ sql: string; isArray: boolean }>;
export type ComputedIndex = Readonly<{ name: string; columns: readonly string[]; parts: readonly KeyPart[] }>;

/** Finds those indexes in what SHOW CREATE TABLE says. No query can name an invisible one. */
export function computedIndexes(createTable: string): readonly ComputedIndex[] {
  const sql = Buffer.from(createTable);
  const elements = elementsOf([...tokensOf(sql, SHOWN_MODE)]);
  const has = (tokens: readonly Token[], word: string): boolean => tokens.some(({ key }) => key === word);
  const nameOf = (token?: Token): string => utf8Of(textOf(sql, token, SHOWN_MODE));
  const sqlOf = (tokens: readonly Token[]): string => sql.toString('utf8', tokens[0]?.from, tokens.at(-1)?.to);
  const virtual = elements.filter((element) => has(element, 'VIRTUAL')).map(([name]) => nameOf(name));
  const partOf = (tokens: readonly Token[]): KeyPart => {
    const last = (word: string): number => tokens.findLastIndex(({ key }) => key === word);
    if (tokens[0]?.key !== '(') return { sql: sqlOf(tokens.slice(0, 1)), isArray: false };
    // A multi-valued part has the form (cast(EXPRESSION as TYPE array)).
    const isArray = has(tokens, 'ARRAY');
    return { sql: sqlOf(isArray ? tokens.slice(3, last('AS')) : tokens.slice(0, last(')') + 1)), isArray };
  };
  return elements.flatMap((element) => {
    const [word, name] = element.slice(element[0]?.key === 'UNIQUE' ? 1 : 0);
    if (word?.key !== 'KEY' || has(element, 'INVISIBLE')) return [];
    const parts = elementsOf(element);
    const computed = parts.filter(([first]) => first?.key === '(' || virtual.includes(nameOf(first))).flat();
    const columns = [...new Set(computed.filter(({ kind }) => kind === 'name').map(nameOf))];
    return computed.length === 0 ? [] : [{ name: nameOf(name), columns, parts: parts.map(partOf) }];
  });
}

/** A row of the sample, and the number of rows that each reader finds for its value. */
export type UnequalLookup = Readonly<{ row: Row; counts: readonly number[] }>;

/**
 * Returns the first lookup whose results differ, or 'unused' if MySQL uses the index for none of them. The sample comes
 * from the first reader. `rows` is the table's number of rows.
 */
export async function compareLookups(
  readers: readonly [NodeReader, ...NodeReader[]],
  table: Table,
  { name, parts }: ComputedIndex,
  rows: number,
): Promise<UnequalLookup | 'equal' | 'unused'> {
  // All are waited for even if one fails, so that no statement is still running afterwards.
  const onAll = async (statements: readonly string[]) => {
    const results = readers.map((reader) => reader.read(table, statements));
    await Promise.allSettled(results);
    return await Promise.all(results);
  };
  const [sample = []] = await readers[0].read(table, [sampleSql(table, parts, rows)]);
  const count = `SELECT COUNT(*) AS n FROM ${fullName(table)} FORCE INDEX (${quotedName(name)})`;
  const rowsByLookup = Map.groupBy(
    sample,
    (row) => `${count} WHERE ${parts.map((part, i) => conditionOf(part, String(row[`part${i}`]))).join(' AND ')}`,
  );
  const all = [...rowsByLookup.keys()];
  const plans = await onAll(all.map((sql) => `EXPLAIN FORMAT=TRADITIONAL ${sql}`));
  const lookups = all.filter((_, i) => plans.every((plan) => usesAllParts(plan[i]?.[0] ?? {}, parts)));
  if (lookups.length === 0) return all.length === 0 ? 'equal' : 'unused';
  const results = await onAll(lookups);
  for (const [i, sql] of lookups.entries()) {
    const counts = results.map((found) => Number(found[i]?.[0]?.['n']));
    if (new Set(counts).size > 1) return { row: rowsByLookup.get(sql)?.[0] ?? {}, counts };
  }
  return 'equal';
}

/** Any other plan says nothing about the computed entries, and hundreds of its scans would take very long. */
function usesAllParts({ type, ref }: Readonly<Record<string, unknown>>, parts: readonly KeyPart[]): boolean {
  // There is no plan if the optimizer has already found nothing in a unique index.
  if (type === null) return true;
  if (type === 'range') return parts.some(({ isArray }) => isArray);
  return ref === parts.map(() => 'const').join();
}

/** Selects the key of some rows, and the type, the character set and the bytes of each part's value. */
function sampleSql(table: Table, parts: readonly KeyPart[], rows: number): string {
  const values = parts.map(({ sql, isArray }) => (isArray ? `JSON_EXTRACT(${sql}, '$[0]')` : sql));
  const described = values.map(
    (value, i) =>
      `CONCAT_WS(',', JSON_TYPE(JSON_EXTRACT(JSON_ARRAY(${value}), '$[0]')), CHARSET(CONCAT(${value})), HEX(CONCAT(${value}))) AS part${i}`,
  );
  const conditions = [
    `RAND(1) * ${rows} < ${SAMPLE_ROWS}`,
    ...values.map((value) => `LENGTH(${value}) <= ${VALUE_BYTES_MAX}`),
  ];
  const selected = [...(table.key.length === 0 ? [] : [keyTexts(table)]), ...described];
  return `SELECT ${selected.join(', ')} FROM ${fullName(table)} WHERE ${conditions.join(' AND ')} LIMIT ${2 * SAMPLE_ROWS}`;
}

/** MySQL uses an index on an expression only if the other operand is a constant of the same type. */
function conditionOf({ sql, isArray }: KeyPart, described: string): string {
  const [type, charset, hex = ''] = described.split(',');
  const text = `_${charset} X'${hex}'`;
  if (isArray) return `JSON_CONTAINS(${sql}, CAST(${text} AS JSON))`;
  const digits = Buffer.from(hex, 'hex').toString();
  if (!NUMBERS.has(type) || !/^[-+\d.e]+$/.test(digits)) return `${sql} = ${text}`;
  return `${sql} = ${type === 'DOUBLE' && !digits.includes('e') ? `${digits}e0` : digits}`;
}
