// One of the agent's SQL connections to the local mysqld.

import type { Connection } from 'mysql2/promise';
import { withDeadline } from '../../../base/async.ts';
import { PhxError, reasonOf } from '../../../base/errors.ts';
import type { Clock } from '../../../base/ports.ts';
import { connectToMysql } from '../../../base/system/mysql-connection.ts';
import { type Row, sqlErrno } from '../../mysqld-admin.ts';
import { AGENT_SQL_MODE } from '../../sql-text.ts';

/** A login over the local socket takes about 2 ms. */
const CONNECT_MS_MAX = 2_000;

/** `others` are tried if the password is refused, which happens while the cluster's secret is being replaced. */
export type MysqlLogin = Readonly<{ socket: string; user: string; password: string; others?: readonly string[] }>;

/**
 * One connection to the local mysqld, for one statement at a time. It is opened on demand and then kept, because nobody
 * can log in while an ACL statement waits for its ack (docs/SCHEDULES.md 13). After a missed deadline the connection
 * stays busy until the statement ends, or until `destroy`.
 *
 * With `killsOverdue`, such a statement is killed on the server instead, and the next one gets a new session. The same
 * statement is refused until the server has ended it, so that copies of a slow query never pile up.
 */
export class AdminConnection {
  readonly #login: MysqlLogin;
  readonly #clock: Clock;
  #connection: Connection | null = null;
  #opening: Promise<Connection> | null = null;
  #busy = false;
  #isKilling = false;
  #generation = 0;
  readonly #killsOverdue: boolean;
  /** The sessions whose statements have missed their deadline and still run, by those statements. */
  readonly #overdue = new Map<string, Connection>();

  constructor(login: MysqlLogin, clock: Clock, { killsOverdue = false }: Readonly<{ killsOverdue?: boolean }> = {}) {
    this.#killsOverdue = killsOverdue;
    this.#login = login;
    this.#clock = clock;
  }

  get busy(): boolean {
    return this.#busy;
  }

  get open(): boolean {
    return this.#connection !== null;
  }

