// This file keeps a read-only connection from writing while the master serves it.

import { ruleHolds } from '../../../base/rules.ts';
import { SERVER_STATUS } from '../../../mysql/protocol/capabilities.ts';
import type { BackendSession } from '../connections/backend-session.ts';
import type { SessionState } from '../state/session-state.ts';
import type { ServersHost } from './host.ts';

const SET_READ_ONLY = 'SET SESSION transaction_read_only = ON';
/** SERVER_STATUS_IN_TRANS_READONLY. */
const IN_READ_ONLY_TRANSACTION = 0x2000;

/**
 * Keeps the master's session of a read-only connection unable to write. Any statement may switch transaction_read_only
 * off, even through a stored function behind a view, and the server need not tell us. The change only affects later
 * statements, though. So the variable is set again before each one, and the server accepts one statement at a time.
 */
export class ReadOnlyMaster {
  readonly #host: ServersHost;
  readonly #client: SessionState;
  readonly #over: (reason: string, farewell: null) => void;
  #mayBeWritable = true;
  #ranTransaction = false;

  constructor(host: ServersHost, client: SessionState, over: (reason: string, farewell: null) => void) {
    this.#host = host;
    this.#client = client;
    this.#over = over;
  }

  /**
   * The master has answered the client. Plain reads go to a replica as soon as there is one. Transactions cannot follow,
   * and a pool never reconnects by itself. So the connection is then closed between two transactions.
   */
  used(): void {
    if (ruleHolds('read-only-is-set-before-each-statement')) this.#mayBeWritable = true;
    if (this.#host.replicaHealthyMs < this.#host.limits.replicaSettleMs) return;
    if (this.#client.inTransaction || this.#client.tablesLocked) this.#ranTransaction = true;
    else if (this.#ranTransaction) this.#over('a replica is healthy again; reconnect to read from it', null);
  }

  /**
   * Prepares `master` for the client's next statement. Returns false if a transaction is open that could write. Rejects
   * with ServerRefused or MYSQL_DOWN.
   */
  async prepare(master: BackendSession): Promise<boolean> {
    if (!this.#mayBeWritable) return true;
    const { status } = (await master.query(SET_READ_ONLY)).ok;
    if ((status & SERVER_STATUS.IN_TRANS) !== 0 && (status & IN_READ_ONLY_TRANSACTION) === 0) return false;
    this.#mayBeWritable = false;
    return true;
  }

  /** Makes a new session on the master read-only. */
  async open(master: BackendSession): Promise<void> {
    this.#mayBeWritable = true;
    await this.prepare(master);
  }
}
