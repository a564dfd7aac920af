/** Shows a copy and its origin to the engine of `phxsql verify` as if they were two nodes. */
import type { Connection, ConnectionOptions, RowDataPacket } from 'mysql2/promise';
import type { Subject } from '../../base/check/check-state.ts';
import { PhxError, reasonOf } from '../../base/errors.ts';
import { connectToMysql } from '../../base/system/mysql-connection.ts';
import { systemClock } from '../../base/system/system-clock.ts';
import type { Definition } from '../../compare/definition.ts';
import { NodeReader, READER_CONNECTION } from '../../compare/node-reader.ts';
import { fullName, type Table } from '../../compare/table.ts';
import { quotedName } from '../../mysql/sql/quoted-name.ts';
import { utf8Of } from '../../mysql/sql/token-edits.ts';
import { describeSql } from '../../mysqld/accounts/describe-procedure.ts';
import type { TableName } from '../shared/rows.ts';
import { type Context, comparableParts, type Renaming, shownParts } from './comparable-parts.ts';

export const [ORIGIN, COPY] = [1, 2] as const;

/** A session waits while the rows are copied, and a table without a key is read in one statement. */
const ONE_WEEK_MS = 7 * 86_400_000;
/** A firewall may drop a connection that is silent for some minutes. */
const KEEP_ALIVE_MS = 60_000;

export type Side = Readonly<{
  node: typeof ORIGIN | typeof COPY;
  /** Names the server in messages. */
  server: string;
  connect: () => Promise<Connection>;
  /** The time limit of a statement and of an idle session. */
  chunkMs?: number;
  /** The session ends when DDL waits for it. That is only for callers that can take another snapshot. */
  givesWay?: true;
  /** Nobody writes to the compared tables on this server. */
  isPrivate?: true;
  renamings?: readonly Renaming[];
  /** The account may call mysql.phxsql_describe. Any other must be allowed to read what that reads. */
  hasProcedure?: boolean;
}>;

/** The copiers hold a name as bytes, and the engine holds it as text. */
export const subjectOf = ({ schema, name }: TableName): Subject => ({ schema: utf8Of(schema), name: utf8Of(name) });

export const connectWith =
  (login: ConnectionOptions): Side['connect'] =>
  () =>
    connectToMysql({ ...login, ...READER_CONNECTION, keepAliveInitialDelay: KEEP_ALIVE_MS });

/** Every method takes and returns the names that the origin has. */
export class ProofReader extends NodeReader implements Disposable {
  readonly #side: Side;
  #serverUuid = '';

  private constructor(side: Side, connection: Connection) {
    const { node, connect, givesWay, chunkMs = ONE_WEEK_MS } = side;
    super(node, { clock: systemClock, chunkMs }, connection, givesWay ? connect : null);
    this.#side = side;
  }

  /** @throws PhxError UNAVAILABLE */
  static async of(side: Side): Promise<ProofReader> {
    let reader: ProofReader | undefined;
    try {
      const connection = await side.connect();
      reader = new ProofReader(side, connection);
      await reader.prepare();
      // The strings in an index's expression have this collation, and a lookup must not mix it with another.
      await connection.query('SET collation_connection = @@default_collation_for_utf8mb4');
      const [[row]] = await connection.query<RowDataPacket[]>('SELECT @@server_uuid AS uuid');
      reader.#serverUuid = String(row?.['uuid']);
      return reader;
    } catch (error) {
      reader?.close();
      throw new PhxError('UNAVAILABLE', `Cannot read ${side.server}: ${reasonOf(error)}`);
    }
  }

  override get server(): string {
    return this.#side.server;
  }

  get side(): Side['node'] {
    return this.#side.node;
  }

  get serverUuid(): string {
    return this.#serverUuid;
  }

  /** The engine compares definitions only within a series. A copy's are compared in any case. */
  override get series(): string {
    return 'any';
  }

  /** A table that the account cannot see counts as missing, so it never passes for equal. */
  override async requireAccess(): Promise<void> {}

  override async table(subject: Subject): Promise<Table | null> {
    const table = await super.table(this.#own(subject));
    return table === null ? null : { ...table, schema: subject.schema, name: subject.name };
  }

  override async definition(subject: Subject): ReturnType<NodeReader['definition']> {
    const definition = await super.definition(this.#own(subject));
    const context = this.#contextOf(subject);
    return { ...definition, parts: comparableParts(definition.parts, await this.createTable(subject), context) };
  }

  /** Returns the parts without SHOW CREATE TABLE, so that equal tables may still look different. */
  async quickParts(subject: Subject): Promise<Readonly<{ parts: Definition; hasDependentIndex: boolean }>> {
    const { parts, dependent } = await super.definition(subject);
    return { parts: comparableParts(parts, '', this.#contextOf(subject)), hasDependentIndex: dependent.length > 0 };
  }

  protected override describeStatement(kind: string): string {
    return this.#side.hasProcedure ? super.describeStatement(kind) : describeSql(kind);
  }

  override async present(subject: Subject): ReturnType<NodeReader['present']> {
    const present = await super.present(this.#own(subject));
    return this.#side.isPrivate ? { ...present, unchangedMs: Number.POSITIVE_INFINITY } : present;
  }

  override read(subject: Subject, statements: readonly string[]): ReturnType<NodeReader['read']> {
    const own = this.#own(subject);
    if (own === subject) return super.read(subject, statements);
    const from = `FROM ${fullName(own)} AS ${quotedName(subject.name)}`;
    return super.read(
      own,
      statements.map((sql) => sql.replaceAll(`FROM ${fullName(subject)}`, () => from)),
    );
  }

  /** Returns what SHOW CREATE TABLE says. */
  async createTable(subject: Subject): Promise<string> {
    const show = `SHOW CREATE TABLE ${fullName(this.#own(subject))}`;
    const [[row] = []] = await this.read(subject, [show]);
    return String(row?.['Create Table']);
  }

  async shownParts(subject: Subject): Promise<Definition> {
    return shownParts(await this.createTable(subject), this.#contextOf(subject));
  }

  #contextOf(subject: Subject): Context {
    return { isCopy: this.node === COPY, own: this.#renamingOf(subject), all: this.#side.renamings ?? [] };
  }

  #renamingOf({ schema, name }: Subject): Renaming | undefined {
    return this.#side.renamings?.find(({ from }) => from.schema === schema && from.name === name);
  }

  #own(subject: Subject): Subject {
    return this.node === COPY ? (this.#renamingOf(subject)?.to ?? subject) : subject;
  }

  [Symbol.dispose](): void {
    this.close();
  }
}

export type Pair = readonly [origin: ProofReader, copy: ProofReader];

/** Waits for both even if one fails, so that no statement is still running afterwards. */
export async function onBoth<T>([origin, copy]: Pair, read: (reader: ProofReader) => Promise<T>): Promise<[T, T]> {
  const results = [read(origin), read(copy)] as const;
  await Promise.allSettled(results);
  return await Promise.all(results);
}
