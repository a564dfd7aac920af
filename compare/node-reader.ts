/** Reads one node's data for a comparison, and keeps out of the way of DDL while it does. */
import type { Connection, ConnectionOptions } from 'mysql2/promise';
import { INTERNAL_ACCOUNTS, type InternalAccount, internalLogin } from '../base/accounts.ts';
import { delay, unlessAborted } from '../base/async.ts';
import { type Subject, subjectKey } from '../base/check/check-state.ts';
import { marked } from '../base/check/damage.ts';
import { PhxError, reasonOf } from '../base/errors.ts';
import type { Clock } from '../base/ports.ts';
import type { NodeAddress, Security } from '../base/topology.ts';
import { DESCRIBE_PROCEDURE } from '../mysqld/accounts/describe-procedure.ts';
import { logInAsClient, logInAtAdminPort } from '../mysqld/host/connections/admin-port.ts';
import { sqlText } from '../mysqld/sql-text.ts';
import type { RowHash } from './compare.ts';
import {
  type Definition,
  definitionOf,
  definitionSql,
  dependentIndexes,
  fulltextIndexes,
  objectsOf,
  type ShownColumn,
  shownColumns,
} from './definition.ts';
import {
  bySchema,
  type ChangedTable,
  changesIn,
  changesSql,
  namesSql,
  type Results,
  type Row,
  shapeIn,
  shapeSql,
  subjectIn,
  TABLES_SQL,
} from './dictionary.ts';
import type { FulltextIndex } from './fulltext.ts';
import { sessionSql } from './session.ts';
import {
  boundSql,
  checksumSql,
  firstRowsSql,
  fullName,
  type KeyRange,
  type KeyValue,
  keyOf,
  rowsSql,
  type Table,
} from './table.ts';

const CONNECT_MS_MAX = 5_000;
const STATEMENT_MS_MAX = 60_000;
/** A statement that has held a table for this long is watched, at the same interval, for DDL that waits behind it. */
const WATCH_MS = 100;
/** A table that is read ahead is not watched, so DDL may wait for this long. */
const AHEAD_MS_MAX = 200;
const PROBE_MS_MAX = 50;
const ER_ACCESS_DENIED = 1045;
export const ER_PACKET_OVERFLOWED = 1301;
const ER_QUERY_TIMEOUT = 3024;

const THIS_TABLE = 'TABLE_SCHEMA = ? AND TABLE_NAME = ?';
const EXECUTED_SQL = 'SELECT @@GLOBAL.gtid_executed AS gtids';
const UNLOCK_SQL = 'ROLLBACK TO SAVEPOINT chunk';
const CLOCK_SQL = 'SELECT UNIX_TIMESTAMP(NOW(6)) * 1000 AS ms';

/** A reader's connection needs these options. */
export const READER_CONNECTION: ConnectionOptions = {
  multipleStatements: true,
  dateStrings: true,
  supportBigNumbers: true,
  bigNumberStrings: true,
};

type SqlError = Partial<Readonly<{ errno: number; sqlState: string }>>;

/**
 * A statement has failed although its server works.
 *
 *   changed   the table was altered or dropped after the snapshot
 *   locked    DDL or LOCK TABLES wanted the table, or had it
 *   slow      the statement has reached its time limit
 *   refused   any other error
 *
 * MySQL's own message is left out, because it may quote a key.
 */
export class Obstacle extends Error {
  override readonly name = 'Obstacle';
  readonly kind: 'changed' | 'locked' | 'slow' | 'refused';
  readonly errno: number;
  readonly node: number;

  /** `server` is what the message calls the node. */
  constructor(node: number, errno: number, kind = OBSTACLES[errno] ?? 'refused', server = `node ${node}`) {
    super(`${obstacleText(kind, errno)} on ${server}`);
    this.kind = kind;
    this.errno = errno;
    this.node = node;
  }
}

function obstacleText(kind: Obstacle['kind'], errno: number): string {
  if (kind === 'locked') return 'DDL or a lock is in the way';
  return errno === ER_PACKET_OVERFLOWED ? 'a value is larger than max_allowed_packet' : `MySQL error ${errno}`;
}

