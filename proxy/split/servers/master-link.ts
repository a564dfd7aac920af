// Keeps a client's session on the master, and opens it again on the next master after a failover.

import { type ErrorCode, PhxError } from '../../../base/errors.ts';
import type { Backend } from '../../routing/view.ts';
import { isPassing } from '../accounts/login-errors.ts';
import type { BackendSession } from '../connections/backend-session.ts';
import { ServerRefused } from '../connections/server-connection.ts';
import type { SessionState } from '../state/session-state.ts';
import { EarlyConnection } from './early-connection.ts';
import { HeldLocks } from './held-locks.ts';
import type { ServersHost } from './host.ts';
import type { ReplicaLink } from './replica-link.ts';
import { type DrainedLink, SessionDrain } from './session-drain.ts';
import { NODE_STOPS, type SessionOpener, SessionOver } from './session-opener.ts';

/**
 * A master that closes an idle session without a word has either died or run KILL. If it is still master of the same
 * epoch and takes logins, it was KILL, and the client's session ends.
 *
 *   none ──login──► open ──lost──► none ──next command for the master──► open
 *                     └──closed by the server──► perhaps killed ──checked──► closed ──a new epoch──► open
 */
type State =
  | Readonly<{ kind: 'none' }>
  | Readonly<{ kind: 'open'; session: BackendSession }>
  | Readonly<{ kind: 'perhaps killed' | 'closed'; epoch: number }>;

export type MasterEvents = Readonly<{
  /** A server session is gone. */
  forget: (backend: BackendSession) => void;
  /** Whether a prepared statement has a cursor or long data there. */
  isPendingOn: (backend: BackendSession) => boolean;
  /** The client's session has to end. `farewell` is the server's own last error, if it sent one. */
  over: (reason: string, farewell: Buffer | null) => void;
}>;

type Parts = Readonly<{ host: ServersHost; client: SessionState; opener: SessionOpener; replica: ReplicaLink }>;

const RETRY_MS = 100;
const CHECK_FOR_KILL_MS = 500;
/** The errors that a retry cannot fix. */
const LASTING: ReadonlySet<ErrorCode> = new Set<ErrorCode>(['MYSQL_AUTH', 'MYSQL_PROTOCOL', 'TOO_LARGE']);

export class MasterLink implements DrainedLink {
  readonly drain: SessionDrain;
  readonly locks: HeldLocks;
  readonly #early = new EarlyConnection();
  readonly #parts: Parts;
  readonly #on: MasterEvents;
  #state: State = { kind: 'none' };
  /** The running command has used up its wait for a master while it waited for the lease. */
  #hasWaited = false;

  constructor(parts: Parts, on: MasterEvents) {
    this.#parts = parts;
    this.#on = on;
    this.locks = new HeldLocks(parts.host);
    this.drain = new SessionDrain(parts.host, parts.client, this);
  }

  get session(): BackendSession | null {
    return this.#state.kind === 'open' ? this.#state.session : null;
  }

  get perhapsKilled(): boolean {
    return this.#state.kind === 'perhaps killed';
  }

  get hasOpenWork(): boolean {
    const { session } = this;
    if (session === null) return false;
    return this.#parts.client.hasOpenWork || this.#on.isPendingOn(session) || this.locks.existOn(session) === true;
  }

  get mustAskForLocks(): boolean {
    const { session } = this;
    return session !== null && !this.hasOpenWork && this.locks.existOn(session) === null;
  }

  async askForLocks(): Promise<void> {
    if (this.session !== null && this.mustAskForLocks) await this.locks.ask(this.session);
  }

  /** The open session, unless a drain holds the client's commands back. */
  get usable(): BackendSession | null {
    return this.drain.holds ? null : this.session;
  }

  /** Returns a session that may get a command, after any drain or election. Rejects with NO_MASTER or SessionOver. */
  async ready(): Promise<BackendSession> {
    try {
      return await this.#waitForSession();
    } finally {
      this.#early.close();
    }
  }

