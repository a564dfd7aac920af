// Finds transactions by time, table and kind, in the archive or in a node's log.

import { EVENT_TYPE, parseQuery } from '../../mysql/binlog/binlog-event.ts';
import { unpackTransaction } from '../../mysql/binlog/compressed-transaction.ts';
import { TRANSACTION_CONTROL } from '../../mysql/binlog/ddl-event.ts';
import { RowCounter } from '../../mysql/binlog/row-count.ts';
import { typeOfEvent } from '../../mysql/binlog/row-transaction.ts';
import { tableIdOf, tableNameOf } from '../../mysql/binlog/rows-event.ts';
import { formatGtid } from '../../mysql/gtid/gtid.ts';
import { GtidSet } from '../../mysql/gtid/gtid-set.ts';
import { dottedName } from '../../mysql/sql/quoted-name.ts';
import type { LogOfNode } from './archive-log.ts';
import { dumpEvents } from './dump-client.ts';
import { type Archive, listFiles, withoutDuplicates } from './files.ts';
import { readFiles } from './read-files.ts';
import { parseTableName, sameTable, statementConcerns, type TableName } from './table-names.ts';
import { type Part, type Transaction, TransactionGrouper } from './transactions.ts';

/** `ddl` is every statement that the binlog holds as text, such as DROP, TRUNCATE and GRANT. */
export type ChangeKind = 'ddl' | 'insert' | 'update' | 'delete';

/** A transaction must fit every criterion that is given. */
export type Criteria = Readonly<{
  sinceMs?: number | undefined;
  untilMs?: number | undefined;
  /** Each is `schema.table`, `schema.*`, or `table` in any schema. */
  tables?: readonly string[] | undefined;
  kinds?: readonly ChangeKind[] | undefined;
  /** Text that its statement contains, in upper or lower case. */
  match?: string | undefined;
  minRows?: number | undefined;
}>;

/** `rows` is null if they cannot be counted, as with a column type that is not known. */
export type RowChange = Readonly<{ table: string; kind: ChangeKind; rows: number | null }>;

export type Found = Readonly<{
  gtid: string;
  committedAt: string;
  bytes: number;
  /** The statement and its default schema, or '' for a transaction that only changes rows. */
  statement: string;
  schema: string;
  changes: readonly RowChange[];
}>;

const ROW_KINDS: ReadonlyMap<number | undefined, ChangeKind> = new Map([
  [EVENT_TYPE.WRITE_ROWS, 'insert'],
  [EVENT_TYPE.UPDATE_ROWS, 'update'],
  [EVENT_TYPE.PARTIAL_UPDATE_ROWS, 'update'],
  [EVENT_TYPE.DELETE_ROWS, 'delete'],
]);
/** The binlog holds password hashes in these statements. */
const CREDENTIALS = /^((?:CREATE|ALTER) USER\b.*?\bIDENTIFIED|SET PASSWORD)\b.*/is;
const PAYLOAD_BYTES_MAX = 256 * 1024 * 1024;

export async function* searchArchive(archive: Archive, criteria: Criteria): AsyncGenerator<Found> {
  const { sinceMs = 0, untilMs = Number.POSITIVE_INFINITY } = criteria;
  const recent = withoutDuplicates(await listFiles(archive)).filter((file) => file.untilMs >= sinceMs);
  // The file after the last one that ends in time may still begin in time.
  const files = recent.slice(0, recent.findLastIndex((file) => file.untilMs - 999 <= untilMs) + 2);
  const search = new Search(criteria);
  for await (const { parts } of readFiles(archive, files)) yield* search.push(parts);
}

export async function* searchLog(node: LogOfNode, criteria: Criteria): AsyncGenerator<Found> {
  const purged = GtidSet.parse(node.view.purged);
  const grouper = new TransactionGrouper(purged.count());
  const search = new Search(criteria);
  for await (const events of dumpEvents(node, purged, new AbortController().signal)) {
    yield* search.push(grouper.push(events));
  }
  yield* search.push(grouper.end());
}

