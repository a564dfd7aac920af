// Keeps a logged-in connection to mysqld ready for sync's next dump stream.

import { delay, LinkedAbort } from '../base/async.ts';
import { runTask } from '../base/background.ts';
import type { Clock, Logger } from '../base/ports.ts';
import type { ConnectSource, SourceConnection } from './source-connection.ts';

const LOGIN_TIMEOUT_MS = 1000;
const RETRY_MS = 100;
/**
 * The retry interval while commits are waiting for a connection. If clients have used up max_connections, sync has to
 * catch the one connection that mysqld reserves for administrators.
 */
const RETRY_URGENT_MS = 10;
/** This is well below mysqld's connect and wait timeouts, so that the spare connection is alive when it is needed. */
const PING_MS = 10_000;

/**
 * Keeps one authenticated connection in reserve. While CREATE USER or GRANT waits for its ack, nobody can log in, not
 * even sync. A connection that already exists can still start a dump and send the ack (docs/SCHEDULES.md 13).
 */
export class SpareConnection {
  readonly #connect: ConnectSource;
  readonly #clock: Clock;
  readonly #log: Logger;
  readonly #onChange: () => void;
  #socketPath = '';
  #connection: SourceConnection | null = null;
  #takers: ((connection: SourceConnection) => void)[] = [];
  #stop = new AbortController();

  constructor(options: Readonly<{ connect: ConnectSource; clock: Clock; log: Logger }>, onChange: () => void) {
    this.#connect = options.connect;
    this.#clock = options.clock;
    this.#log = options.log;
    this.#onChange = onChange;
  }

  get ready(): boolean {
    return this.#connection !== null;
  }

  /** Sets the mysqld to connect to. '' means none. */
  setTarget(socketPath: string): void {
    if (socketPath === this.#socketPath) return;
    this.#socketPath = socketPath;
    this.#stop.abort();
    this.#stop = new AbortController();
    this.#connection?.destroy();
    this.#connection = null;
    if (socketPath !== '') void this.#maintain(socketPath, this.#stop.signal);
  }

  /** Resolves to the spare connection as soon as there is one. A new spare is then opened. */
  take(signal: AbortSignal): Promise<SourceConnection> {
    return new Promise((resolve, reject) => {
      signal.throwIfAborted();
      const taker = (connection: SourceConnection): void => {
        signal.removeEventListener('abort', onAbort);
        resolve(connection);
      };
      const onAbort = (): void => {
        this.#takers = this.#takers.filter((other) => other !== taker);
        reject(signal.reason);
      };
      signal.addEventListener('abort', onAbort, { once: true });
      this.#takers.push(taker);
      this.#serve();
    });
  }

  close(): void {
    this.setTarget('');
  }

  async #maintain(socketPath: string, stop: AbortSignal): Promise<void> {
    const host = { clock: this.#clock, log: this.#log };
    while (!stop.aborted) {
      let connection = null as SourceConnection | null;
      await runTask(host, 'spare_connection', async () => {
        connection = await this.#logIn(socketPath, stop);
      });
      if (stop.aborted) return connection?.destroy();
      if (connection !== null) await this.#keep(connection, stop);
      else await delay(this.#clock, this.#takers.length > 0 ? RETRY_URGENT_MS : RETRY_MS, stop).catch(() => {});
    }
  }

  async #keep(connection: SourceConnection, stop: AbortSignal): Promise<void> {
    this.#connection = connection;
    const gone = new Promise<void>((resolve) => {
      connection.onClose(() => resolve());
      this.#taken = resolve;
    });
    this.#serve();
    this.#onChange();
    await this.#pingUntilGone(connection, gone, stop);
    if (this.#connection === connection) this.#connection = null;
    this.#onChange();
    if (!connection.alive) await delay(this.#clock, RETRY_MS, stop).catch(() => {});
  }

  async #logIn(socketPath: string, stop: AbortSignal): Promise<SourceConnection> {
    using late = new LinkedAbort(stop);
    const cancel = this.#clock.after(LOGIN_TIMEOUT_MS, () => late.abort());
    try {
      return await this.#connect(socketPath, late.signal);
    } finally {
      cancel();
    }
  }

  #taken: () => void = () => {};

  /** Pings the connection until it is taken, dead or no longer wanted. */
  async #pingUntilGone(connection: SourceConnection, gone: Promise<void>, stop: AbortSignal): Promise<void> {
    using here = new LinkedAbort(stop);
    void gone.then(() => here.abort());
    while (!here.signal.aborted) {
      await delay(this.#clock, PING_MS, here.signal).catch(() => {});
      if (!here.signal.aborted) await connection.ping().catch(() => {});
    }
  }

  #serve(): void {
    const connection = this.#connection;
    if (connection === null || !connection.alive) return;
    const taker = this.#takers.shift();
    if (taker === undefined) return;
    this.#connection = null;
    taker(connection);
    this.#taken();
  }
}