  /** Rejects with MYSQL_DOWN (cannot be reached), MYSQL_AUTH, or TIMEOUT. */
  async connect(deadlineMs = CONNECT_MS_MAX): Promise<void> {
    await withDeadline(this.#clock, deadlineMs, 'log in to mysqld', this.#open());
  }

  /**
   * Runs `statements` in one round trip and returns the rows of each. It rejects with the server's own error (see
   * `sqlErrno`), with MYSQL_DOWN if the connection breaks, and with TIMEOUT if there is no answer.
   */
  async run(statements: readonly string[], deadlineMs: number): Promise<readonly (readonly Row[])[]> {
    if (this.#busy) throw new PhxError('BUSY', 'ask mysqld: the previous statement has not finished');
    if (this.#overdue.size > 0 && this.#overdue.has(statements.join())) {
      void this.#kill(statements.join());
      throw new PhxError('BUSY', `mysqld: ${excerpt(statements)}: the last attempt has not ended yet`);
    }
    this.#busy = true;
    const generation = this.#generation;
    const work = this.#query(statements).finally(() => {
      if (generation === this.#generation) this.#busy = false;
    });
    try {
      return await withDeadline(this.#clock, deadlineMs, `mysqld: ${excerpt(statements)}`, work);
    } catch (error) {
      const isOverdue = error instanceof PhxError && error.code === 'TIMEOUT' && generation === this.#generation;
      if (isOverdue && this.#killsOverdue) this.#abandon(statements.join(), work);
      throw error;
    }
  }

  /** The session stays open, because its answer is the only sign that the statement has ended. */
  #abandon(sql: string, work: Promise<unknown>): void {
    const session = this.#connection;
    this.#connection = null;
    this.destroy();
    if (session === null) return;
    this.#overdue.set(sql, session);
    const forget = (): void => {
      this.#overdue.delete(sql);
      session.destroy();
    };
    work.then(forget, forget);
    void this.#kill(sql);
  }

  async #kill(sql: string): Promise<void> {
    if (this.#isKilling) return;
    this.#isKilling = true;
    const killer = new AdminConnection(this.#login, this.#clock);
    try {
      await killer.connect();
      // The id is read after the login, because a restarted mysqld would give it to somebody else.
      const session = this.#overdue.get(sql);
      if (session !== undefined) await killer.run([`KILL QUERY ${session.threadId}`], CONNECT_MS_MAX);
    } catch {
      // The next attempt to run the statement tries again.
    } finally {
      killer.destroy();
      this.#isKilling = false;
    }
  }

  /** Drops the connection. A running statement continues in the server. */
  destroy(): void {
    this.#generation += 1;
    this.#busy = false;
    this.#connection?.destroy();
    this.#connection = null;
    this.#opening = null;
  }

  async #query(statements: readonly string[]): Promise<readonly (readonly Row[])[]> {
    const connection = await this.#open();
    try {
      const [result] = await connection.query(statements.join(';\n'));
      const results = (statements.length === 1 ? [result] : result) as unknown[];
      return results.map((each) => (Array.isArray(each) ? (each as Row[]) : []));
    } catch (error) {
      if (sqlErrno(error) !== null) throw error;
      if (connection === this.#connection) this.destroy();
      throw new PhxError('MYSQL_DOWN', `ask mysqld: ${reasonOf(error)}`, { cause: error });
    }
  }

  #open(): Promise<Connection> {
    if (this.#connection !== null) return Promise.resolve(this.#connection);
    const generation = this.#generation;
    this.#opening ??= this.#logIn().then(
      (connection) => {
        if (generation !== this.#generation) {
          connection.destroy();
          throw new PhxError('CANCELLED', 'log in to mysqld: given up');
        }
        connection.on('error', () => {
          if (this.#connection === connection) this.destroy();
        });
        this.#connection = connection;
        this.#opening = null;
        return connection;
      },
      (error: unknown) => {
        if (generation === this.#generation) this.#opening = null;
        throw error;
      },
    );
    return this.#opening;
  }

  async #logIn(): Promise<Connection> {
    const { password, others = [] } = this.#login;
    try {
      return await this.#logInWith(password);
    } catch (error) {
      if (!(error instanceof PhxError) || error.code !== 'MYSQL_AUTH') throw error;
      for (const other of others) {
        const connection = await this.#logInWith(other).catch(() => null);
        if (connection !== null) return connection;
      }
      throw error;
    }
  }

  async #logInWith(password: string): Promise<Connection> {
    const { socket, user } = this.#login;
    let connection: Connection | undefined;
    try {
      connection = await connectToMysql({
        socketPath: socket,
        user,
        password,
        multipleStatements: true,
        supportBigNumbers: true,
        bigNumberStrings: true,
        dateStrings: true,
        connectTimeout: CONNECT_MS_MAX,
      });
      await connection.query({ sql: SESSION_SETTINGS, timeout: CONNECT_MS_MAX });
      return connection;
    } catch (error) {
      connection?.destroy();
      const denied = sqlErrno(error) === 1045;
      throw new PhxError(denied ? 'MYSQL_AUTH' : 'MYSQL_DOWN', `log in to mysqld as ${user}: ${reasonOf(error)}`, {
        cause: error,
      });
    }
  }
}

/**
 * The agent's sessions must not inherit the application's defaults. Without autocommit, a read would open a transaction
 * in which super_read_only cannot be changed, and NO_BACKSLASH_ESCAPES would change the meaning of our literals. A short
 * wait_timeout would close the connections that are kept for a time when nobody can log in.
 */
const SESSION_SETTINGS = `SET SESSION autocommit = 1, wait_timeout = 31536000, sql_mode = '${AGENT_SQL_MODE}'`;

const ER_CON_COUNT_ERROR = 1040;

/** True if mysqld has no connection left, not even the one that it reserves for administrators. */
export function isAtConnectionLimit(error: unknown): boolean {
  return error instanceof PhxError && sqlErrno(error.cause) === ER_CON_COUNT_ERROR;
}

/** Returns only the verb, because statements may hold passwords. */
function excerpt(statements: readonly string[]): string {
  return statements
    .map((text) => text.trim().split(/\s+/, 3).join(' '))
    .slice(0, 3)
    .join('; ');
}
