// Holds one client's sessions on the master and on a replica, and what has to stay the same between them.

import type { Backend } from '../../routing/view.ts';
import type { BackendSession } from '../connections/backend-session.ts';
import { ReadPosition } from '../consistency/read-position.ts';
import { SessionTableLocks } from '../consistency/table-locks.ts';
import { readPendingState } from '../state/master-reports.ts';
import type { SessionState } from '../state/session-state.ts';
import type { ServersHost } from './host.ts';
import type { Killer } from './kill.ts';
import { type MasterEvents, MasterLink } from './master-link.ts';
import { ReplicaLink } from './replica-link.ts';
import { type Identity, SessionOpener } from './session-opener.ts';
import { FirstReads } from './short-sessions.ts';

export class Servers implements Killer {
  readonly host: ServersHost;
  readonly identity: Identity;
  readonly state: SessionState;
  readonly position = new ReadPosition();
  readonly tableLocks: SessionTableLocks;
  readonly firstReads: FirstReads;
  readonly master: MasterLink;
  readonly replica: ReplicaLink;
  readonly #opener: SessionOpener;

  constructor(host: ServersHost, identity: Identity, state: SessionState, on: MasterEvents) {
    this.host = host;
    this.identity = identity;
    this.state = state;
    this.tableLocks = new SessionTableLocks(host.floor.tableLocks);
    this.firstReads = new FirstReads(host.shortSessions, identity.credentials.user);
    state.outlivesTransactions = () =>
      host.limits.answersLostTransactions && host.commitSearch !== null && host.view.appends !== undefined;
    const opener = new SessionOpener(host, identity, state);
    this.#opener = opener;
    const forget = (backend: BackendSession): void => {
      if (!backend.isMaster) this.position.replicaLost();
      state.forget(backend, host.clock.now());
      on.forget(backend);
    };
    this.replica = new ReplicaLink(host, state, opener, { ...on, forget });
    this.master = new MasterLink({ host, client: state, opener, replica: this.replica }, { ...on, forget });
  }

  get closed(): boolean {
    return this.#opener.closed;
  }

  /** Logs in on the first server. Returns its ERR packet if it refuses the client. */
  async logIn(backend: BackendSession): Promise<Buffer | null> {
    const refused = await this.#opener.openFirst(backend);
    if (refused !== null) return refused;
    if (!backend.isMaster) {
      this.replica.adopt(backend, false);
      return null;
    }
    if (!this.state.tracking.wantsOwnGtids && !backend.executed.isNone) this.position.loggedInAt(backend.executed);
    this.master.adopt(backend);
    return null;
  }

  /** Forgets a first server at which the login has failed. */
  abandon(backend: BackendSession): void {
    this.master.lostInUse(backend);
    this.replica.drop();
  }

  /** Follows a COM_RESET_CONNECTION. `master` has run it, or is null if there is no session there. */
  async reset(master: BackendSession | null): Promise<void> {
    this.state.reset();
    this.replica.session?.noteCopied('needs a reset');
    if (master !== null) await this.#opener.track(master);
  }

  /** Ends the server sessions that the port's new view forbids. */
  onView(): void {
    this.master.onView();
    this.master.drain.advance();
    this.replica.onView();
  }

  /** Call it after each command. Only the time on a server counts for a read, and not the port's own waits before it. */
  timeRead(): void {
    if (!this.firstReads.isReading) return;
    const sentAt = Math.max(this.master.session?.usedAt ?? 0, this.replica.session?.usedAt ?? 0);
    this.firstReads.took(this.host.clock.now() - sentAt);
  }

  close(): void {
    if (!this.closed) this.firstReads.end();
    this.#opener.close();
    this.tableLocks.close();
    this.master.close();
    this.replica.drop();
  }

  // --- Killer

  get killTargets(): Killer['killTargets'] {
    const { master, replicas } = this.host.view;
    return { master, replicas: replicas.filter(({ node }) => node !== master?.node) };
  }

  readonly queryAsPort: Killer['queryAsPort'] = (target, sql) => this.host.accounts.query(target, sql);

  /** Opens another session of the client's account for the occasion. */
  visitAside<T>(target: Backend, act: (backend: BackendSession) => Promise<T>): Promise<T> {
    return this.#opener.visit(target, act);
  }

  /** Runs queries that read tables, which must neither open a transaction of the client nor become part of one. */
  visit<T>(target: Backend, act: (backend: BackendSession) => Promise<T>): Promise<T> {
    const mayHaveTransaction = this.state.isInWork || !this.state.autocommit;
    const onMaster = target.node === this.master.session?.target.node;
    return onMaster && mayHaveTransaction ? this.visitAside(target, act) : this.inOwnSession(target, act);
  }

  /** Uses the client's own session on `target` if it has one, and otherwise opens one for the occasion. */
  async inOwnSession<T>(target: Backend, act: (backend: BackendSession) => Promise<T>): Promise<T> {
    const sessions = [this.master.session, this.replica.session];
    const own = sessions.find((each) => each?.target.node === target.node && each.lost === null);
    if (!own) return this.#opener.visit(target, act);
    try {
      // The OK of a statement of ours would swallow what the master has yet to report about a failed statement.
      if (own.isMaster) await readPendingState(this.state, own, true);
      return await act(own);
    } finally {
      if (own.lost !== null) own.connection.onLost(own.lost, null, false);
    }
  }
}