class Search {
  readonly #criteria: Criteria;
  readonly #tables: readonly TableName[] | null;
  #summary = new Summary();

  constructor(criteria: Criteria) {
    this.#criteria = criteria;
    this.#tables = criteria.tables?.map((name) => parseTableName(name)) ?? null;
  }

  push(parts: readonly Part[]): Found[] {
    const { sinceMs = 0, untilMs = Number.POSITIVE_INFINITY } = this.#criteria;
    const found: Found[] = [];
    for (const { transaction, first, last, events } of parts) {
      if (transaction.commitMs < sinceMs || transaction.commitMs > untilMs) continue;
      if (first) this.#summary = new Summary();
      for (const event of events) this.#summary.push(event);
      if (last && this.#fits(this.#summary)) found.push(this.#summary.of(transaction));
    }
    return found;
  }

  #fits({ statement, schema, changes, isOpaque }: Summary): boolean {
    const { kinds, match, minRows } = this.#criteria;
    const tables = this.#tables;
    if (match !== undefined && !statement.toLowerCase().includes(match.toLowerCase())) return false;
    const isWanted = (kind: ChangeKind): boolean => kinds === undefined || kinds.includes(kind);
    if (statement !== '' && isWanted('ddl') && minRows === undefined) {
      if (tables === null || tables.some((table) => statementConcerns(statement, schema, table))) return true;
    }
    const fitting = [...changes.values()].filter(
      (change) => isWanted(change.kind) && (tables === null || tables.some((table) => sameTable(change.name, table))),
    );
    const rows = fitting.reduce((sum, change) => sum + (change.rows ?? Number.POSITIVE_INFINITY), 0);
    return isOpaque || (fitting.length > 0 && rows >= (minRows ?? 0));
  }
}

/** Collects what one transaction does. */
class Summary {
  statement = '';
  schema = '';
  /** The transaction is compressed and too large to look into, so it may concern any table. */
  isOpaque = false;
  readonly changes = new Map<string, { name: TableName; kind: ChangeKind; rows: number | null }>();
  readonly #tables = new Map<number | null, TableName>();
  readonly #counter = new RowCounter();

  push(event: Buffer): void {
    const type = typeOfEvent(event);
    if (type === EVENT_TYPE.TRANSACTION_PAYLOAD) this.#unpack(event);
    else if (type === EVENT_TYPE.QUERY) this.#query(event);
    else if (type === EVENT_TYPE.TABLE_MAP || ROW_KINDS.has(type)) this.#rows(event);
  }

  of({ gtid, commitMs, bytes }: Transaction): Found {
    return {
      gtid: formatGtid(gtid),
      committedAt: new Date(commitMs).toISOString(),
      bytes,
      statement: this.statement,
      schema: this.schema,
      changes: [...this.changes.values()].map(({ name, ...rest }) => ({
        table: dottedName(name.schema, name.table),
        ...rest,
      })),
    };
  }

  #query(event: Buffer): void {
    const { sql, database } = parseQuery(event);
    if (TRANSACTION_CONTROL.test(sql)) return;
    this.statement ||= sql.replace(CREDENTIALS, '$1 …');
    this.schema = database;
  }

  #rows(event: Buffer): void {
    const before = this.#counter.rows;
    this.#counter.push(event);
    const after = this.#counter.rows;
    const id = tableIdOf(event);
    const kind = ROW_KINDS.get(typeOfEvent(event));
    if (kind === undefined) {
      this.#tables.set(id, tableNameOf(event));
      return;
    }
    const name = this.#tables.get(id) ?? { schema: '?', table: '?' };
    const key = `${kind} ${name.schema}\0${name.table}`;
    const { rows } = this.changes.get(key) ?? { rows: 0 };
    const isCounted = rows !== null && before !== null && after !== null;
    this.changes.set(key, { name, kind, rows: isCounted ? rows + after - before : null });
  }

  #unpack(event: Buffer): void {
    const events = unpackTransaction(event, PAYLOAD_BYTES_MAX);
    this.isOpaque = events === null;
    for (const inner of events ?? []) this.push(inner);
  }
}
