import type { MonoMs } from '../../base/brands.ts';
import { ruleHolds } from '../../base/rules.ts';
import type { BackendSession } from './backend.ts';
import { classify, isSystemSchema, type KnownFunctions } from './sql/classify.ts';
import { DEFAULT_TEXT_MODE } from './sql/lexer.ts';
import type { TableName } from './sql/table-names.ts';
import { Watermark } from './watermark.ts';

/**
 * Finds out whether the tables of a read are views that only the master can answer. A view may call CONNECTION_ID(),
 * LAST_INSERT_ID() or a stored function that reads a user variable, and the statement's text shows none of it. So each
 * name is looked up in information_schema on the replica, and a view's definition is judged like a statement.
 *
 * One worker keeps the results for a second, by account, because accounts differ in what they may see. DDL that passes
 * through the worker empties the cache at once. Other DDL goes unnoticed, so a session with state asks for fresher
 * results (`Reader.trusts`).
 */
export class ViewCache {
  readonly #functions: KnownFunctions;
  readonly #entries = new Map<string, Readonly<{ reach: Reach; at: MonoMs; executed: Watermark }>>();
  /** A replica that has not executed this may show definitions from before the last DDL. */
  #afterDdl = Watermark.NONE;

  constructor(functions: KnownFunctions) {
    this.#functions = functions;
  }

  /** DDL has run on the master, which has now executed `executed`. */
  invalidate(executed: Watermark): void {
    this.#entries.clear();
    this.#afterDdl = this.#afterDdl.with(executed);
  }

  /** What the tables reach, if that is known without asking a server; otherwise null. */
  known(tables: readonly TableName[], reader: Reader): Reach | null {
    let reach: Reach = REACH.ROWS;
    for (const table of tables) {
      const cached = this.#cached(table, reader);
      if (cached === null) return null;
      reach = furthest(reach, cached);
    }
    return reach;
  }

  /** What the tables reach. Rejects with ServerRefused or MYSQL_DOWN. */
  async lookUp(tables: readonly TableName[], reader: Reader, replica: BackendSession): Promise<Reach> {
    let reach: Reach = REACH.ROWS;
    for (const table of tables) {
      let found = this.#cached(table, reader);
      if (found === null) {
        const { executed } = replica;
        const schema = table.schema || reader.database;
        // A name that does not exist is a common table expression, or the statement fails on any server.
        found = (await this.#follow({ schema, name: table.name }, replica, new Map())) ?? REACH.ROWS;
        if (this.#entries.size >= ENTRIES_MAX) this.#entries.clear();
        if (executed.covers(this.#afterDdl))
          this.#entries.set(keyOf(table, reader), { reach: found, at: reader.now, executed });
      }
      reach = furthest(reach, found);
    }
    return reach;
  }

  #cached(table: TableName, reader: Reader): Reach | null {
    const entry = this.#entries.get(keyOf(table, reader));
    if (entry === undefined || reader.now - entry.at >= CACHE_MS) return null;
    const trusted = reader.trusts !== null && entry.executed.covers(reader.trusts);
    return trusted || !ruleHolds('stateful-reads-look-views-up') ? entry.reach : null;
  }

  /**
   * Null if the account sees no such table. `visited` has the tables of this search, so that each is asked for once.
   */
  async #follow(table: TableName, replica: BackendSession, visited: Map<string, Reach | null>): Promise<Reach | null> {
    const key = `${table.schema}\0${table.name}`;
    if (visited.has(key)) return visited.get(key) ?? null;
    if (isSystemSchema(table.schema) || visited.size >= NESTED_TABLES_MAX) return REACH.SESSION;
    visited.set(key, REACH.SESSION);
    const reach = await this.#judge(table, replica, visited);
    visited.set(key, reach);
    return reach;
  }

  async #judge(table: TableName, replica: BackendSession, visited: Map<string, Reach | null>): Promise<Reach | null> {
    if (table.schema === '') return null;
    const [type, definition] = (await replica.query(definitionQuery(table))).rows[0] ?? [];
    if (type === undefined) return null;
    if (type !== 'VIEW') return REACH.ROWS;
    // Without SHOW VIEW the definition is empty, and an empty statement is not routed as a read.
    const meaning = classify(Buffer.from(definition ?? ''), DEFAULT_TEXT_MODE, this.#functions);
    if (meaning.route !== 'read') return REACH.SESSION;
    let reach: Reach = meaning.callsReadFunction ? REACH.READ_FUNCTIONS : REACH.ROWS;
    for (const inner of meaning.tables) {
      const found = await this.#follow({ schema: inner.schema || table.schema, name: inner.name }, replica, visited);
      // MySQL stores the names of tables with their schema. One that the account cannot see may be any view.
      reach = furthest(reach, found ?? (inner.schema === '' ? REACH.ROWS : REACH.SESSION));
    }
    return reach;
  }
}

const caches = new WeakMap<object, ViewCache>();

/** The cache that all sessions of one port in one worker share. */
export function viewCacheOf(port: Readonly<{ functions: KnownFunctions }>): ViewCache {
  const cache = caches.get(port) ?? new ViewCache(port.functions);
  caches.set(port, cache);
  return cache;
}

/** What a read of a table can depend on. Each level includes the ones before it. */
export const REACH = {
  ROWS: 0,
  /** Stored functions from `[split] read_functions`. They write nothing, but may read a user variable. */
  READ_FUNCTIONS: 1,
  /** The session or the server, or something that the account may not look into. */
  SESSION: 2,
} as const;
export type Reach = (typeof REACH)[keyof typeof REACH];

/** The session that wants to read. */
export type Reader = Readonly<{
  user: string;
  database: string;
  now: MonoMs;
  /** It accepts a cached result only from a replica that had executed this. With null it accepts none. */
  trusts: Watermark | null;
}>;

/** A view that is replaced through another worker or port is judged by its old definition for at most this long. */
const CACHE_MS = 1000;
const ENTRIES_MAX = 50_000;
const NESTED_TABLES_MAX = 200;

const furthest = (a: Reach, b: Reach): Reach => (a > b ? a : b);

const keyOf = ({ schema, name }: TableName, { user, database }: Reader): string =>
  `${user}\0${schema || database}\0${name}`;

/** The query gives the same bytes whatever character sets, sql_mode and limits the client has set. */
function definitionQuery({ schema, name }: TableName): string {
  const literal = (text: string): string => `_utf8mb3 X'${Buffer.from(text).toString('hex')}'`;
  const named = (alias: string): string =>
    `${alias}.TABLE_SCHEMA = ${literal(schema)} AND ${alias}.TABLE_NAME = ${literal(name)}`;
  return (
    'SELECT /*+ MAX_EXECUTION_TIME(5000) SET_VAR(sql_big_selects = ON) */ ' +
    'CONVERT(t.TABLE_TYPE USING binary), CONVERT(v.VIEW_DEFINITION USING binary) FROM information_schema.TABLES t ' +
    `LEFT JOIN information_schema.VIEWS v ON ${named('v')} WHERE ${named('t')} LIMIT 1`
  );
}
