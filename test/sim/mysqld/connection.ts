import type { SimProcess } from '../machine/process.ts';
import type { Attached, ScriptedMysqld } from './mysqld.ts';
import { Wire } from './wire.ts';

/**
 * A logged-in connection. Requests and responses travel in order, on one wire per direction. When the server dies or
 * drops the connection, all pending requests fail with the error from `lost`. The server notices when the client's
 * process dies.
 */
export class Connection {
  readonly mysqld: ScriptedMysqld;
  readonly client: SimProcess;
  readonly toServer: Wire;
  readonly toClient: Wire;
  readonly #lost: () => Error;
  readonly #pending = new Set<(error: Error) => void>();
  readonly #closeListeners: ((error: Error) => void)[] = [];
  /** The server runs these when the client is gone. */
  readonly #serverCleanups: (() => void)[] = [];
  #session: Attached | null = null;
  #closed: Error | null = null;

  private constructor(mysqld: ScriptedMysqld, client: SimProcess, lost: () => Error) {
    this.mysqld = mysqld;
    this.client = client;
    this.#lost = lost;
    this.toServer = new Wire(mysqld.kernel, mysqld.process, mysqld.times.net);
    this.toClient = new Wire(mysqld.kernel, client, mysqld.times.net);
    const stopWatching = [
      mysqld.process.onDeath(() => this.toClient.send(() => this.#fail(lost()))),
      client.onDeath(() => this.#hangUp()),
    ];
    this.#serverCleanups.push(() => {
      for (const stop of stopWatching) stop();
    });
  }

  /** Rejects with the server's error or with `lost()`. It does not settle while the server blocks logins. */
  static async open(
    mysqld: ScriptedMysqld,
    client: SimProcess,
    user: Readonly<{ name: string; privileged: boolean }>,
    lost: () => Error,
  ): Promise<Connection> {
    const connection = new Connection(mysqld, client, lost);
    try {
      await connection.ask(async () => {
        const session = await mysqld.logIn(user.name, user.privileged, () => connection.#dropped());
        if (connection.#closed !== null || !client.alive) mysqld.attached.delete(session.id);
        else connection.#session = session;
      });
      return connection;
    } catch (error) {
      connection.close();
      throw error;
    }
  }

  get id(): number {
    return this.#session?.id ?? 0;
  }

  get closed(): boolean {
    return this.#closed !== null;
  }

  /** True while the server still has the session. */
  get known(): boolean {
    return this.#session !== null && this.mysqld.attached.has(this.#session.id);
  }

  onClose(listener: (error: Error) => void): void {
    if (this.#closed !== null) listener(this.#closed);
    else this.#closeListeners.push(listener);
  }

  onServerGone(cleanup: () => void): void {
    this.#serverCleanups.push(cleanup);
  }

  /** Runs `answer` in the server and sends its result or exception back to the client. */
  ask<T>(answer: () => T | Promise<T>): Promise<T> {
    if (this.#closed !== null) return Promise.reject(this.#closed);
    return new Promise<T>((resolve, reject) => {
      const settle = (fire: () => void): void =>
        this.toClient.send(() => {
          if (this.#pending.delete(reject)) fire();
        });
      this.#pending.add(reject);
      this.toServer.send(() => {
        const done = (value: T): void => settle(() => resolve(value));
        const failed = (error: unknown): void => settle(() => reject(error));
        try {
          const value = answer();
          if (value instanceof Promise) value.then(done, failed);
          else done(value);
        } catch (error) {
          failed(error);
        }
      });
    });
  }

  /** Closes the connection from the client's side. Data that was already sent may still arrive. */
  close(error: Error = this.#lost()): void {
    if (this.#closed !== null) return;
    this.#fail(error);
    this.#hangUp();
  }

  #hangUp(): void {
    const { kernel, process, times } = this.mysqld;
    if (!times.drop()) {
      this.toServer.send(() => this.#serverEnds());
      return;
    }
    this.toServer.cut();
    kernel.post(times.net(), () => process.deliver(() => this.#serverEnds()));
  }

  #serverEnds(): void {
    if (this.#session !== null) this.mysqld.attached.delete(this.#session.id);
    this.toServer.cut();
    for (const cleanup of this.#serverCleanups.splice(0)) cleanup();
  }

  /** Called when the server ends the session, because of KILL, offline mode or a shutdown. */
  #dropped(): void {
    this.#serverEnds();
    this.toClient.send(() => this.#fail(this.#lost()));
  }

  #fail(error: Error): void {
    if (this.#closed !== null) return;
    this.#closed = error;
    this.toClient.cut();
    for (const reject of this.#pending) reject(error);
    this.#pending.clear();
    for (const listener of this.#closeListeners.splice(0)) listener(error);
  }
}
