/**
 * The parts of a table's definition that `phxsql verify` compares, and the statements that read them.
 *
 * They come from information_schema. SHOW CREATE TABLE would report differences that are none: it has the next
 * AUTO_INCREMENT value, and it repeats a collation or not depending on how the table was created.
 */
import { fullName, quoteName } from './table.ts';

/** Maps a part, such as "index `by_name`", to its description. */
export type Definition = ReadonlyMap<string, string>;

type Part = Readonly<{ kind: string; from: string; name: string; order: string; facts: string; schemaColumn?: string }>;

const PARTS: readonly Part[] = [
  { kind: 'options', from: 'TABLES', name: `''`, order: '0', facts: 'ENGINE, TABLE_COLLATION' },
  {
    kind: 'column',
    from: 'COLUMNS',
    name: 'COLUMN_NAME',
    order: 'ORDINAL_POSITION',
    facts: 'COLUMN_TYPE, COLLATION_NAME, IS_NULLABLE, COLUMN_DEFAULT, EXTRA, GENERATION_EXPRESSION, SRS_ID',
  },
  {
    kind: 'index',
    from: 'STATISTICS',
    name: 'INDEX_NAME',
    order: 'SEQ_IN_INDEX',
    facts: 'INDEX_TYPE, COLUMN_NAME, NON_UNIQUE, SUB_PART, COLLATION, IS_VISIBLE, EXPRESSION',
  },
  {
    kind: 'foreign key',
    from: 'KEY_COLUMN_USAGE',
    order: 'ORDINAL_POSITION',
    name: 'IF(REFERENCED_TABLE_NAME IS NULL, NULL, CONSTRAINT_NAME)',
    facts: 'COLUMN_NAME, REFERENCED_TABLE_SCHEMA, REFERENCED_TABLE_NAME, REFERENCED_COLUMN_NAME',
  },
  {
    kind: 'foreign key',
    from: 'REFERENTIAL_CONSTRAINTS',
    schemaColumn: 'CONSTRAINT_SCHEMA',
    name: 'CONSTRAINT_NAME',
    order: '0',
    facts: 'UPDATE_RULE, DELETE_RULE',
  },
  {
    kind: 'check',
    from: 'TABLE_CONSTRAINTS JOIN information_schema.CHECK_CONSTRAINTS USING (CONSTRAINT_SCHEMA, CONSTRAINT_NAME)',
    name: `IF(CONSTRAINT_TYPE = 'CHECK', CONSTRAINT_NAME, NULL)`,
    order: '0',
    facts: 'CHECK_CLAUSE, ENFORCED',
  },
  {
    kind: 'partition',
    from: 'PARTITIONS',
    name: 'PARTITION_NAME',
    order: 'SUBPARTITION_ORDINAL_POSITION',
    facts: `PARTITION_ORDINAL_POSITION, PARTITION_METHOD, PARTITION_EXPRESSION, PARTITION_DESCRIPTION,
      SUBPARTITION_NAME, SUBPARTITION_METHOD, SUBPARTITION_EXPRESSION`,
  },
];

const asText = (expression: string): string => `CONVERT(${expression} USING utf8mb4) COLLATE utf8mb4_bin`;

/** Its placeholders take `definitionValues`. */
export const DEFINITION_SQL = `${PARTS.map(
  ({ kind, from, name, order, facts, schemaColumn = 'TABLE_SCHEMA' }) =>
    `SELECT '${kind}' AS kind, ${asText(name)} AS name, ${order} AS place, ${asText(`JSON_ARRAY(${facts})`)} AS facts
       FROM information_schema.${from} WHERE ${schemaColumn} = ? AND TABLE_NAME = ?`,
).join(' UNION ALL ')} ORDER BY kind, name, place`;

export const definitionValues = (schema: string, name: string): readonly string[] =>
  PARTS.flatMap(() => [schema, name]);

type Row = Readonly<Record<string, unknown>>;

export function definitionOf(rows: readonly Row[]): Map<string, string> {
  const parts = new Map<string, string>();
  for (const { kind, name, facts } of rows) {
    if (name === null) continue;
    const part = name === '' ? String(kind) : `${kind} ${quoteName(String(name))}`;
    parts.set(part, `${parts.get(part) ?? ''}${normalised(String(facts))}`);
  }
  return parts;
}

/**
 * MySQL versions differ in calling a character set utf8 or utf8mb3. The introducer of a string in an expression is
 * that of the session that last rebuilt the table, which for a replica's applier may be another.
 */
const normalised = (facts: string): string =>
  facts.replaceAll('utf8mb3', 'utf8').replaceAll(/\b_[a-z0-9]+(?=\\*')/g, '');

/** The columns of each FULLTEXT index that MATCH can use, by the index's part name. */
export function fulltextIndexes(rows: readonly Row[]): ReadonlyMap<string, readonly string[]> {
  const indexes = new Map<string, string[]>();
  for (const { name, facts } of rows.filter(({ kind }) => kind === 'index')) {
    const [type, column, , , , visible] = JSON.parse(String(facts)) as readonly unknown[];
    if (type !== 'FULLTEXT' || visible !== 'YES') continue;
    const part = `stopwords of index ${quoteName(String(name))}`;
    indexes.set(part, [...(indexes.get(part) ?? []), String(column)]);
  }
  return indexes;
}

/** InnoDB's default stopwords. */
const STOPWORDS =
  'a about an are as at be by com de en for from how i in is it la of on or that the this to was what when where ' +
  'who will with und www';

/**
 * Finds a row only if the index holds one of the default stopwords. MySQL does not show which stopwords an index was
 * built with, and it does not replicate the session variables that decide it.
 */
export function stopwordProbeSql(schema: string, name: string, columns: readonly string[]): string {
  return `SELECT /*+ MAX_EXECUTION_TIME(10000) */ 1 FROM ${fullName({ schema, name })}
    WHERE MATCH (${columns.map(quoteName).join(', ')}) AGAINST ('${STOPWORDS}' IN BOOLEAN MODE) LIMIT 1`;
}

const NAMED_MAX = 5;

/** Says how `theirs` differs from `right`. It names parts and not their values, which may be users' data. */
export function definitionDifference(right: Definition, theirs: Definition): string {
  const parts = [...new Set([...right.keys(), ...theirs.keys()])]
    .filter((part) => right.get(part) !== theirs.get(part))
    .map((part) => `${part}${!theirs.has(part) ? ' (missing)' : right.has(part) ? '' : ' (extra)'}`);
  const more = parts.length > NAMED_MAX ? ` and ${parts.length - NAMED_MAX} more` : '';
  return `its definition differs: ${parts.slice(0, NAMED_MAX).join(', ')}${more}`;
}
