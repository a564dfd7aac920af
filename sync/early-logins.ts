// Logs the placeholder replicas in before a switchover stops the writes.

import { PLACEHOLDER_SERVER_IDS } from '../base/server-ids.ts';
import type { ConnectSource, SourceConnection } from './source-connection.ts';

/** Keeps a connection for each standing ack (standing-acks.ts) while this node expects to become master. */
export class EarlyLogins {
  readonly #connect: ConnectSource;
  readonly #ready: SourceConnection[] = [];
  #stop: AbortController | null = null;

  constructor(connect: ConnectSource) {
    this.#connect = connect;
  }

  /** A login that fails here is repeated by `take`. */
  open(socketPath: string): void {
    if (this.#stop !== null) return;
    this.#stop = new AbortController();
    const { signal } = this.#stop;
    for (const _ of PLACEHOLDER_SERVER_IDS) {
      this.#connect(socketPath, signal).then(
        (connection) => (signal.aborted ? connection.destroy() : this.#ready.push(connection)),
        () => {},
      );
    }
  }

  /** Returns a connection that is ready, or else logs in. */
  async take(socketPath: string, signal: AbortSignal): Promise<SourceConnection> {
    const connection = this.#ready.pop();
    return connection?.alive ? connection : await this.#connect(socketPath, signal);
  }

  /** Closes the connections that were not taken. */
  close(): void {
    this.#stop?.abort();
    this.#stop = null;
    for (const connection of this.#ready.splice(0)) connection.destroy();
  }
}
