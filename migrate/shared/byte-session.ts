/** A MySQL session in which each character of a statement or a result is one byte, so that nothing is converted. */

import type { Connection as CoreConnection } from 'mysql2';
import type { Connection, ConnectionOptions, ResultSetHeader } from 'mysql2/promise';
import { PhxError, reasonOf } from '../../base/errors.ts';
import { connectToMysql } from '../../base/system/mysql-connection.ts';
import { utf8Of } from '../../mysql/sql/token-edits.ts';
import { FIRST_CHARSET } from './session.ts';

/**
 * With this character set, mysql2 sends each character of a statement as one byte. With session tracking, it would
 * switch to the character set of a SET NAMES, and binary data would be damaged.
 */
const BYTES_AS_THEY_ARE: ConnectionOptions = { charset: 'BINARY', flags: ['-SESSION_TRACK', '-LOCAL_FILES'] };
/** A server's defaults or its init_connect must not cut a result short, hide a column or refuse a long statement. */
const WITHOUT_LIMITS = `SET sql_select_limit = 18446744073709551615, sql_big_selects = ON, max_execution_time = 0,
  sql_safe_updates = OFF, sql_auto_is_null = OFF, completion_type = NO_CHAIN
  /*!80030 , show_gipk_in_create_table_and_information_schema = ON */`;
/** These warnings say that something is deprecated, or what an old name will mean one day. They change nothing. */
const DEPRECATIONS: ReadonlySet<number> = new Set([1287, 1681, 3005, 3719, 3720, 3778]);
/** MySQL gives only a note when it rounds or cuts a value. */
const ER_DATA_TRUNCATED = 1265;

export type Warning = Readonly<{ code: number; message: string }>;
export type RawRow = readonly (Buffer | null)[];

/** MySQL has refused a statement, and the session goes on. */
export class Refusal extends PhxError {
  readonly errno: number;

  constructor(errno: number, message: string) {
    super('CONFIG_INVALID', `MySQL error ${errno}: ${message}`);
    this.errno = errno;
  }
}

/** Turns a refusal into a result, and throws any other error again. */
export function refusalIn(error: unknown): Refusal {
  if (error instanceof Refusal) return error;
  throw error;
}

const isRefusal = (error: unknown): boolean => {
  const { sqlState, fatal } = error as { sqlState?: string; fatal?: boolean };
  return sqlState !== undefined && fatal !== true;
};

/**
 * Without session tracking, mysql2 asks for the character set after each statement that may change it, and switches to
 * that. It has no option against this, so the flag that makes it ask is held down.
 */
export function keepSendingBytes(session: Connection): void {
  const { connection } = session as unknown as { connection: CoreConnection };
  Object.defineProperty(connection, '_clientCharsetUnknown', { get: () => false, set: () => {} });
}

/** Every method throws a Refusal, or PhxError UNAVAILABLE if the connection is lost. */
export class ByteSession implements Disposable {
  /** With this, other sessions on the same server can be opened. */
  readonly login: ConnectionOptions;
  readonly #connection: Connection;
  readonly #server: string;

  private constructor(connection: Connection, server: string, login: ConnectionOptions) {
    this.login = login;
    this.#connection = connection;
    this.#server = server;
  }

  /** `server` names the other end in messages. `logins` are tried in turn while the password is wrong. */
  static async open(server: string, ...logins: readonly ConnectionOptions[]): Promise<ByteSession> {
    const [login, ...others] = logins;
    try {
      const connection = await connectToMysql({ ...login, ...BYTES_AS_THEY_ARE });
      keepSendingBytes(connection);
      await connection.query(`SET NAMES ${FIRST_CHARSET}`);
      // A dump's own settings are read with the same assumption.
      await connection.query("SET sql_mode = 'NO_ENGINE_SUBSTITUTION', autocommit = 1");
      await connection.query(WITHOUT_LIMITS);
      return new ByteSession(connection, server, { ...login });
    } catch (error) {
      if (others.length > 0 && isRefusal(error)) return ByteSession.open(server, ...others);
      const place = login?.socketPath ?? `${login?.host}:${login?.port}`;
      throw new PhxError('UNAVAILABLE', `The login at ${place} failed: ${reasonOf(error)}`, { cause: error });
    }
  }

  get id(): number {
    return this.#connection.threadId;
  }

  /** Returns the warnings that may mean that MySQL has changed or ignored something. */
  async run(sql: string): Promise<readonly Warning[]> {
    const [result] = await this.#connection.query<ResultSetHeader>(sql).catch(this.#fail);
    if (!(result.warningStatus > 0)) return [];
    return (await this.rows('SHOW WARNINGS'))
      .filter(([level, code]) =>
        level === 'Note' ? Number(code) === ER_DATA_TRUNCATED : !DEPRECATIONS.has(Number(code)),
      )
      .map(([, code, message = '']) => ({ code: Number(code), message: utf8Of(message) }));
  }

  /** NULL becomes ''. */
  async rows(sql: string): Promise<readonly (readonly string[])[]> {
    const [rows] = await this.#raw(sql);
    return rows.map((row) => row.map((value) => value?.toString('latin1') ?? ''));
  }

  /** The keys are the names of the columns in lower case. NULL is left out. */
  async records(sql: string): Promise<readonly Readonly<Record<string, string | undefined>>[]> {
    const [rows, names] = await this.#raw(sql);
    return rows.map((row) => Object.fromEntries(names.map((name, i) => [name, row[i]?.toString('latin1')])));
  }

  /** Reads a result of any size. If `take` returns a promise, the next row waits for it. */
  eachRow(sql: string, take: (row: RawRow) => Promise<void> | undefined): Promise<void> {
    const { connection } = this.#connection as unknown as { connection: CoreConnection };
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    const lost = (error: unknown): void => reject(this.#errorOf(error));
    connection.on('error', lost);
    connection
      .query({ sql, rowsAsArray: true, typeCast: false })
      .on('error', lost)
      .on('end', resolve)
      .on('result', (row) => {
        try {
          const taken = take(row as unknown as RawRow);
          if (taken === undefined) return;
          taken.then(() => connection.resume(), reject);
        } catch (error) {
          reject(error);
        }
        connection.pause();
      });
    return promise.finally(() => connection.off('error', lost));
  }

  async #raw(sql: string): Promise<readonly [rows: readonly RawRow[], names: readonly string[]]> {
    const [rows, fields] = await this.#connection.query({ sql, rowsAsArray: true, typeCast: false }).catch(this.#fail);
    return [rows as unknown as RawRow[], fields.map(({ name }) => name.toLowerCase())];
  }

  readonly #fail = (error: unknown): never => {
    throw this.#errorOf(error);
  };

  /** The error itself is left out, because it holds the statement, which may hold rows or password hashes. */
  #errorOf(error: unknown): PhxError {
    if (isRefusal(error)) return new Refusal((error as { errno: number }).errno, utf8Of(reasonOf(error)));
    return new PhxError('UNAVAILABLE', `The connection to ${this.#server} was lost: ${reasonOf(error)}`);
  }

  [Symbol.dispose](): void {
    this.#connection.destroy();
  }
}