  async #waitForSession(): Promise<BackendSession> {
    const { host, opener } = this.#parts;
    let deadline = this.#beginToWait();
    for (;;) {
      if (this.usable !== null) return this.usable;
      if (opener.closed) throw new SessionOver('the client is gone');
      if (host.view.closed !== undefined) throw new SessionOver(host.view.closed);
      this.#dialSuccessor();
      if (this.drain.holds) {
        await this.#waitInDrain();
        // A drain has a limit of its own, which may be longer.
        deadline = host.clock.now() + host.limits.writeWaitMs;
        continue;
      }
      const route = host.routeMaster();
      if (route.kind === 'wait' && host.stopping && host.successor === null) throw new SessionOver(NODE_STOPS);
      const leftMs = deadline - host.clock.now();
      const opened = route.kind === 'wait' ? route.reason : await this.#open(route.target, route.epoch);
      // A drain may have begun during the login.
      if (typeof opened !== 'string') continue;
      if (leftMs <= 0) {
        throw new PhxError('NO_MASTER', `no master within ${Math.round(host.limits.writeWaitMs)} ms: ${opened}`);
      }
      await host.nextView(Math.min(leftMs, route.kind === 'wait' ? leftMs : RETRY_MS));
    }
  }

  /** Returns the deadline of a wait for a master. */
  #beginToWait(): number {
    const { clock, limits } = this.#parts.host;
    const ms = this.#hasWaited ? 0 : limits.writeWaitMs;
    this.#hasWaited = false;
    return clock.now() + ms;
  }

  /** Lets the session leave the master, or else waits for the next view. Rejects with SessionOver. */
  async #waitInDrain(): Promise<void> {
    const { host, client } = this.#parts;
    const before = this.session;
    this.drain.release();
    if (!this.drain.leaving) await host.nextView(host.limits.writeWaitMs);
    await this.drain.claim();
    if (before !== null && this.session === null && client.lostWithMaster !== '') {
      throw new SessionOver(`${before.lost}, and ${client.lostWithMaster}`);
    }
  }

  #dialSuccessor(): void {
    const { host, opener } = this.#parts;
    const { successor } = host;
    if (successor !== null && this.session === null) this.#early.begin(successor, () => opener.dial(successor, 0));
  }

  /** Returns the new session, or why it failed this time. Rejects with SessionOver. */
  async #open(target: Backend, epoch: number): Promise<BackendSession | string> {
    const { opener } = this.#parts;
    let session: BackendSession | null = null;
    try {
      const greeted = (await this.#early.take(target, epoch)) ?? (await opener.dial(target, epoch));
      const locksChecked = this.#checkLocksOn(target, epoch);
      locksChecked.catch(() => {}); // It is awaited below, unless the login fails first.
      session = await opener.open(greeted);
      if (this.#wasClosedIn(epoch)) throw new SessionOver(`node ${target.node} had ended the session`);
      await opener.restore(session);
      await locksChecked;
      if (opener.closed) throw new SessionOver('the client is gone');
      if (session.lost !== null) return session.lost;
      this.adopt(session);
      return session;
    } catch (error) {
      session?.connection.close();
      if (error instanceof SessionOver) throw error;
      if (error instanceof ServerRefused && !isPassing(error)) {
        throw new SessionOver(`node ${target.node} did not take the session over: ${error.message}`);
      }
      if (error instanceof PhxError && !LASTING.has(error.code)) return error.message;
      throw new SessionOver((error as Error).message);
    }
  }

  adopt(session: BackendSession): void {
    session.connection.onLost = (reason, farewell, byServer) =>
      this.#lostWhileIdle(session, reason, farewell, byServer);
    session.connection.waitsForLease = this.#parts.host.commitSearch !== null;
    this.#state = { kind: 'open', session };
    this.#parts.client.savedInsertId = null;
  }

  /** Gives up a session that was lost during a command. The caller decides what to tell the client. */
  lostInUse(session: BackendSession): void {
    if (this.session !== session) return;
    const { epoch, wasClosedByServer } = session.connection;
    // A session that was killed must not be taken for one that was lost in a failover.
    this.#state = wasClosedByServer ? { kind: 'closed', epoch } : { kind: 'none' };
    this.#on.forget(session);
    this.drain.advance();
  }

  /** Does the same after a query of the port. Throws SessionOver if the client cannot go on with the next master. */
  lostWhileAsked(session: BackendSession): void {
    this.lostInUse(session);
    const why = this.#parts.client.lostWithMaster;
    if (why !== '') throw new SessionOver(`${session.lost}, and ${why}`);
  }

  #lostWhileIdle(session: BackendSession, reason: string, farewell: Buffer | null, byServer: boolean): void {
    if (this.session !== session) return;
    const { host, client, replica } = this.#parts;
    const { epoch } = session.connection;
    const silently = byServer && farewell === null;
    this.lostInUse(session);
    if (silently) this.#state = { kind: 'closed', epoch };
    const busyElsewhere = (replica.session?.usedAt ?? 0) > session.usedAt;
    if (client.lostWithMaster !== '') this.#on.over(`${reason}, and ${client.lostWithMaster}`, farewell);
    else if (farewell !== null && !busyElsewhere) this.#on.over(reason, farewell);
    else if (silently) {
      this.#state = { kind: 'perhaps killed', epoch };
      host.clock.after(CHECK_FOR_KILL_MS, () => void this.#endIfKilled());
    }
  }

  async #endIfKilled(): Promise<void> {
    try {
      await this.checkForKill();
    } catch (error) {
      if (!(error instanceof SessionOver)) return;
      this.#on.over(error.message, null);
      await this.#parts.replica.endRead(error.message);
    }
  }

  /** Rejects with SessionOver if the server that closed the session is still master of the same epoch. */
  async checkForKill(): Promise<void> {
    const { host, opener } = this.#parts;
    const route = host.routeMaster();
    if (!opener.closed && route.kind === 'target' && this.#wasClosedIn(route.epoch)) {
      await this.#open(route.target, route.epoch);
    }
    if (this.#state.kind === 'perhaps killed') this.#state = { kind: 'closed', epoch: this.#state.epoch };
  }

  /**
   * Waits for the end of the epoch in which the session was lost. Returns false if that takes longer than a statement
   * waits for a master. Rejects with SessionOver if that master goes on, because it has then killed the session.
   */
  async waitForEndOf(epoch: number): Promise<boolean> {
    const { host, opener } = this.#parts;
    const deadline = this.#beginToWait();
    this.#state = { kind: 'closed', epoch };
    while (host.view.closedEpoch < epoch) {
      const leftMs = deadline - host.clock.now();
      if (opener.closed || host.stopping || leftMs <= 0) return false;
      // A drain ends its last sessions a moment before it refuses logins.
      if (host.drain === null) await this.checkForKill();
      if (host.view.closedEpoch < epoch) await host.nextView(Math.min(leftMs, RETRY_MS));
    }
    return host.view.closed === undefined;
  }

  /** Waits until it is clear that no KILL has ended the idle session on the master. Rejects with SessionOver. */
  async ruleOutKill(): Promise<void> {
    if ('epoch' in this.#state) await this.waitForEndOf(this.#state.epoch);
  }

  #wasClosedIn(epoch: number): boolean {
    return 'epoch' in this.#state && this.#state.epoch === epoch;
  }

  /** Rejects with SessionOver if the client may have lost a named lock. Without a server to ask, that stays open. */
  async checkLocks(): Promise<void> {
    const { host } = this.#parts;
    const master = host.routeMaster();
    // A master that drains may refuse the query at any moment.
    const route = master.kind === 'target' && host.drain === null ? master : host.routeReplica();
    if (route.kind === 'wait') return;
    await this.#checkLocksOn(route.target, route === master ? route.epoch : 0).catch((error: unknown) => {
      if (!(error instanceof PhxError)) throw error;
    });
  }

  /** Rejects with SessionOver if the client may have lost a named lock, and otherwise as a query does. */
  async #checkLocksOn(target: Backend, epoch: number): Promise<void> {
    const { host, client } = this.#parts;
    const why = await client.lostLocks.check(host.storedLocks, target, epoch);
    if (why !== '') throw new SessionOver(why);
  }

  /** Ends the session if the port's new view forbids it. */
  onView(): void {
    const connection = this.session?.connection;
    const { epoch, closedEpoch, reason } = this.#parts.host.view;
    if (connection === undefined) return;
    if (connection.epoch === epoch && epoch > closedEpoch) connection.checkLease();
    else connection.fail(`it is no longer master: ${closedEpoch >= epoch ? reason : `epoch ${epoch} began`}`);
  }

  /**
   * Ends the session because the lease has not been confirmed for a while. A running command gets as long as it would
   * wait for a master, because only this session can tell its outcome if the same master goes on.
   */
  leaseLost(reason: string): void {
    const { backend, limits } = this.#parts.host;
    const connection = this.session?.connection;
    if (connection?.waitsForLease && connection.busy) {
      if (backend.guard.pastMs() < limits.writeWaitMs) return;
      this.#hasWaited = true;
    }
    connection?.fail(reason);
  }

  close(): void {
    this.session?.connection.close();
    this.#state = { kind: 'none' };
    this.drain.advance();
  }
}
