/**
 * Gets a replica past a DELETE whose rows a cascade has already removed. The dump server rewrites the statement
 * (mysql/binlog/cascaded-deletes.ts); this file tells it for which tables, from the foreign keys in the local mysqld.
 */
import { type CascadeChild, qualifiedName } from '../../mysql/binlog/cascaded-deletes.ts';
import type { AgentReport, ApplierError } from '../../proto/binlogsvr-types.ts';
import type { AgentContext } from '../context.ts';
import type { Channel, Row } from '../mysqld/mysqld-admin.ts';
import { asUnsafe } from '../recovery/recovery.ts';

const ER_KEY_NOT_FOUND = 1032;
/** A server with very many tables takes its time to list their keys. */
const KEYS_MS_MAX = 60_000;

/** One row for each column of each foreign key. */
export const FOREIGN_KEYS_SQL = `SELECT k.TABLE_SCHEMA AS child_schema, k.TABLE_NAME AS child, k.COLUMN_NAME AS child_column,
    k.REFERENCED_TABLE_SCHEMA AS parent_schema, k.REFERENCED_TABLE_NAME AS parent,
    k.REFERENCED_COLUMN_NAME AS parent_column, r.DELETE_RULE AS on_delete
  FROM information_schema.KEY_COLUMN_USAGE k
  JOIN information_schema.REFERENTIAL_CONSTRAINTS r ON r.CONSTRAINT_SCHEMA = k.CONSTRAINT_SCHEMA
   AND r.TABLE_NAME = k.TABLE_NAME AND r.CONSTRAINT_NAME = k.CONSTRAINT_NAME
 WHERE k.REFERENCED_TABLE_NAME IS NOT NULL`;
/** MySQL shows the first unique key without NULLs as the primary key of a table that has none. */
export const KEYED_TABLES_SQL = `SELECT DISTINCT TABLE_SCHEMA AS child_schema, TABLE_NAME AS child
  FROM information_schema.COLUMNS WHERE COLUMN_KEY = 'PRI'`;

const childOf = (row: Row): string => qualifiedName(String(row['child_schema']), String(row['child']));
const parentOf = (row: Row): string => qualifiedName(String(row['parent_schema']), String(row['parent']));
const columnOf = (table: string, column: unknown): string => `${table} ${String(column).toLowerCase()}`;

/**
 * Returns the tables to repair after a row was not found in the `failed` ones (named `schema.table`): these and the
 * tables below them. A table is left out unless a cascade leads to it and the result of a repair is certain.
 */
export function cascadeChildren(
  failed: readonly string[],
  keys: readonly Row[],
  keyed: readonly Row[],
): CascadeChild[] {
  const cascades = keys.filter((key) => key['on_delete'] === 'CASCADE');
  const parents = Map.groupBy(cascades, childOf);
  const children = Map.groupBy(cascades, parentOf);
  const above = (table: string): string[] => reachable(table, (each) => parents.get(each)?.map(parentOf));
  const family = (table: string): string[] => [table, ...reachable(table, (each) => children.get(each)?.map(childOf))];
  const hasKey = new Set(keyed.map(childOf));
  const orderMatters = tablesWhereOrderMatters(keys);
  const roots = cascades.filter((key) => failed.includes(`${key['child_schema']}.${key['child']}`)).map(childOf);
  return [...new Set(roots.flatMap(family))]
    .filter((table) => hasKey.has(table) && !family(table).some((each) => orderMatters.has(each)))
    .map((table) => ({ table, ancestors: above(table) }));
}

/**
 * If ON DELETE SET NULL changes a column that another foreign key uses, the order of two deletes can decide the result.
 */
function tablesWhereOrderMatters(keys: readonly Row[]): ReadonlySet<string> {
  const uses = Map.groupBy(
    keys.flatMap((key) => [columnOf(childOf(key), key['child_column']), columnOf(parentOf(key), key['parent_column'])]),
    (column) => column,
  );
  const isShared = (key: Row): boolean => (uses.get(columnOf(childOf(key), key['child_column']))?.length ?? 0) > 1;
  return new Set(keys.filter((key) => key['on_delete'] === 'SET NULL' && isShared(key)).map(childOf));
}

function reachable(from: string, next: (table: string) => readonly string[] | undefined): string[] {
  const found = new Set(next(from));
  for (const table of found) for (const each of next(table) ?? []) found.add(each);
  return [...found];
}

const isMissingDelete = ({ errno, event }: ApplierError): boolean =>
  errno === ER_KEY_NOT_FOUND && event === 'Delete_rows';

const failureOf = ({ applierError, batched }: Channel): string =>
  JSON.stringify([applierError?.gtid, applierError?.table, applierError?.errno, batched]);

/** Tries the ways to send a transaction at which the applier has stopped, before the node's data is blamed. */
export class CascadeRepair {
  /** The tables in which a row was not found. */
  #failed: readonly string[] = [];
  /** The lists of tables that were tried for one transaction, with one mysqld. */
  #tried: Readonly<{ at: string; lists: Set<string> }> = { at: '', lists: new Set() };
  /** The failure for which nothing is left to try. */
  #exhausted = '';
  #request: NonNullable<AgentReport['repairDeletes']> | null = null;

  /** For the report. It is there only while it is handed over, so that a restarted binlogsvr never gets an old list. */
  get request(): NonNullable<AgentReport['repairDeletes']> | null {
    return this.#request;
  }

  mayHelp(channel: Channel | null): boolean {
    if (!channel?.conflict || channel.applier || channel.applierError === undefined) return false;
    return (isMissingDelete(channel.applierError) || this.#failed.length > 0) && failureOf(channel) !== this.#exhausted;
  }

  /**
   * Gives the dump server the next list of tables, and returns true if the applier should be attached again. If there
   * is no list left to try, mayHelp turns false.
   */
  async tryNext({ admin, views, watch, log }: AgentContext): Promise<boolean> {
    const channel = await admin.channelForWork(KEYS_MS_MAX);
    const error = channel?.applierError;
    if (channel === null || error === undefined || !this.mayHelp(channel)) {
      await watch.probeNow();
      return false;
    }
    const at = `${watch.pid} ${error.gtid}`;
    if (at !== this.#tried.at) this.#tried = { at, lists: new Set() };
    const failed = [...new Set([...this.#failed, error.table])];
    const [keys = [], keyed = []] = isMissingDelete(error)
      ? await admin.work([FOREIGN_KEYS_SQL, KEYED_TABLES_SQL], KEYS_MS_MAX)
      : [];
    const repaired =
      cascadeChildren([error.table], keys, keyed).length > 0 ? [cascadeChildren(failed, keys, keyed)] : [];
    // An earlier repair may itself be what fails now, so the master's own order is tried too.
    const lists = [...repaired, ...(this.#failed.length > 0 ? [[]] : [])];
    const children = lists.find((list) => !this.#tried.lists.has(JSON.stringify(list)));
    if (children === undefined) {
      this.#exhausted = failureOf(channel);
      return false;
    }
    await admin.work(['STOP REPLICA'], KEYS_MS_MAX).catch(asUnsafe('stop replication'));
    this.#request = { children };
    await views.refresh().finally(() => {
      this.#request = null;
    });
    await views.refresh();
    this.#tried.lists.add(JSON.stringify(children));
    this.#failed = children.length > 0 ? failed : [];
    if (children.length > 0) {
      const facts = { gtid: error.gtid, table: error.table };
      log.event(
        'applier',
        'a cascade may have removed a row before its own DELETE; retrying with that repaired',
        facts,
      );
    }
    return true;
  }
}
