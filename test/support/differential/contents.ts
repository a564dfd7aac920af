// Reads everything that a client can see of a schema's tables, through each of their indexes.

import { WORDS } from './statements.ts';

export type Query = (sql: string) => Promise<readonly Record<string, unknown>[]>;

export type Contents = Readonly<{
  /** The definition and the rows of each table. */
  tables: Record<string, string>;
  /** Each row that an index lacks, or finds although a scan of the table does not. */
  indexFaults: string[];
}>;

/** The schemas of the wide scenarios begin with this. */
export const WIDE = 'wide';

/** A session's settings decide whether MySQL stores needless quotes, and whether it repeats a default. */
export const withoutSpelling = (definition: string): string =>
  definition
    .replaceAll(/`| ROW_FORMAT=DYNAMIC| COLLATE (latin1_swedish_ci|utf8mb4_0900_ai_ci|\w+(?<!utf8mb4)_general_ci)/g, '')
    .replaceAll(' CHARACTER SET utf8mb4', definition.includes('CHARSET=utf8mb4') ? '' : '$&');

export async function contentsOf(query: Query, schema: string): Promise<Contents> {
  const contents: Contents = { tables: {}, indexFaults: [] };
  const read = async (sql: string) => (await query(sql)).map((row) => JSON.stringify(Object.values(row))).sort();
  const isWide = schema.startsWith(WIDE);
  const inSchema = `WHERE TABLE_SCHEMA = '${schema}'`;
  for (const { name } of await query(`SELECT TABLE_NAME AS name FROM information_schema.TABLES ${inSchema}`)) {
    const table = `${schema}.${name}`;
    const [shown] = await query(`SHOW CREATE TABLE ${table}`);
    // An insert that is rolled back uses up AUTO_INCREMENT values on the master only.
    const definition = String(shown?.['Create Table']).replace(/ AUTO_INCREMENT=\d+/, '');
    contents.tables[`the definition of ${table}`] = isWide ? withoutSpelling(definition) : definition;
    const columns = isWide ? await storedColumns(query, schema, name) : '*';
    contents.tables[`the rows of ${table}`] = (await read(`SELECT ${columns} FROM ${table} USE INDEX ()`)).join(' ');
    const indexes = await query(`SELECT INDEX_NAME AS name, INDEX_TYPE AS type, COLUMN_NAME AS col, EXPRESSION AS expr
      FROM information_schema.STATISTICS ${inSchema} AND TABLE_NAME = '${name}' AND SEQ_IN_INDEX = 1
      ${isWide ? "AND IS_VISIBLE = 'YES'" : ''}`);
    for (const index of indexes) {
      if (isWide && /^x\d$/.test(String(index['name']))) {
        contents.tables[`the entries of index ${index['name']} of ${table}`] = await lookUpAll(query, table, index);
        continue;
      }
      for (const [condition, inScan = condition] of conditionsOf(index)) {
        const found = await read(`SELECT * FROM ${table} FORCE INDEX (\`${index['name']}\`) WHERE ${condition}`);
        const scanned = await read(`SELECT * FROM ${table} USE INDEX () WHERE ${inScan}`);
        const where = `index ${index['name']} of ${table}, read with ${condition},`;
        contents.indexFaults.push(
          ...without(scanned, found).map((row) => `${where} lacks ${row}`),
          ...without(found, scanned).map((row) => `${where} wrongly finds ${row}`),
        );
      }
    }
  }
  return contents;
}

/** A virtual column is computed by the reader, with the settings of whichever session has opened the table. */
async function storedColumns(query: Query, schema: string, table: unknown): Promise<string> {
  const columns = await query(`SELECT COLUMN_NAME AS name FROM information_schema.COLUMNS
    WHERE TABLE_SCHEMA = '${schema}' AND TABLE_NAME = '${table}' AND NOT (EXTRA LIKE 'VIRTUAL%' AND COLUMN_NAME RLIKE '^c[0-9]$')
    ORDER BY ORDINAL_POSITION`);
  return columns.map(({ name }) => `\`${name}\``).join(', ');
}

/** Reads an index of the wide scenarios in its order, and looks up each row's value in it. */
async function lookUpAll(query: Query, table: string, { name, col, expr }: Record<string, unknown>): Promise<string> {
  const part = col ?? String(expr).replaceAll(/\\(.)/g, '$1');
  const ask = (sql: string): ReturnType<Query> => query(sql).catch(({ errno }) => [{ errno }]);
  const through = `SELECT id FROM ${table} FORCE INDEX (${name})`;
  const found = [await ask(`${through} ORDER BY ${part}, id`)];
  for (const { value } of await ask(`SELECT DISTINCT QUOTE(${part}) AS value FROM ${table} USE INDEX () ORDER BY 1`)) {
    const literal = String(value).replace(/^'(-?[\d.]+)'$/, '$1');
    found.push(await ask(`${through} WHERE ${part} <=> ${literal} ORDER BY id + 0`));
  }
  return JSON.stringify(found);
}

/** Conditions that make MySQL use the index and together find all its entries. A second one does the same in a scan. */
function conditionsOf({ type, col, expr }: Record<string, unknown>): [string, string?][] {
  if (type === 'FULLTEXT')
    return WORDS.map((word) => [`MATCH (${col}) AGAINST ('${word}' IN BOOLEAN MODE)`, `${col} LIKE '%${word}%'`]);
  if (type === 'SPATIAL') return [[`MBRIntersects(${col}, ST_MakeEnvelope(POINT(-999, -999), POINT(999, 999)))`]];
  if (String(expr).includes('array')) return [["JSON_OVERLAPS(j, '[10, 11, 12, 13]')"]];
  const part = col ?? expr;
  return [[`${part} IS NULL`], [`${part} >= ${col === 's' ? "''" : -999}`]];
}

/** Takes each of `others` out of `items` once, because a table without a key can hold a row several times. */
function without(items: readonly string[], others: readonly string[]): string[] {
  const counts = new Map<string, number>();
  for (const other of others) counts.set(other, (counts.get(other) ?? 0) + 1);
  return items.filter((item) => (counts.set(item, (counts.get(item) ?? 0) - 1).get(item) as number) < 0);
}

/**
 * Describes the first way in which a copy is worse than the master, or returns null. MySQL can leave rows out of the
 * master's own FULLTEXT index, and a copy whose index has them is not at fault.
 */
export function differenceOf(master: Contents, copy: Contents): string | null {
  const name = Object.keys({ ...master.tables, ...copy.tables }).find(
    (each) => master.tables[each] !== copy.tables[each],
  );
  if (name !== undefined) return `${name} differ\n  master: ${master.tables[name]}\n  copy:   ${copy.tables[name]}`;
  return without(copy.indexFaults, master.indexFaults)[0] ?? null;
}