const OBSTACLES: Readonly<Record<number, Obstacle['kind']>> = {
  ...Object.fromEntries([1146, 1054, 1412, 1051, 1049, 1356, 1176, 1191].map((errno) => [errno, 'changed' as const])),
  1205: 'locked',
  1213: 'locked',
  188: 'slow', // A full-text search has used up its result cache.
  [ER_QUERY_TIMEOUT]: 'slow',
};
/** The server is shutting down or going offline, or has ended the session. */
const SESSION_ENDED: ReadonlySet<number> = new Set([1053, 1317, 1927, 3032, 3169, 4031]);

/** `dependent` names the indexes whose entries depend on the session. */
type TableDefinition = Readonly<{
  parts: Definition;
  fulltext: readonly FulltextIndex[];
  dependent: readonly string[];
  columns: readonly ShownColumn[];
}>;

export type ReaderOptions = Readonly<{
  security: Security;
  clock: Clock;
  /** The time limit of a statement that reads a table. */
  chunkMs: number;
  /** The reader gets in even if clients have used up max_connections. */
  triesAdminPort?: boolean;
}>;

/** A session as `phxsql_verify`. It sees rows and definitions as they were when the snapshot was taken. */
export class NodeReader {
  readonly node: number;
  readonly #options: Pick<ReaderOptions, 'clock' | 'chunkMs'>;
  readonly #openWatcher: (() => Promise<Connection>) | null;
  readonly #connection: Connection;
  /** A second session, which watches and ends the first. It is opened when a statement first takes long. */
  #watcher: Promise<Connection> | null = null;
  #watch: AbortController | null = null;
  #gaveWay = false;
  /** What `describeAhead` has fetched in this snapshot, by the key of each table. */
  readonly #described = new Map<string, Readonly<{ table: Table; definition: readonly Row[] }>>();
  /** What `readAhead` has fetched in this snapshot, by the statements that would otherwise fetch it. */
  readonly #ahead = new Map<string, Results>();
  readonly #closed = new AbortController();
  #running = 0;
  #series = '';
  #busyMs = 0;
  #roundTripMs = Number.POSITIVE_INFINITY;

  /** Without `openWatcher`, the session keeps its snapshot even if DDL has to wait for one of its statements. */
  protected constructor(
    node: number,
    options: Pick<ReaderOptions, 'clock' | 'chunkMs'>,
    connection: Connection,
    openWatcher: (() => Promise<Connection>) | null,
  ) {
    this.node = node;
    this.#openWatcher = openWatcher;
    this.#options = options;
    this.#connection = connection;
    (connection as unknown as NodeJS.EventEmitter).on('error', () => this.close());
  }

  /** What messages call the server. */
  get server(): string {
    return `node ${this.node}`;
  }

