// Opens, keeps up to date and drops a client's session on a replica.

import { COMMAND } from '../../../mysql/protocol/command.ts';
import type { Backend, ProxyDrain } from '../../routing/view.ts';
import { isPassing } from '../accounts/login-errors.ts';
import type { BackendSession } from '../connections/backend-session.ts';
import { ServerRefused } from '../connections/server-connection.ts';
import type { SessionState } from '../state/session-state.ts';
import type { ServersHost } from './host.ts';
import { type SessionOpener, SessionOver } from './session-opener.ts';

/**
 * A replica that refuses the client may lack its account or database so far, so none is tried for a while.
 *
 *   none ──first read──► open ──lost, lagging or elected──► none
 *     └────────────────────┴──the replica refuses the client──► refused ──after a pause──► open
 */
type State =
  | Readonly<{ kind: 'none' }>
  | Readonly<{ kind: 'open'; session: BackendSession; hasPrivileges: boolean }>
  | Readonly<{ kind: 'refused'; until: number }>;

/** Which of the account's privileges a replica has. Without a master, that may be unknown. */
export type Privileges = 'as at the login' | 'older' | 'unknown';

type ReplicaEvents = Readonly<{
  forget: (replica: BackendSession) => void;
  /** Whether a prepared statement has a cursor there. */
  isPendingOn: (replica: BackendSession) => boolean;
}>;

export class ReplicaLink {
  readonly #host: ServersHost;
  readonly #client: SessionState;
  readonly #opener: SessionOpener;
  readonly #on: ReplicaEvents;
  #state: State = { kind: 'none' };
  /** How many of the client's USE commands the open session has followed. */
  #uses = 0;
  /** A read has asked for a replica. Otherwise the session is from a login without a master. */
  #wasAskedFor = false;

  constructor(host: ServersHost, client: SessionState, opener: SessionOpener, on: ReplicaEvents) {
    this.#host = host;
    this.#client = client;
    this.#opener = opener;
    this.#on = on;
  }

  get session(): BackendSession | null {
    return this.#state.kind === 'open' ? this.#state.session : null;
  }

