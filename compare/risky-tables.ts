/** Lists the tables whose rows MySQL can replicate wrongly without an error (mysql/REPLICATION-FAULTS.md). */
import { type Subject, subjectText } from '../base/check/check-state.ts';
import { logsCascades } from '../mysql/restrictions/mysql-settings.ts';
import { CASCADE_SWITCHES } from '../mysqld/accounts/describe-procedure.ts';
import { KEYLESS_TABLES_SQL } from '../mysqld/objects/keyless-tables.ts';
import { findDependent } from '../mysqld/objects/session-dependence.ts';
import { subjectIn, USER_TABLES } from './dictionary.ts';
import type { NodeReader } from './node-reader.ts';

/** Any stored expression can depend on sql_mode. information_schema shows an emoji in an ENUM or SET as `?`. */
const OF_COLUMNS_SQL = `SELECT DISTINCT TABLE_SCHEMA AS s, TABLE_NAME AS t FROM information_schema.COLUMNS
  WHERE EXTRA LIKE '%STORED GENERATED%' OR DATA_TYPE IN ('enum', 'set') AND INSTR(COLUMN_TYPE, '?') > 0`;
const OF_ENGINES_SQL = `SELECT TABLE_SCHEMA AS s, TABLE_NAME AS t FROM ${USER_TABLES} AND ENGINE <> 'InnoDB'`;
const CASCADES_SQL = `SELECT CONSTRAINT_SCHEMA AS s, TABLE_NAME AS t, UNIQUE_CONSTRAINT_SCHEMA AS ps,
    REFERENCED_TABLE_NAME AS pt, CONCAT(UNIQUE_CONSTRAINT_SCHEMA, '.', REFERENCED_TABLE_NAME) AS parent
  FROM information_schema.REFERENTIAL_CONSTRAINTS
  WHERE UPDATE_RULE IN ('CASCADE', 'SET NULL') OR DELETE_RULE IN ('CASCADE', 'SET NULL')`;
const FULLTEXT_SQL = `SELECT DISTINCT TABLE_SCHEMA AS s, TABLE_NAME AS t FROM information_schema.STATISTICS
  WHERE INDEX_TYPE = 'FULLTEXT'`;
const VARIABLES_SQL = "SHOW GLOBAL VARIABLES WHERE Variable_name IN ('version', 'innodb_native_foreign_keys')";

/** Returns names as `subjectText` gives them. */
export async function riskyTablesAt(reader: NodeReader): Promise<readonly string[]> {
  const variables = (await reader.ask(VARIABLES_SQL)).map((row) => [row['Variable_name'], row['Value']]);
  const lists = [
    OF_COLUMNS_SQL,
    OF_ENGINES_SQL,
    ...(logsCascades(Object.fromEntries(variables)) ? [CASCADES_SQL] : []),
  ];
  const names = (await reader.ask(KEYLESS_TABLES_SQL)).map((row) => String(row['name']));
  for (const { table } of await findDependent((sql) => reader.ask(sql))) names.push(table);
  for (const sql of lists) for (const row of await reader.ask(sql)) names.push(subjectText(subjectIn(row)));
  return names;
}

/** Adds the tables into which these cascade, because each side runs its cascades by itself. */
export async function withChildren(reader: NodeReader, names: readonly string[]): Promise<ReadonlySet<string>> {
  const children = Map.groupBy(await reader.ask(CASCADES_SQL), ({ parent }) => String(parent));
  const all = new Set(names);
  for (const name of all) for (const child of children.get(name) ?? []) all.add(subjectText(subjectIn(child)));
  return all;
}

/** Returns the tables that a write can make differ on the nodes of a cluster. `reader` must be at one of those. */
export async function riskyTablesOfCluster(reader: NodeReader): Promise<readonly Subject[]> {
  const switchesCascades = (await reader.describe(CASCADE_SWITCHES)).length > 0;
  const names = [...(await riskyTablesAt(reader))];
  for (const sql of [FULLTEXT_SQL, ...(switchesCascades ? [CASCADES_SQL] : [])])
    for (const row of await reader.ask(sql)) names.push(subjectText(subjectIn(row)));
  const all = await withChildren(reader, names);
  return all.size === 0 ? [] : (await reader.tables()).filter((table) => all.has(subjectText(table)));
}

/** Returns the table and those whose changes can cascade into it. The log does not show the rows of a cascade. */
export async function withParents(reader: NodeReader, table: Subject): Promise<readonly Subject[]> {
  const keys = Map.groupBy(await reader.ask(CASCADES_SQL), (row) => subjectText(subjectIn(row)));
  const all = new Map([[subjectText(table), table]]);
  for (const name of all.keys()) {
    for (const { ps: s = '', pt: t = '', parent } of keys.get(name) ?? []) all.set(String(parent), subjectIn({ s, t }));
  }
  return [...all.values()];
}
