/** Asks a backup's data dictionary which tables and files the restore of some tables needs. */
import { normalize } from 'node:path';
import type { Query, Row } from '../../mysqld/mysqld-admin.ts';
import { sameTable, type TableName } from '../archive/table-names.ts';

const TABLES_SQL = `SELECT TABLE_SCHEMA AS s, TABLE_NAME AS t FROM information_schema.TABLES
  WHERE TABLE_TYPE = 'BASE TABLE'`;
const FOREIGN_KEYS_SQL = `SELECT CONSTRAINT_SCHEMA AS s, TABLE_NAME AS t,
  UNIQUE_CONSTRAINT_SCHEMA AS parent_schema, REFERENCED_TABLE_NAME AS parent FROM information_schema.REFERENTIAL_CONSTRAINTS`;
/** InnoDB has a table of its own for each partition, and several for a FULLTEXT index. */
const INNODB_TABLES_SQL = 'SELECT TABLE_ID AS id, NAME AS name, SPACE AS space FROM information_schema.INNODB_TABLES';
const TABLESPACES_SQL =
  'SELECT SPACE AS space, NAME AS name, PATH AS path FROM information_schema.INNODB_TABLESPACES_BRIEF';

export type Needed = Readonly<{
  tables: readonly TableName[];
  /** The tables that their foreign keys refer to. Such a table need not exist. */
  parents: readonly TableName[];
  /** The other tables whose foreign keys refer to them. */
  children: readonly TableName[];
  /** Their tablespaces, relative to the data directory. */
  paths: ReadonlySet<string>;
}>;

/** Whether every restore needs this file. That holds for all but the tablespaces of users' tables. */
export const isSystemFile = (path: string): boolean =>
  !path.endsWith('.ibd') || /^(mysql\.ibd$|mysql\/|sys\/)/.test(path);

const nameIn = ({ s, t }: Row): TableName => ({ schema: String(s), table: String(t) });
const parentIn = (row: Row): TableName => nameIn({ s: row['parent_schema'], t: row['parent'] });
const keyOf = ({ schema, table }: TableName): string => `${schema}/${table}`.toLowerCase();

/**
 * A table needs all its ancestors by foreign keys. The binlog lacks the rows that InnoDB's cascades change, so without
 * its parent a table would silently keep rows that were deleted.
 */
export async function findNeeded(query: Query, wanted: readonly TableName[]): Promise<Needed> {
  const all = (await query(TABLES_SQL)).map(nameIn);
  const foreignKeys = Map.groupBy(await query(FOREIGN_KEYS_SQL), (row) => keyOf(nameIn(row)));
  const needed = new Set(all.filter((name) => wanted.some((each) => sameTable(name, each))).map(keyOf));
  const parentsOf = (key: string): readonly TableName[] => foreignKeys.get(key)?.map(parentIn) ?? [];
  for (const key of needed) for (const parent of parentsOf(key)) needed.add(keyOf(parent));
  const isNeeded = (name: TableName): boolean => needed.has(keyOf(name));
  const tables = all.filter(isNeeded);
  return {
    tables,
    parents: [...needed].flatMap(parentsOf),
    children: all.filter((name) => !isNeeded(name) && parentsOf(keyOf(name)).some(isNeeded)),
    paths: await tablespacesOf(query, tables),
  };
}

/**
 * InnoDB spells tables like their files, with codes such as `@0p` and `@002d` for special characters, and SQL cannot
 * decode those. So names are compared by their outlines, in which each such character is a question mark.
 */
const outlineOf = ({ schema, table }: TableName): string =>
  [schema, table].map((name) => name.replace(/\W/g, '?')).join('/');
const outlineOfEncoded = (name: string): string =>
  name.replace(/#.*/, '').replace(/@(?:[0-9a-f]{4}|..)/g, (code) => (code === '@@@' ? '' : '?'));

async function tablespacesOf(query: Query, tables: readonly TableName[]): Promise<ReadonlySet<string>> {
  const spaces = new Map((await query(TABLESPACES_SQL)).map((row) => [Number(row['space']), row]));
  const stored = (await query(INNODB_TABLES_SQL)).flatMap(({ id, name, space }) => {
    const found = spaces.get(Number(space));
    if (found === undefined) return [];
    return { id: Number(id), name: String(name), space: String(found['name']), path: String(found['path']) };
  });
  const byOutline = Map.groupBy(stored, ({ name }) => outlineOfEncoded(name));
  // A file-per-table tablespace has the table's real name, which tells tables with the same outline apart.
  const own = tables.flatMap((name) =>
    (byOutline.get(outlineOf(name)) ?? []).filter(
      ({ space }) => !space.includes('/') || space.startsWith(`${name.schema}/${name.table}`),
    ),
  );
  const ids = new Set(own.map(({ id }) => id));
  const fullText = stored.filter(({ name }) =>
    ids.has(Number.parseInt(/\/fts_([0-9a-f]{16})_/i.exec(name)?.[1] ?? '', 16)),
  );
  return new Set([...own, ...fullText].map(({ path }) => normalize(path)));
}