  #obstacle(errno: number, kind?: Obstacle['kind']): Obstacle {
    return new Obstacle(this.node, errno, kind, this.server);
  }

  /** @throws PhxError UNAVAILABLE, MYSQL_AUTH */
  static async open(address: NodeAddress, options: ReaderOptions): Promise<NodeReader> {
    let reader: NodeReader | undefined;
    try {
      const connection = await logIn(address, options);
      // If the administrative port did not answer, the second session does not wait for it again.
      const again = { ...options, triesAdminPort: connection.config.port !== address.mysql };
      reader = new NodeReader(address.id, options, connection, () => logIn(address, again));
      await reader.prepare();
      await reader.requireAccess();
      return reader;
    } catch (error) {
      reader?.close();
      const { id, host, mysql } = address;
      if ((error as SqlError).errno === ER_ACCESS_DENIED) {
        throw new PhxError('MYSQL_AUTH', `read node ${id}: ${reasonOf(error)}`, {
          hint: 'If the account phxsql_verify is missing, run `phxsql switchover`. The next master creates it.',
        });
      }
      throw new PhxError('UNAVAILABLE', `read node ${id} at ${host}:${mysql}: ${reasonOf(error)}`);
    }
  }

  protected async prepare(): Promise<void> {
    const series = `SELECT SUBSTRING_INDEX(@@version, '.', 2) AS series`;
    const results = await this.#run([...sessionSql(this.#options.chunkMs), series]);
    this.#series = String(results.at(-1)?.[0]?.['series']);
  }

  get isOpen(): boolean {
    return !this.#closed.signal.aborted;
  }

  /** The release series of its MySQL, such as 8.4. */
  get series(): string {
    return this.#series;
  }

  /**
   * How long the server has worked on this session's statements. One thread runs a statement, so it cannot have used
   * more processor time than that.
   */
  get busyMs(): number {
    return this.#busyMs;
  }

  /** The shortest time that a statement and its answer have spent on the way. */
  get roundTripMs(): number {
    return Number.isFinite(this.#roundTripMs) ? this.#roundTripMs : 0;
  }

  /**
   * The account sees no table while its grants are damaged, or while partial_revokes is ON and it has a wildcard grant.
   * That must not pass for a node without tables.
   * @throws PhxError UNAVAILABLE
   */
  async requireAccess(): Promise<void> {
    const own = `PRIVILEGE_TYPE = 'SELECT' AND GRANTEE = '''${INTERNAL_ACCOUNTS.verify}''@''%'''`;
    const [[row] = []] = await this.#run([
      `SELECT EXISTS (SELECT 1 FROM information_schema.USER_PRIVILEGES WHERE ${own}) OR NOT @@GLOBAL.partial_revokes
         AND EXISTS (SELECT 1 FROM information_schema.SCHEMA_PRIVILEGES WHERE ${own} AND TABLE_SCHEMA = '%') AS sees`,
    ]);
    if (Number(row?.['sees']) === 1) return;
    this.close();
    throw new PhxError(
      'UNAVAILABLE',
      `${INTERNAL_ACCOUNTS.verify} lacks its grants on node ${this.node}, or partial_revokes is still ON there; run phxsql status to see why`,
    );
  }

  async executed(): Promise<string> {
    return gtidsIn(await this.#run([EXECUTED_SQL]));
  }

  /**
   * Opens a snapshot, and returns what the server had executed just afterwards. A snapshot does not hide a later RENAME
   * or a dropped partition. So `pinned` is locked against DDL at once, until the first statement that reads a table.
   */
  async snapshot(pinned: Subject | null = null): Promise<string> {
    this.#described.clear();
    this.#ahead.clear();
    const begin = ['START TRANSACTION WITH CONSISTENT SNAPSHOT, READ ONLY', 'SAVEPOINT chunk'];
    if (pinned === null) return gtidsIn(await this.#run([...begin, EXECUTED_SQL]));
    this.#beginWatch(pinned);
    return gtidsIn(await this.#run([...begin, `SELECT 1 FROM ${fullName(pinned)} LIMIT 0`, EXECUTED_SQL]));
  }

  /** Closes the snapshot. If a statement still runs because another node's has failed, it ends the session. */
  async leave(): Promise<void> {
    this.#endWatch();
    if (this.#running > 0) await this.#kill();
    else if (this.isOpen) await this.#run(['ROLLBACK']).catch(() => this.close());
  }

  /** The tables of users. */
  async tables(): Promise<readonly Subject[]> {
    const [rows = []] = await this.#askDictionary([TABLES_SQL]);
    return rows.map(subjectIn);
  }

  /** Returns those of the tables that exist, as the dictionary spells them. */
  async tablesAmong(tables: readonly Subject[]): Promise<readonly Subject[]> {
    return (await this.#askDictionary(bySchema(tables).map(namesSql))).flat().map(subjectIn);
  }

  /** Returns those of the tables that have changed recently, as far as InnoDB remembers. */
  async changesAmong(tables: readonly Subject[]): Promise<readonly ChangedTable[]> {
    const subject = { schema: '', name: 'the statistics of its tables' };
    const statements = bySchema(tables).map((group) => limited(subject, changesSql(group), STATEMENT_MS_MAX));
    return changesIn((await this.#run(statements)).flat());
  }

  /** What the server has executed by now, and InnoDB's figures for a table. They are not part of the snapshot. */
  async present({ schema, name }: Subject): Promise<Readonly<{ gtids: string; unchangedMs: number; bytes: number }>> {
    const figures = `SELECT TIMESTAMPDIFF(SECOND, UPDATE_TIME, NOW()) AS age, DATA_LENGTH AS bytes
      FROM information_schema.TABLES WHERE ${THIS_TABLE}`;
    const results = await this.#run(
      [limited({ schema, name }, figures, STATEMENT_MS_MAX), EXECUTED_SQL],
      [schema, name],
    );
    const { age = null, bytes = 0 } = results[0]?.[0] ?? {};
    const unchangedMs = age === null ? Number.POSITIVE_INFINITY : (Number(age) - 1) * 1000;
    return { gtids: gtidsIn(results), unchangedMs, bytes: Number(bytes) };
  }

  /** Fetches in one round trip what `table` and `definition` return for these tables in this snapshot. */
  async describeAhead(subjects: readonly Subject[]): Promise<void> {
    this.#described.clear();
    const requests = bySchema(subjects).map((group) => ({
      ...group,
      statements: [definitionSql(group), 'SHOW WARNINGS', ...shapeSql(group)],
    }));
    const results = [...(await this.#askDictionary(requests.flatMap(({ statements }) => statements)))];
    for (const { schema, names, statements } of requests) {
      const [definitions = [], warnings, ...shapes] = results.splice(0, statements.length);
      this.#requireWholeValues(warnings);
      for (const name of names) {
        const own = (rows: readonly Row[]): readonly Row[] => rows.filter(({ t }) => t === name);
        const table = shapeIn({ schema, name }, shapes.map(own));
        if (table !== null) this.#described.set(subjectKey(table), { table, definition: own(definitions) });
      }
    }
  }

  /** Fetches in one round trip the checksums of those described tables that have fewer than `rows` rows. */
  async readAhead(rows: number): Promise<void> {
    this.#ahead.clear();
    const tables = [...this.#described.values()].map(({ table }) => table);
    const sums = await this.#run(
      tables.flatMap((table) => [limited(table, firstRowsSql(table, rows), AHEAD_MS_MAX), UNLOCK_SQL]),
    );
    for (const [i, table] of tables.entries()) {
      const sum = sums[2 * i] ?? [];
      if (Number(sum[0]?.['n']) < rows) this.#ahead.set(wholeSql(table), [sum]);
    }
  }

  /** Whether `readAhead` has fetched the checksum of the whole table. */
  hasReadAhead(table: Table): boolean {
    return this.#ahead.has(wholeSql(table));
  }

  #askDictionary(statements: readonly string[]): Promise<Results> {
    return this.#run(statements.map((sql) => withTimeLimit(sql, STATEMENT_MS_MAX)));
  }

  /** Returns null if there is no such table. */
  async table({ schema, name }: Subject): Promise<Table | null> {
    const known = this.#described.get(subjectKey({ schema, name }));
    return known?.table ?? shapeIn({ schema, name }, await this.#askDictionary(shapeSql({ schema, names: [name] })));
  }

  async definition({ schema, name }: Subject): Promise<TableDefinition> {
    const known = this.#described.get(subjectKey({ schema, name }));
    const [rows = [], warnings] =
      known === undefined
        ? await this.#askDictionary([definitionSql({ schema, names: [name] }), 'SHOW WARNINGS'])
        : [known.definition];
    this.#requireWholeValues(warnings);
    return {
      parts: definitionOf(rows),
      fulltext: fulltextIndexes(rows),
      dependent: dependentIndexes(rows),
      columns: shownColumns(rows),
    };
  }

  /** The objects of one of OBJECT_KINDS. */
  async objects(kind: string): Promise<Definition> {
    return objectsOf(await this.describe(kind));
  }

  /** Their rows of `name` and `facts`. */
  async describe(kind: string): Promise<readonly Row[]> {
    const results = await this.#run([this.describeStatement(kind), 'SHOW WARNINGS', UNLOCK_SQL]);
    this.#requireWholeValues(results.at(-2));
    return results[0] ?? [];
  }

  protected describeStatement(kind: string): string {
    return `CALL mysql.${DESCRIBE_PROCEDURE}(${sqlText(kind)})`;
  }

  /** Runs a statement that reads no table of users. */
  async ask(sql: string): Promise<readonly Row[]> {
    return (await this.#askDictionary([sql]))[0] ?? [];
  }

  /** MySQL only warns when it replaces a long text with NULL, and two different texts would then look equal. */
  #requireWholeValues(warnings: readonly Row[] = []): void {
    if (warnings.some((row) => row['Code'] === ER_PACKET_OVERFLOWED)) throw this.#obstacle(ER_PACKET_OVERFLOWED);
  }

  /** The key of the last of the `rows` rows that follow `after`, or null if fewer are left. */
  async bound(table: Table, after: KeyValue | null, rows: number): Promise<KeyValue | null> {
    if (Number(this.#ahead.get(wholeSql(table))?.[0]?.[0]?.['n']) < rows) return null;
    const [[row] = []] = await this.read(table, [boundSql(table, after, rows)]);
    return row === undefined ? null : keyOf(table, row);
  }

  async checksum(table: Table, range: KeyRange): Promise<Readonly<{ rows: number; text: string }>> {
    const sql = checksumSql(table, range);
    const [[row] = []] = this.#ahead.get(sql) ?? (await this.read(table, [sql]));
    if (Number(row?.['sum']) < 0) throw this.#obstacle(ER_PACKET_OVERFLOWED);
    return { rows: Number(row?.['n']), text: `${row?.['n']}:${row?.['sum']}` };
  }

  async rows(table: Table, range: KeyRange): Promise<readonly RowHash[]> {
    const [rows = []] = await this.read(table, [rowsSql(table, range)]);
    return rows.map((row) => ({ key: keyOf(table, row), hash: String(row['hash']) }));
  }

  /** Runs statements that read `table`. Rolling back to the savepoint releases the lock that would block an ALTER. */
  async read(table: Subject, statements: readonly string[]): Promise<Results> {
    const { chunkMs } = this.#options;
    this.#beginWatch(table);
    try {
      const results = await this.#run(
        [...statements.map((sql) => limited(table, sql, chunkMs)), UNLOCK_SQL],
        [],
        chunkMs + STATEMENT_MS_MAX,
      );
      return results.slice(0, -1);
    } finally {
      this.#endWatch();
    }
  }

  close(): void {
    if (!this.isOpen) return;
    this.#endWatch();
    // A session that says goodbye does not count as an aborted client.
    const end = (connection: Connection): unknown => connection.end().catch(() => connection.destroy());
    if (this.#running === 0) end(this.#connection);
    else this.#connection.destroy();
    this.#closed.abort();
    this.#watcher?.then(end, () => {});
    this.#watcher = null;
  }

  /**
   * DDL that waits for our lock makes every later statement on the table wait too. So a probe that gets no answer shows
   * it, without any privilege. On a busy machine one probe may be late for no reason.
   */
  #beginWatch(table: Subject): void {
    if (this.#watch !== null) return;
    this.#watch = new AbortController();
    const { signal } = this.#watch;
    const sql = `SELECT /*+ MAX_EXECUTION_TIME(${PROBE_MS_MAX}) */ 1 FROM ${fullName(table)} LIMIT 0`;
    const isBlocked = (): Promise<boolean> =>
      this.#onWatcher(sql).then(
        () => false,
        ({ errno }: SqlError) => errno === ER_QUERY_TIMEOUT,
      );
    const watch = async (): Promise<void> => {
      do await delay(this.#options.clock, WATCH_MS, signal);
      while (!((await isBlocked()) && (await isBlocked())));
      if (signal.aborted) return;
      this.#gaveWay = true;
      await this.#kill();
    };
    watch().catch(() => {});
  }

  #endWatch(): void {
    this.#watch?.abort();
    this.#watch = null;
  }

  /** Closing the connection is not enough, because the server would run the statement to its end. */
  async #kill(): Promise<void> {
    if (this.isOpen) await this.#onWatcher(`KILL ${this.#connection.threadId}`).catch(() => {});
    this.close();
  }

  async #onWatcher(sql: string): Promise<void> {
    if (!this.isOpen) throw new PhxError('CANCELLED', 'the session has ended');
    if (this.#openWatcher === null) return;
    this.#watcher ??= this.#openWatcher();
    const watcher = this.#watcher;
    try {
      await (await watcher).query({ sql, timeout: CONNECT_MS_MAX });
    } catch (error) {
      if (isAnswer(error)) throw error;
      if (this.#watcher === watcher) this.#watcher = null;
      watcher.then(
        (connection) => connection.destroy(),
        () => {},
      );
      throw error;
    }
  }

  /** Runs the statements in one round trip. @throws Obstacle, or PhxError UNAVAILABLE if the session is lost */
  async #run(
    statements: readonly string[],
    values: readonly string[] = [],
    timeout = STATEMENT_MS_MAX,
  ): Promise<Results> {
    const { clock } = this.#options;
    const began = clock.now();
    let serverMs = Number.NaN;
    this.#running += 1;
    let isLate = false;
    const cancelTimer = clock.after(timeout, () => {
      isLate = true;
      void this.#kill();
    });
    try {
      const sql = [CLOCK_SQL, ...statements, CLOCK_SQL].join(';\n');
      // mysql2 never answers a statement whose connection was destroyed meanwhile.
      const answer = this.#connection.query({ sql, values: [...values] });
      const [result] = await unlessAborted(this.#closed.signal, 'the session has ended', answer);
      const results = (result as readonly unknown[]).map((each) => (Array.isArray(each) ? (each as Row[]) : []));
      serverMs = Number(results.at(-1)?.[0]?.['ms']) - Number(results[0]?.[0]?.['ms']);
      return results.slice(1, -1);
    } catch (error) {
      if (this.#gaveWay) throw this.#obstacle(0, 'locked');
      if (isAnswer(error)) throw this.#obstacle(error.errno);
      this.close();
      throw new PhxError(
        'UNAVAILABLE',
        `read ${this.server}: ${isLate ? `no answer within ${timeout} ms` : reasonOf(error)}`,
      );
    } finally {
      cancelTimer();
      this.#running -= 1;
      this.#account(clock.now() - began, serverMs);
    }
  }

  /** The server's own clock tells its work from a slow link. After an error or a jump of that clock, we estimate. */
  #account(tookMs: number, serverMs: number): void {
    const isMeasured = serverMs >= 0 && serverMs <= tookMs;
    if (isMeasured) this.#roundTripMs = Math.min(this.#roundTripMs, tookMs - serverMs);
    this.#busyMs += isMeasured ? serverMs : Math.max(0, tookMs - this.#roundTripMs);
  }
}

const wholeSql = (table: Table): string => checksumSql(table, { after: null, upTo: null });

/** The server ends such a statement by itself, even if we have died or cannot reach it with a KILL. */
const withTimeLimit = (sql: string, ms: number): string =>
  sql.replace(/^SELECT /, `SELECT /*+ MAX_EXECUTION_TIME(${ms}) */ `);

const limited = (table: Subject, sql: string, ms: number): string => marked(table, withTimeLimit(sql, ms));

/** Returns a function that tells how long the busiest of the servers has worked since this call. */
export function workMeter(readers: readonly NodeReader[]): () => number {
  const before = readers.map(({ busyMs }) => busyMs);
  return () => Math.max(...readers.map(({ busyMs }, i) => busyMs - (before[i] ?? 0)));
}

/** The server has refused a statement, and the session lives on. */
function isAnswer(error: unknown): error is Readonly<{ errno: number }> {
  const { errno, sqlState } = error as SqlError;
  return errno !== undefined && sqlState !== undefined && !SESSION_ENDED.has(errno);
}

/** Logs in as `phxsql_verify`, or as another of the cluster's accounts. */
export async function logIn(
  { host, mysql: port }: NodeAddress,
  options: Pick<ReaderOptions, 'security' | 'triesAdminPort'>,
  account: InternalAccount = 'verify',
): Promise<Connection> {
  const { tls } = options.security;
  const login = { connectTimeout: CONNECT_MS_MAX, ...internalLogin(options.security, account), ...READER_CONNECTION };
  const atAdminPort = options.triesAdminPort ? await logInAtAdminPort({ host, port }, tls, login) : null;
  return atAdminPort ?? logInAsClient({ host, port }, tls, login);
}

const gtidsIn = (results: Results): string => String(results.at(-1)?.[0]?.['gtids'] ?? '').replaceAll('\n', '');