  /** The open session, if its replica is healthy and does not lag too much. */
  healthy(): BackendSession | null {
    const { lagMsMax } = this.#host.limits;
    const { session } = this;
    if (session === null || session.lost !== null || (this.#host.readsOnMaster && !this.#wasAskedFor)) return null;
    const { elected, replicas } = this.#host.view;
    const { node } = session.target;
    return node !== elected && replicas.some((each) => each.node === node && each.lagMs <= lagMsMax) ? session : null;
  }

  /** The session began while no master could say which privileges it must have. Now one can. */
  get #isSuperseded(): boolean {
    return this.#state.kind === 'open' && !this.#state.hasPrivileges && this.#host.routeMaster().kind === 'target';
  }

  /** Returns a session on a healthy replica, which it opens if necessary, or null. Rejects with SessionOver. */
  async ready(beforeLogin: (replica: Backend) => Promise<Privileges>): Promise<BackendSession | null> {
    this.#wasAskedFor = true;
    const open = this.#isSuperseded ? null : this.healthy();
    // DROP DATABASE can leave the client without a database, and no command brings another session into that state.
    if (open !== null && (this.#client.database !== '' || open.database === '')) return open;
    if (this.hasCursor) return null;
    this.drop();
    if (this.#state.kind === 'refused' && this.#host.clock.now() < this.#state.until) return null;
    const route = this.#host.routeReplica();
    if (route.kind === 'wait') return null;
    let session: BackendSession | null = null;
    try {
      const privileges = await beforeLogin(route.target);
      if (privileges === 'older') return null;
      session = await this.#opener.open(await this.#opener.dial(route.target, 0));
      await this.#opener.restore(session);
      this.adopt(session, privileges === 'as at the login');
      return session;
    } catch (error) {
      if (error instanceof SessionOver && !this.#opener.closed) throw error;
      // The client need not hear of this, because the master can answer.
      session?.connection.close();
      if (!this.#opener.closed) this.giveUp(route.target, error);
      return null;
    }
  }

  adopt(session: BackendSession, hasPrivileges: boolean): void {
    session.connection.onLost = () => {
      if (this.session === session) this.drop();
    };
    this.#state = { kind: 'open', session, hasPrivileges };
    // Its login may have come before the replica had the privileges of the client's last USE.
    this.#uses = 0;
  }

  /** Whether `session` has the database, the variables and the privileges of the client's session. */
  isUpToDate({ copied, autocommit }: BackendSession): boolean {
    const client = this.#client;
    return (
      copied === client.version && autocommit === client.autocommit && this.#uses === client.uses && !this.#isSuperseded
    );
  }

  /** Rejects as a query does. */
  async bringUpToDate(session: BackendSession): Promise<void> {
    if (session.copied === 'needs a reset') {
      await session.command(Buffer.from([COMMAND.RESET_CONNECTION]));
      await this.#opener.track(session);
      session.noteCopied('nothing');
    }
    if (this.isUpToDate(session)) return;
    const { database, uses } = this.#client;
    if ((session.database !== database || this.#uses !== uses) && database !== '') await session.use(database);
    this.#uses = uses;
    await this.#opener.restore(session);
  }

  /** Drops a replica that has failed. If it only refused this client, other clients may still use it. */
  giveUp({ node }: Backend, error: unknown): void {
    this.drop();
    if (error instanceof ServerRefused && !isPassing(error)) {
      this.#state = { kind: 'refused', until: this.#host.clock.now() + this.#host.limits.replicaPauseMs };
    } else this.#host.pauseReplica(node);
  }

  drop(): void {
    const { session } = this;
    if (session === null) return;
    this.#state = { kind: 'none' };
    this.#on.forget(session);
    session.connection.close();
  }

  /** Ends the read of a session that was killed on the master. mysqld would not notice a closed connection. */
  async endRead(reason: string): Promise<void> {
    const { session } = this;
    if (session === null) return;
    const { busy, greeting } = session.connection;
    const kill = (other: BackendSession): Promise<unknown> => other.query(`KILL ${greeting.connectionId}`);
    // The read may end by itself meanwhile, or the replica may be gone.
    if (busy) await this.#opener.visit(session.target, kill).catch(() => {});
    session.connection.fail(reason);
  }

  get hasCursor(): boolean {
    return this.session?.lost === null && this.#on.isPendingOn(this.session);
  }

  /** Whether the client may still fetch rows or warnings that only this session has, or the row counts of a successor. */
  get #hasResults(): boolean {
    const { lastStatement } = this.#client;
    const { successor, view } = this.#host;
    const node = this.session?.target.node;
    const isPromoted = node === successor?.node || node === view.elected;
    if (isPromoted && lastStatement.serverFor(false) === this.session) return true;
    return this.hasCursor || (lastStatement.mayHaveWarnings && lastStatement.serverFor(true) === this.session);
  }

  /** Ends an idle session now, if the coming switchover would end it in its pause. */
  leaveBefore({ from, to }: ProxyDrain, idleSince: number): void {
    const { session } = this;
    if (session === null || session.usedAt > idleSince || session.connection.busy || this.hasCursor) return;
    const { node } = session.target;
    const staysOnSuccessor = this.#hasResults || this.#client.lastStatement.serverFor(false) === session;
    if (node === from || (node === to && !staysOnSuccessor)) this.drop();
  }

  /** Ends the session if the port's new view forbids it. */
  onView(): void {
    const { session } = this;
    if (session === null) return;
    const lost = this.#host.view.lostReplicas.find(({ node }) => node === session.target.node);
    // A read in progress there is repeated elsewhere, because that machine may never answer.
    if (lost !== undefined) session.connection.fail(lost.reason);
    else if (!session.connection.busy && this.healthy() === null && !this.#hasResults) this.drop();
  }
}
