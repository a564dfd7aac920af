import { GtidSet } from '../../../mysql/gtid/gtid-set.ts';
import type { SimProcess } from '../machine/process.ts';
import { Connection } from './connection.ts';
import type { ScriptedMysqld } from './mysqld.ts';
import type { Writes } from './storage/binlog-bytes.ts';

/** The connection broke, so the outcome of the running statement is unknown. */
export class LostConnection extends Error {
  override readonly name = 'LostConnection';
}

/**
 * An application's session. Its methods reject with LostConnection if the outcome is unknown, and with SqlError if the
 * statement certainly had no effect.
 */
export class ClientSession {
  /** What the server had executed at the session's last commit, as `session_track_gtids` reports it. */
  listed = GtidSet.EMPTY;
  readonly #connection: Connection;

  private constructor(connection: Connection) {
    this.#connection = connection;
  }

  static async open(mysqld: ScriptedMysqld, client: SimProcess): Promise<ClientSession> {
    const lost = (): Error => new LostConnection('lost connection to MySQL server during query');
    return new ClientSession(await Connection.open(mysqld, client, { name: 'app', privileged: false }, lost));
  }

  get id(): number {
    return this.#connection.id;
  }

  get alive(): boolean {
    return !this.#connection.closed;
  }

  onClose(listener: () => void): void {
    this.#connection.onClose(listener);
  }

  /** Runs one transaction and resolves when its COMMIT returns. */
  async write(writes: Writes): Promise<void> {
    const connection = this.#connection;
    this.listed = await connection.ask(async () => {
      await connection.mysqld.write(writes, { alive: () => connection.known, session: connection.id });
      return connection.mysqld.executed;
    });
  }

  /** Reads the committed value. Transactions that wait for an ack are invisible. */
  read(key: string): Promise<string | undefined> {
    const { mysqld } = this.#connection;
    return this.#connection.ask(() => mysqld.process.io('statement', mysqld.times.statement(), () => mysqld.read(key)));
  }

  /**
   * Runs a statement such as ANALYZE ... UPDATE HISTOGRAM or FLUSH STATUS. It gets past super_read_only, takes a GTID
   * and waits for an ack (docs/SCHEDULES.md 14).
   */
  writeThrough(): Promise<void> {
    return this.#connection.ask(() => this.#connection.mysqld.write({}, { through: true }));
  }

  /** Runs a statement such as CREATE USER or GRANT, which blocks all logins until it returns (docs/SCHEDULES.md 13). */
  writeAcl(writes: Writes): Promise<void> {
    return this.#connection.ask(() => this.#connection.mysqld.write(writes, { acl: true }));
  }

  close(): void {
    this.#connection.close();
  }
}
