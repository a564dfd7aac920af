/** Describes each table of a private server briefly, so that two restores can be compared one after the other. */
import { connectToMysql } from '../../base/system/mysql-connection.ts';
import { type Definition, definitionOf, definitionSql, differingParts } from '../../compare/definition.ts';
import {
  bySchema,
  type Row,
  shapeIn,
  shapeSql,
  subjectIn,
  TABLES_SQL,
  type TableGroup,
} from '../../compare/dictionary.ts';
import { READER_CONNECTION } from '../../compare/node-reader.ts';
import { sessionSql } from '../../compare/session.ts';
import { checksumSql, fullName, type Table } from '../../compare/table.ts';
import type { OfflineServer } from '../../mysqld/host/offline/offline-server.ts';
import { sqlErrno } from '../../mysqld/mysqld-admin.ts';

const IDLE_MS_MAX = 3_600_000;
/** Asking the data dictionary about one table costs far more than reading a small one, so many are described at once. */
const GROUP_TABLES_MAX = 500;

/** `unread` says why a table could not be read. */
type TableSum = Readonly<{ definition: Definition; rows: number; hash: string } | { unread: string }>;
export type TableSums = ReadonlyMap<string, TableSum>;
export type TableProblem = Readonly<{ table: string; problem: string }>;

type Query = (sql: string) => Promise<Row[]>;

/** Reads every row. Rejects if mysqld crashes, as it does at a damaged page. */
export async function sumTables(server: OfflineServer, signal?: AbortSignal): Promise<TableSums> {
  const connection = await connectToMysql({ ...server.login, ...READER_CONNECTION });
  const query: Query = async (sql) => (await connection.query(sql))[0] as Row[];
  const interrupt = (): void => void server.kill();
  signal?.addEventListener('abort', interrupt);
  try {
    for (const sql of sessionSql(IDLE_MS_MAX)) await query(sql);
    const sums = new Map<string, TableSum>();
    for (const { schema, names } of bySchema((await query(TABLES_SQL)).map(subjectIn))) {
      for (let i = 0; i < names.length; i += GROUP_TABLES_MAX) {
        const group = { schema, names: names.slice(i, i + GROUP_TABLES_MAX) };
        for await (const [name, sum] of sumGroup(group, query)) {
          signal?.throwIfAborted();
          sums.set(fullName({ schema, name }), sum);
        }
      }
    }
    return sums;
  } finally {
    signal?.removeEventListener('abort', interrupt);
    connection.destroy();
  }
}

async function* sumGroup(group: TableGroup, query: Query): AsyncGenerator<readonly [name: string, TableSum]> {
  const { schema, names } = group;
  const results = await Promise.all([definitionSql(group), ...shapeSql(group)].map(query)).catch(asUnread);
  if ('unread' in results) {
    // The other tables are still read if one cannot be described.
    for (const name of names) {
      if (names.length === 1) yield [name, results];
      else yield* sumGroup({ schema, names: [name] }, query);
    }
    return;
  }
  const byTable = results.map((rows) => Map.groupBy(rows, ({ t }) => t));
  for (const name of names) {
    const [parts = [], ...shape] = byTable.map((rows) => rows.get(name) ?? []);
    yield [name, await sumTable(shapeIn({ schema, name }, shape) as Table, definitionOf(parts), query).catch(asUnread)];
  }
}

async function sumTable(table: Table, definition: Definition, query: Query): Promise<TableSum> {
  const [{ n, sum } = {}] = await query(checksumSql(table, { after: null, upTo: null }));
  if (Number(sum) < 0) return { unread: 'a value is larger than max_allowed_packet' };
  return { definition, rows: Number(n), hash: String(sum) };
}

function asUnread(error: unknown): Readonly<{ unread: string }> {
  if (sqlErrno(error) === null) throw error;
  return { unread: `reading it gives MySQL error ${sqlErrno(error)}` };
}

export type ComparedSums = Readonly<{ differences: readonly TableProblem[]; skipped: readonly TableProblem[] }>;

export function compareSums(expected: TableSums, restored: TableSums): ComparedSums {
  const [differences, skipped]: [TableProblem[], TableProblem[]] = [[], []];
  for (const table of new Set([...expected.keys(), ...restored.keys()])) {
    const [right, got] = [expected.get(table), restored.get(table)];
    const differs = (problem: string): unknown => differences.push({ table, problem });
    if (right === undefined) differs('the cluster had no such table');
    else if (got === undefined) differs('the table is missing');
    else if ('unread' in right) skipped.push({ table, problem: right.unread });
    else if ('unread' in got) skipped.push({ table, problem: got.unread });
    else if (differingParts(right.definition, got.definition) !== '')
      differs(`its definition differs in ${differingParts(right.definition, got.definition)}`);
    else if (right.rows !== got.rows) differs(`it has ${got.rows} rows, and the cluster had ${right.rows}`);
    else if (right.hash !== got.hash) differs('its rows have other values');
  }
  return { differences, skipped };
}
