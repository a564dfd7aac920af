// Holds a connection to a switchover's successor, which is dialled while its client waits for that node to be master.

import type { Backend } from '../../routing/view.ts';
import type { BackendSession } from '../connections/backend-session.ts';

/**
 * It only saves time. If anything goes wrong with it, the master is dialled in the usual way. The login has to wait for
 * the promotion, because it copies the global innodb_strict_mode, which is off on a replica.
 */
export class EarlyConnection {
  #dialling: Readonly<{ node: number; greeted: Promise<BackendSession | null> }> | null = null;

  /** Does nothing if it has begun already. */
  begin({ node }: Backend, dial: () => Promise<BackendSession>): void {
    this.#dialling ??= { node, greeted: dial().catch(() => null) };
  }

  /** Returns the connection if it leads to `master` and is open. From now on its answers count only in `epoch` (I5). */
  async take(master: Backend, epoch: number): Promise<BackendSession | null> {
    const dialling = this.#dialling;
    if (dialling?.node !== master.node) return null;
    this.#dialling = null;
    const greeted = await dialling.greeted;
    if (greeted?.lost !== null) return null;
    greeted.connection.epoch = epoch;
    return greeted;
  }

  /** Closes a connection that was not taken. */
  close(): void {
    void this.#dialling?.greeted.then((greeted) => greeted?.connection.close());
    this.#dialling = null;
  }
}
