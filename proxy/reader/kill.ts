/**
 * Carries out a reader's KILL. The id of a greeting names one session in the whole cluster (split/servers/kill.ts). An
 * id from CONNECTION_ID() or a process list is one server's own, and names somebody else on the others. The port takes
 * it only if it can tell that the id comes from the killer's server.
 */

import { isSessionId, READER_ATTRIBUTE } from '../../base/messages/proxy-session.ts';
import { SERVER_STATUS } from '../../mysql/protocol/capabilities.ts';
import type { Backend } from '../routing/view.ts';
import { portError } from '../split/accounts/login-errors.ts';
import type { BackendSession } from '../split/connections/backend-session.ts';
import { literal } from '../split/connections/own-sql.ts';
import { ServerRefused } from '../split/connections/server-connection.ts';
import type { SplitHost } from '../split/host.ts';
import { unanswered } from '../split/process-list/activity.ts';
import { INTERRUPTED, type Killer, killSession, NO_SUCH_THREAD, sendKill } from '../split/servers/kill.ts';
import { type Identity, SessionOpener } from '../split/servers/session-opener.ts';
import type { KillRequest } from '../split/sql/kill-statement.ts';
import { SessionState } from '../split/state/session-state.ts';
import type { Exchange } from './exchange.ts';

export class ReaderKills implements Killer {
  /** The session has read its server's process list. */
  hasListed = false;
  readonly #host: SplitHost;
  readonly #identity: Identity;
  readonly #server: BackendSession;
  readonly #exchange: Exchange;

  constructor(host: SplitHost, identity: Identity, server: BackendSession, exchange: Exchange) {
    this.#host = host;
    this.#identity = identity;
    this.#server = server;
    this.#exchange = exchange;
  }

  isSelf(id: number): boolean {
    return id === this.#identity.sessionId;
  }

  /** Returns the ERR packet for the killer, or null for OK. Rejects with MYSQL_DOWN. */
  async kill(what: KillRequest['what'], id: number): Promise<Buffer | null> {
    // As in MySQL, a session that kills itself hears that its KILL was interrupted.
    if (this.isSelf(id)) return INTERRUPTED;
    if (isSessionId(id)) return killSession(this, what, { id, given: id });
    if (!(await this.#isOfOwnServer(id))) {
      const why =
        `the id ${id} may come from another server, so nothing was killed. On the read-only port, use the id ` +
        'that the driver got at its login, or read the process list on this connection first';
      return portError(NO_SUCH_THREAD, 'HY000', why);
    }
    try {
      await this.visit(this.#server.target, (backend) => sendKill(backend, what, id));
      return null;
    } catch (error) {
      if (error instanceof ServerRefused) return error.err;
      throw error;
    }
  }

  async #isOfOwnServer(id: number): Promise<boolean> {
    const { node } = this.#server.target;
    const { step } = this.#host.backend.ids;
    if (step > 1 && id % step === node % step) return true;
    if (!this.hasListed) return false;
    const sql = `SELECT 1 FROM performance_schema.session_connect_attrs
      WHERE PROCESSLIST_ID = ${id} AND ATTR_NAME = ${literal(READER_ATTRIBUTE)} LIMIT 1`;
    const { master, replicas } = this.killTargets;
    const others = [master ?? [], replicas].flat().filter((server) => server.node !== node);
    const readers = await Promise.all(others.map((server) => this.queryAsPort(server, sql).catch(unanswered)));
    return readers.every((rows) => rows?.length === 0);
  }

  get killTargets(): Killer['killTargets'] {
    const { master, replicas } = this.#host.view;
    const byNode = new Map([...replicas, this.#server.target].map((server) => [server.node, server]));
    if (master !== null) byNode.delete(master.node);
    return { master, replicas: [...byNode.values()] };
  }

  readonly queryAsPort: Killer['queryAsPort'] = (target, sql) => this.#host.accounts.query(target, sql);

  /** The queries read tables, so they must neither open a transaction of the client nor become part of one. */
  visit<T>(target: Backend, act: (backend: BackendSession) => Promise<T>): Promise<T> {
    const flags = this.#exchange.status & (SERVER_STATUS.IN_TRANS | SERVER_STATUS.AUTOCOMMIT);
    if (target.node === this.#server.target.node && flags === SERVER_STATUS.AUTOCOMMIT) return act(this.#server);
    return new SessionOpener(this.#host, this.#identity, new SessionState('')).visit(target, act);
  }
}
