/**
 * Chooses how a transaction is sent again after an applier has rejected one of its rows. Replicas, standbys and restores
 * share this. mysql/binlog/applier/row-repair.ts rewrites the statements, and this file tells it for which tables, from
 * the keys in the applier's mysqld.
 */
import type { TableRepair } from '../../mysql/binlog/applier/stale-rows.ts';
import { qualifiedName } from '../../mysql/binlog/rows-event.ts';
import type { ApplierError } from '../../proto/binlogsvr-types.ts';
import type { Query, Row } from '../mysqld-admin.ts';

/** One row for each column of each foreign key. */
const FOREIGN_KEYS_SQL = `SELECT k.TABLE_SCHEMA AS child_schema, k.TABLE_NAME AS child, k.COLUMN_NAME AS child_column,
    k.REFERENCED_TABLE_SCHEMA AS parent_schema, k.REFERENCED_TABLE_NAME AS parent,
    k.REFERENCED_COLUMN_NAME AS parent_column, r.DELETE_RULE AS on_delete
  FROM information_schema.KEY_COLUMN_USAGE k
  JOIN information_schema.REFERENTIAL_CONSTRAINTS r ON r.CONSTRAINT_SCHEMA = k.CONSTRAINT_SCHEMA
   AND r.TABLE_NAME = k.TABLE_NAME AND r.CONSTRAINT_NAME = k.CONSTRAINT_NAME
 WHERE k.REFERENCED_TABLE_NAME IS NOT NULL`;
/** MySQL shows the first unique key without NULLs as the primary key of a table that has none. */
const KEYLESS_TABLES_SQL = `SELECT TABLE_SCHEMA AS child_schema, TABLE_NAME AS child,
    GROUP_CONCAT(IF(COLUMN_KEY = 'UNI', ORDINAL_POSITION - 1, NULL)) AS unique_columns
  FROM information_schema.COLUMNS GROUP BY 1, 2 HAVING MAX(COLUMN_KEY = 'PRI') = 0`;

/** A row was not found, is a duplicate, or breaks a foreign key. The order of rows can cause each of these. */
const ROW_ERRORS: ReadonlySet<number> = new Set([1032, 1062, 1451, 1452, 1761, 1762]);

/** An applier that writes a binlog stops with this error after blocked-by-xa.ts has cancelled its statement. */
const ER_RUN_HOOK_ERROR = 3100;

export const isRepairable = ({ errno, event }: ApplierError): boolean =>
  errno === ER_RUN_HOOK_ERROR || (ROW_ERRORS.has(errno) && /^(Write|Update|Delete)_rows/.test(event));

export class RepairSearch {
  /** The tables in which a row was rejected, named `schema.table`. They stay repaired, so that it does not recur. */
  readonly #failed = new Set<string>();
  /** The lists that were tried at one place in the log. */
  #tried: Readonly<{ at: string; lists: Set<string> }> = { at: '', lists: new Set() };

  /**
   * Returns the tables to repair in the next attempt, or null if nothing is left to try. `at` names the transaction,
   * and `query` runs on the mysqld whose applier has stopped at it.
   */
  async next(error: ApplierError, at: string, query: Query): Promise<readonly TableRepair[] | null> {
    if (!isRepairable(error)) return null;
    if (at !== this.#tried.at) this.#tried = { at, lists: new Set() };
    const lists = await this.#listsFor(error, query);
    const untried = lists.find((list) => !this.#tried.lists.has(JSON.stringify(list))) ?? null;
    this.#tried.lists.add(JSON.stringify(untried));
    return untried;
  }

  async #listsFor({ errno, event, table }: ApplierError, query: Query): Promise<readonly (readonly TableRepair[])[]> {
    if (errno === ER_RUN_HOOK_ERROR) {
      return [[{ table, hasPrimaryKey: true, uniqueColumns: [], ancestors: [], skipsMaintenance: true }]];
    }
    const [keys, keyless] = [await query(FOREIGN_KEYS_SQL), await query(KEYLESS_TABLES_SQL)];
    // With a primary key and without a foreign key, the row is really wrong.
    if (repairsOf([table], keys, keyless).length === 0) return [];
    // An insert needs no repair, but one into a child deserves another attempt. MySQL logs no dependency on a parent
    // without a primary key, so a parallel applier may have run it too early. In the next attempt it is the first.
    const isChild = keys.some((key) => `${key['child_schema']}.${key['child']}` === table);
    if (event.startsWith('Write_rows') && !isChild) return [];
    const repairs = repairsOf([...this.#failed.add(table)], keys, keyless);
    // Moving a deletion ahead may itself be what fails, so the master's own order is tried too.
    return [repairs, repairs.map((repair) => ({ ...repair, ancestors: [] }))];
  }
}

const childOf = (row: Row): string => qualifiedName(String(row['child_schema']), String(row['child']));
const parentOf = (row: Row): string => qualifiedName(String(row['parent_schema']), String(row['parent']));
const columnOf = (table: string, column: unknown): string => `${table} ${String(column).toLowerCase()}`;

/** Returns the `failed` tables that a repair can help, and the tables that their deletes cascade to. */
export function repairsOf(failed: readonly string[], keys: readonly Row[], keyless: readonly Row[]): TableRepair[] {
  const withRule = (...rules: readonly unknown[]): Row[] => keys.filter((key) => rules.includes(key['on_delete']));
  const parents = Map.groupBy(withRule('CASCADE', 'SET NULL'), childOf);
  const children = Map.groupBy(withRule('CASCADE'), parentOf);
  const family = (table: string): string[] => [table, ...reachable(table, (each) => children.get(each)?.map(childOf))];
  const lacksKey = new Map(keyless.map((row) => [childOf(row), String(row['unique_columns'] ?? '')]));
  const orderMatters = tablesWhereOrderMatters(keys);
  const roots = [...keys, ...keyless].filter((row) => failed.includes(`${row['child_schema']}.${row['child']}`));
  return [...new Set(roots.map(childOf).flatMap(family))].sort().map((table) => ({
    table,
    hasPrimaryKey: !lacksKey.has(table),
    uniqueColumns: lacksKey.get(table)?.match(/\d+/g)?.map(Number) ?? [],
    ancestors: family(table).some((each) => orderMatters.has(each))
      ? []
      : reachable(table, (each) => parents.get(each)?.map(parentOf)),
  }));
}

/**
 * If ON DELETE SET NULL changes a column that another foreign key uses, the order of two deletes can decide the result.
 * Returns both tables of each such key.
 */
function tablesWhereOrderMatters(keys: readonly Row[]): ReadonlySet<string> {
  const uses = Map.groupBy(
    keys.flatMap((key) => [columnOf(childOf(key), key['child_column']), columnOf(parentOf(key), key['parent_column'])]),
    (column) => column,
  );
  const isShared = (key: Row): boolean => (uses.get(columnOf(childOf(key), key['child_column']))?.length ?? 0) > 1;
  const shared = keys.filter((key) => key['on_delete'] === 'SET NULL' && isShared(key));
  return new Set(shared.flatMap((key) => [childOf(key), parentOf(key)]));
}

function reachable(from: string, next: (table: string) => readonly string[] | undefined): string[] {
  const found = new Set(next(from));
  for (const table of found) for (const each of next(table) ?? []) found.add(each);
  return [...found];
}
