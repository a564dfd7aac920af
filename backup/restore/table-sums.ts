/** Describes each table of a private server briefly, so that two restores can be compared one after the other. */
import { connectToMysql } from '../../base/system/mysql-connection.ts';
import { type Definition, definitionOf, definitionSql, differingParts } from '../../compare/definition.ts';
import { type Row, shapeIn, shapeSql, subjectIn, TABLES_SQL } from '../../compare/dictionary.ts';
import { READER_CONNECTION } from '../../compare/node-reader.ts';
import { sessionSql } from '../../compare/session.ts';
import { checksumSql, fullName, type Table } from '../../compare/table.ts';
import type { OfflineServer } from '../../mysqld/host/offline-server.ts';
import { sqlErrno } from '../../mysqld/mysqld-admin.ts';

const IDLE_MS_MAX = 3_600_000;

/** `unread` says why a table could not be read. */
type TableSum = Readonly<{ definition: Definition; rows: number; hash: string } | { unread: string }>;
export type TableSums = ReadonlyMap<string, TableSum>;
export type TableProblem = Readonly<{ table: string; problem: string }>;

/** Reads every row. Rejects if mysqld crashes, as it does at a damaged page. */
export async function sumTables(server: OfflineServer, signal?: AbortSignal): Promise<TableSums> {
  const connection = await connectToMysql({ ...server.login, ...READER_CONNECTION });
  const query = async (sql: string): Promise<Row[]> => (await connection.query(sql))[0] as Row[];
  const interrupt = (): void => void server.kill();
  signal?.addEventListener('abort', interrupt);
  try {
    for (const sql of sessionSql(IDLE_MS_MAX)) await query(sql);
    const sums = new Map<string, TableSum>();
    for (const subject of (await query(TABLES_SQL)).map(subjectIn)) {
      signal?.throwIfAborted();
      const group = { schema: subject.schema, names: [subject.name] };
      try {
        const table = shapeIn(subject, await Promise.all(shapeSql(group).map(query))) as Table;
        const definition = definitionOf(await query(definitionSql(group)));
        const [{ n, sum } = {}] = await query(checksumSql(table, { after: null, upTo: null }));
        const read = { definition, rows: Number(n), hash: String(sum) };
        sums.set(fullName(subject), Number(sum) < 0 ? { unread: 'a value is larger than max_allowed_packet' } : read);
      } catch (error) {
        if (sqlErrno(error) === null) throw error;
        sums.set(fullName(subject), { unread: `reading it gives MySQL error ${sqlErrno(error)}` });
      }
    }
    return sums;
  } finally {
    signal?.removeEventListener('abort', interrupt);
    connection.destroy();
  }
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
