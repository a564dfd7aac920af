/**
 * The statements that ask MySQL's data dictionary about tables. The server takes much longer to plan one of them than to
 * look up a table, so each can ask about many tables of a schema. Its rows name their table in the column `t`.
 */
import { format } from 'mysql2/promise';
import type { Subject } from '../base/check/check-state.ts';
import { type Table, tableOf } from './table.ts';

export type Row = Readonly<Record<string, string | number | null>>;
export type Results = readonly (readonly Row[])[];

/** Some tables of one schema. */
export type TableGroup = Readonly<{ schema: string; names: readonly string[] }>;

/** A table that was written or created in the last hour. */
export type ChangedTable = Subject & Readonly<{ changedMsAgo: number; bytes: number }>;

/** Tables that changed longer ago than this are compared in their turn. */
const RECENT_S = 3600;
/** The schemas that are left out hold no data of users. */
export const USER_TABLES = `information_schema.TABLES WHERE TABLE_TYPE = 'BASE TABLE'
  AND TABLE_SCHEMA NOT IN ('mysql', 'sys', 'information_schema', 'performance_schema')`;

export const TABLES_SQL = `SELECT TABLE_SCHEMA AS s, TABLE_NAME AS t FROM ${USER_TABLES}`;

export const subjectIn = ({ s, t }: Row): Subject => ({ schema: String(s), name: String(t) });

export function bySchema(tables: readonly Subject[]): readonly TableGroup[] {
  const groups = Map.groupBy(tables, ({ schema }) => schema);
  return [...groups].map(([schema, own]) => ({ schema, names: own.map(({ name }) => name) }));
}

/** The condition for the rows that a view of information_schema has about these tables. */
export const isAmong = ({ schema, names }: TableGroup, schemaColumn = 'TABLE_SCHEMA'): string =>
  format(`${schemaColumn} = ? AND TABLE_NAME IN (?)`, [schema, [...names]]);

export const namesSql = (group: TableGroup): string => `${TABLES_SQL} AND ${isAmong(group)}`;

/** InnoDB opens each of the tables for this statement. */
export function changesSql(group: TableGroup): string {
  const age = 'TIMESTAMPDIFF(SECOND, COALESCE(UPDATE_TIME, CREATE_TIME), NOW())';
  return `SELECT TABLE_SCHEMA AS s, TABLE_NAME AS t, IF(${age} < ${RECENT_S}, CONCAT(${age}, ' ', DATA_LENGTH), NULL) AS recent
    FROM ${USER_TABLES} AND ${isAmong(group)}`;
}

export function changesIn(rows: readonly Row[]): readonly ChangedTable[] {
  return rows
    .filter(({ recent }) => recent !== null)
    .map((row) => {
      const [seconds = 0, bytes = 0] = String(row['recent']).split(' ').map(Number);
      // The times are whole seconds, so the change may be up to a second later than they say.
      return { ...subjectIn(row), changedMsAgo: Math.max(0, seconds - 1) * 1000, bytes };
    });
}

/** Reads what is needed to hash the rows of the tables. */
export const shapeSql = (group: TableGroup): readonly string[] => [
  namesSql(group),
  `SELECT TABLE_NAME AS t, COLUMN_NAME AS name, DATA_TYPE AS type, CHARACTER_SET_NAME AS charset,
     EXTRA LIKE 'VIRTUAL GENERATED%' AS computed
     FROM information_schema.COLUMNS WHERE ${isAmong(group)} ORDER BY ORDINAL_POSITION`,
  `SELECT TABLE_NAME AS t, COLUMN_NAME AS name, SUB_PART AS part, COLLATION AS direction FROM information_schema.STATISTICS
    WHERE ${isAmong(group)} AND INDEX_NAME = 'PRIMARY' AND INDEX_TYPE = 'BTREE' ORDER BY SEQ_IN_INDEX`,
  `SELECT TABLE_NAME AS t, COUNT(*) AS n FROM information_schema.PARTITIONS WHERE ${isAmong(group)} GROUP BY TABLE_NAME`,
];

/** Takes one table's rows of `shapeSql`. Returns null if there is no such table. */
export function shapeIn({ schema, name }: Subject, results: Results): Table | null {
  const [listed = [], columns = [], primary = [], [counted] = []] = results;
  if (listed.length === 0 || columns.length === 0) return null;
  const table = tableOf(
    schema,
    name,
    columns.map((row) => ({
      name: String(row['name']),
      type: String(row['type']).toLowerCase(),
      charset: row['charset'] === null ? null : String(row['charset']).replace('utf8mb3', 'utf8'),
      virtual: Number(row['computed']) === 1,
    })),
    primary.map((row) => ({
      name: String(row['name']),
      part: row['part'] === null ? null : Number(row['part']),
      isDescending: row['direction'] === 'D',
    })),
  );
  return { ...table, partitions: Number(counted?.['n'] ?? 1) };
}
