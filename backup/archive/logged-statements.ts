/** Collects the statements that the archive holds as text, and finds those that may change certain tables. */
import { asComposed } from '../../mysql/binlog/applier/composed-statement.ts';
import { EVENT_CRC_BYTES, EVENT_TYPE } from '../../mysql/binlog/binlog-event.ts';
import { ddlIn } from '../../mysql/binlog/ddl-event.ts';
import { type QueryWithStatus, readQueryWithStatus } from '../../mysql/binlog/query-status.ts';
import { typeOfEvent } from '../../mysql/binlog/row-transaction.ts';
import { tokensOfQuery } from '../../mysql/binlog/statement-tokens.ts';
import { formatGtid, type Gtid } from '../../mysql/gtid/gtid.ts';
import { sameName, type TableName } from './table-names.ts';
import type { Part } from './transactions.ts';

const KEPT_BYTES_MAX = 8 * 1024 * 1024;

/** These statements change neither rows nor definitions. SET is logged only for passwords and roles. */
const HARMLESS = /^(ANALYZE|OPTIMIZE|FLUSH|GRANT|REVOKE|SET) |^(CREATE|ALTER|DROP|RENAME) (USER|ROLE)$/;
/** These name every table that they change. Any other can reach a table through a view, a trigger or a function. */
const DDL = /^(CREATE|ALTER|DROP|RENAME|TRUNCATE|REPAIR) /;
const REPLACEMENT_CHARACTER = '\ufffd';

const NOT_ROWS = 'was logged as a statement, which may change any table';

export class LoggedStatements {
  /** A statement that is repeated, such as a nightly TRUNCATE, is kept once. */
  readonly #kept = new Map<string, Readonly<{ gtid: Gtid; query: QueryWithStatus }>>();
  #bytes = 0;
  #doubtAboutAll: string | null = null;

  /** It need not unpack anything, because MySQL compresses only transactions that consist of rows. */
  add({ transaction: { gtid }, events }: Part): void {
    for (const event of events) {
      if (typeOfEvent(event) === EVENT_TYPE.EXECUTE_LOAD_QUERY)
        this.#doubtAboutAll ??= `${formatGtid(gtid)} ${NOT_ROWS}`;
      const sql = ddlIn(event);
      if (sql === null || this.#doubtAboutAll !== null) continue;
      // The event is copied, because it shares its memory with a large part of the file.
      const query = readQueryWithStatus(new Uint8Array(asComposed(event).subarray(0, -EVENT_CRC_BYTES)));
      const key = [query.schema, query.sqlMode, query.clientCollation, sql].join('\0');
      if (this.#kept.has(key)) continue;
      this.#kept.set(key, { gtid, query });
      this.#bytes += event.length;
      if (this.#bytes > KEPT_BYTES_MAX) this.#doubtAboutAll = 'the archive holds too much DDL to check';
    }
  }

  /** Returns null if only row events change these tables. Otherwise it returns a clause that says what else may. */
  doubtAbout(tables: readonly TableName[]): string | null {
    for (const { gtid, query } of this.#kept.values()) {
      const doubt = doubtIn(query, tables);
      if (doubt !== null) return `${formatGtid(gtid)} ${doubt}`;
    }
    return this.#doubtAboutAll;
  }
}

/** The statement is not parsed, so a column with the name of a table counts too. */
function doubtIn(query: QueryWithStatus, tables: readonly TableName[]): string | null {
  const tokens = [...tokensOfQuery(query)].filter(({ kind }) => kind === 'word' || kind === 'name');
  const words = tokens.map(({ text }) => text);
  const start = words.slice(0, 2).join(' ').toUpperCase();
  if (HARMLESS.test(start)) return null;
  if (!DDL.test(start)) return NOT_ROWS;
  if (words.some((word) => word.includes(REPLACEMENT_CHARACTER))) return 'is DDL in an unknown character set';
  const names = (name: string): boolean => words.some((word) => sameName(word, name));
  const dropsSchema = /^DROP (DATABASE|SCHEMA)$/.test(start);
  const named = tables.find(
    ({ schema, table }) => (sameName(query.schema, schema) || names(schema)) && (dropsSchema || names(table)),
  );
  return named === undefined ? null : `is DDL that may change ${named.schema}.${named.table}`;
}
