// Holds a session that is opened on a switchover's successor while its client waits for that node to become master.

import type { Backend } from '../../routing/view.ts';
import type { BackendSession } from '../connections/backend-session.ts';

/**
 * A replica runs with innodb_strict_mode off. A session copies the global value when it first uses InnoDB, which a
 * login rarely does, and only a privileged account could change it afterwards.
 */
const HAS_MASTER_SETTINGS = '@@SESSION.innodb_strict_mode = @@GLOBAL.innodb_strict_mode';

/** It only saves time. If anything goes wrong with it, the client gets a session in the usual way. */
export class EarlySession {
  #opening: Readonly<{ node: number; session: Promise<BackendSession | null> }> | null = null;

  /** Does nothing if a session has been begun already. */
  begin({ node }: Backend, open: () => Promise<BackendSession>): void {
    this.#opening ??= { node, session: open().catch(() => null) };
  }

  /** Returns the session if it is on `master` and alive. From now on its answers count only in `epoch` (I5). */
  async take(master: Backend, epoch: number): Promise<BackendSession | null> {
    const opening = this.#opening;
    if (opening?.node !== master.node) return null;
    this.#opening = null;
    const session = await opening.session;
    if (session === null) return null;
    session.connection.epoch = epoch;
    // This also finds out whether the promotion has ended the session. A write that did could not be repeated.
    if ((await session.value(HAS_MASTER_SETTINGS).catch(() => null)) === '1') return session;
    session.connection.close();
    return null;
  }

  /** Closes a session that was not taken. */
  close(): void {
    void this.#opening?.session.then((session) => session?.connection.close());
    this.#opening = null;
  }
}
