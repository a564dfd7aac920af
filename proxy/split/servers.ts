import type { MonoMs } from '../../base/brands.ts';
import { type ErrorCode, PhxError } from '../../base/errors.ts';
import { ruleHolds } from '../../base/rules.ts';
import { CAPABILITY } from '../../mysql/protocol/capabilities.ts';
import { COMMAND } from '../../mysql/protocol/command.ts';
import { TRACK_EVERYTHING, TRACK_GTIDS, type TrackedOk } from '../../mysql/protocol/session-track.ts';
import type { HeaderSource } from '../proxy-header.ts';
import type { Backend, ProxyView } from '../routing/view.ts';
import { BackendSession, QUERY_INTERRUPTED, ServerRefused } from './backend.ts';
import { CommitWatch } from './consistency/commit-watch.ts';
import { EngineSubstitution } from './engine-substitution.ts';
import type { SplitHost } from './host.ts';
import { type Killer, SESSION_ATTRIBUTE } from './kill.ts';
import type { Credentials } from './login/credentials.ts';
import { restrictionOf } from './login/restricted-session.ts';
import { holdsNoLock, LostLocks } from './lost-locks.ts';
import { isPlainName, select, waitForGtids } from './own-sql.ts';
import { ReadOnlySession } from './read-only/master-session.ts';
import { REPORT_COLLATION, type SessionState } from './session-state.ts';
import { type Statement, UNKNOWN_STATEMENT } from './sql/classify.ts';
import { type ViewCache, viewCacheOf } from './views.ts';
import { Watermark } from './watermark.ts';

// This file manages the sessions that one client of the statement-aware port has on the master and on a replica.

/** What is needed to open a client's session on a server. */
export type Identity = {
  /** The client's address. */
  client: HeaderSource;
  /** The connection id that the client got in its greeting (kill.ts). */
  sessionId: number;
  credentials: Credentials;
  capabilities: number;
  charset: number;
  attributes: Readonly<Record<string, string>>;
};

/** Thrown when a client's session cannot go on. The client is told the reason, and its connection is closed. */
export class SessionOver extends Error {}

/**
 * Manages one client's sessions on the servers. The one on the master is opened at login and again after a failover.
 * The one on a replica is opened by the first read.
 *
 * Before a server answers a read, it must have executed `#seen`, the newest transactions that this client has written
 * or may have read, and the floor that `[split] consistency` sets. `#unclear` means that the master has answered
 * without listing its GTIDs, so it must be asked for them before a replica reads. A replica's EOF packets list none
 * either, so it is asked for them before another server answers.
 */
export class Servers implements Killer {
  master: BackendSession | null = null;
  replica: BackendSession | null = null;
  /** A server session whose login is still in progress. */
  #opening: BackendSession | null = null;
  readonly state: SessionState;
  readonly identity: Identity;
  readonly views: ViewCache;
  readonly locks = new LostLocks();
  readonly engines = new EngineSubstitution();
  readonly #host: SplitHost;
  /** Drops what the client's session keeps for a server session that is gone. */
  readonly #forget: (backend: BackendSession) => void;
  readonly #over: (reason: string, farewell: Buffer | null) => void;
  readonly #commits = new CommitWatch();
  /** Set for a connection of the read-only port. */
  readonly #readOnly: ReadOnlySession | null;
  #ranTransaction = false;
  #seen = Watermark.NONE;
  #unclear = false;
  /** The replica may have shown more than `#seen`. */
  #replicaUnclear = false;
  /** So may a replica that can no longer be asked. Only the end of the log is sure to cover that. */
  #needsLogEnd = false;
  /** The epoch in which the master closed the session. If it is still master in that epoch, it did so on purpose. */
  #closedIn = 0;
  /** The master has closed the session, and nobody has checked yet whether KILL was the reason. */
  #suspectsKill = false;
  #closed = false;
  /** The session counts among the holders of table locks (consistency/table-locks.ts). */
  #locksTables = false;
  /** What TableLocks.poll() returned before the last read on a replica. */
  #locksAtRead: number | null = 0;
  /**
   * No replica is tried before this time, because one refused the session. It may lack the account or database so far.
   */
  #refusedUntil = 0;

  constructor(
    host: SplitHost,
    identity: Identity,
    state: SessionState,
    on: Readonly<{
      forget: (backend: BackendSession) => void;
      over: (reason: string, farewell: Buffer | null) => void;
    }>,
  ) {
    this.#host = host;
    this.identity = identity;
    this.state = state;
    this.views = viewCacheOf(host);
    this.#forget = on.forget;
    this.#over = on.over;
    this.#readOnly = host.readOnly ? new ReadOnlySession() : null;
  }

  /** Called for each OK of a server before the client gets it, because the client may then read on another worker. */
  beforeOk(backend: BackendSession, statement: Statement | null, ok: TrackedOk): void {
    if (backend.epoch === 0) return;
    const commit = this.#commits.judge(statement, ok, this.state.pins !== '');
    if (commit !== 'none') this.#host.floor.acknowledging(commit === 'listed' ? backend.executed : null);
  }

  /** Called when a server's rows have gone to the client, even if the answer was cut off. */
  showed(backend: BackendSession): void {
    if (!backend.eofPackets || backend.epoch > 0 || !ruleHolds('unlisted-reads-are-looked-up')) return;
    if (backend === this.replica) this.#replicaUnclear = true;
    else this.#needsLogEnd = true;
  }

  /** Called after each answer of a server. `told` says whether the answer listed the server's executed GTIDs. */
  answered(backend: BackendSession, told: boolean): void {
    if (told) {
      this.#seen = this.#seen.with(backend.executed);
      if (backend.epoch > 0) this.#unclear = false;
      else if (backend === this.replica) this.#replicaUnclear = false;
    } else if (backend.epoch > 0) this.#unclear = true;
    if (this.#readOnly === null || backend.epoch === 0) return;
    this.#readOnly.used();
    this.#leaveMasterIfDue();
  }

  /**
   * A read-only connection sends plain reads to a replica as soon as there is one. Its transactions cannot follow, and
   * a pool never reconnects by itself. So the connection is closed between two transactions.
   */
  #leaveMasterIfDue(): void {
    if (this.#host.replicaHealthyMs < this.#host.limits.replicaSettleMs) return;
    if (this.state.inTransaction || this.state.tablesLocked) this.#ranTransaction = true;
    else if (this.#ranTransaction) this.#over('a replica is healthy again; reconnect to read from it', null);
  }

  /**
   * Makes sure that the next command of a read-only connection cannot write on the master. Rejects with SessionOver or
   * ServerRefused.
   */
  async keepReadOnly(): Promise<void> {
    const { master } = this;
    try {
      // The OK of our own SET would swallow what the master has yet to report about a failed statement.
      if (master !== null && this.state.unreported) await this.settle(master);
      if (master !== null && (await this.#readOnly?.prepare(master)) === false) {
        throw new SessionOver('a connection to the read-only port began a transaction that could write');
      }
    } catch (error) {
      if (master === null || master.lost === null) throw error;
      this.#lostWhileAsked(master);
    }
  }

  /** Keeps the node's reads on the master. It is called before a command that may lock tables for writing. */
  willLockTables(): void {
    if (this.#locksTables || this.#closed) return;
    this.#locksTables = true;
    this.#host.floor.tableLocks.take();
  }

  /** Called after each command, and at the session's end. */
  releaseUnlockedTables(): void {
    if (!this.#locksTables) return;
    const { tablesLocked, begun, tracking } = this.state;
    // Without the master's reports, the locks may last as long as the session.
    if (!this.#closed && (tablesLocked || !begun || !tracking.reportsTransactions)) return;
    this.#locksTables = false;
    this.#host.floor.tableLocks.release();
  }

  /** Logs in on the first server. Returns its ERR packet if it refuses the client. */
  async logIn(backend: BackendSession): Promise<Buffer | null> {
    const refused = await this.#open(backend, true);
    if (refused !== null) return refused;
    if (backend.epoch > 0) await this.#readOnly?.open(backend);
    if (backend.epoch > 0) this.#adoptMaster(backend);
    else this.#adoptReplica(backend);
    return null;
  }

  // --- the master

  /** What the master had executed at the session's last statement there, or null if it has not said so. */
  get masterExecuted(): Watermark | null {
    return this.#unclear ? null : (this.master?.executed ?? null);
  }

  /**
   * Returns the session on the master, and waits for a master to open one if needed. Rejects with NO_MASTER or
   * SessionOver.
   */
  async readyMaster(): Promise<BackendSession> {
    const { clock, limits } = this.#host;
    const deadline = clock.now() + limits.writeWaitMs;
    let reason = '';
    while (this.master === null) {
      if (this.#closed) throw new SessionOver('the client is gone');
      const route = this.#host.routeMaster();
      const leftMs = deadline - clock.now();
      if (route.kind === 'wait') reason = route.reason;
      else {
        const opened = await this.#tryMaster(route.target, route.epoch);
        if (opened === '') break;
        reason = opened;
      }
      if (leftMs <= 0) {
        throw new PhxError('NO_MASTER', `no master within ${Math.round(limits.writeWaitMs)} ms: ${reason}`);
      }
      await this.#host.nextView(Math.min(leftMs, route.kind === 'wait' ? leftMs : RETRY_MS));
    }
    return this.master as unknown as BackendSession;
  }

  /** Opens a session on the master. Returns '', or why it failed this time. Rejects with SessionOver. */
  async #tryMaster(target: Parameters<typeof BackendSession.dial>[0], epoch: number): Promise<string> {
    let backend: BackendSession | null = null;
    try {
      await this.#checkLocksOn(target, true);
      await this.#host.savedLogins.check(target, this.identity);
      backend = await BackendSession.dialForClient(target, epoch, this.#host.backend, this.identity.client);
      const refused = await this.#open(backend);
      if (refused !== null) throw new ServerRefused(`log in at node ${target.node}`, refused);
      if (this.#closedIn === epoch) throw new SessionOver(`node ${target.node} had ended the session`);
      await this.#restore(backend);
      await this.#readOnly?.open(backend);
      this.#adoptMaster(backend);
      return '';
    } catch (error) {
      backend?.close();
      if (error instanceof SessionOver) throw error;
      if (error instanceof ServerRefused && !isPassing(error.err)) {
        throw new SessionOver(`node ${target.node} did not take the session over: ${error.message}`);
      }
      if (error instanceof PhxError && !LASTING.has(error.code)) return error.message;
      throw new SessionOver((error as Error).message);
    }
  }

  /** Rejects with SessionOver if the session may have lost a lock, and otherwise as a query does. */
  async #checkLocksOn(target: Backend, isMaster: boolean): Promise<void> {
    const why = await this.locks.check(this.#host.accounts, target, isMaster);
    if (why !== '') throw new SessionOver(why);
  }

  /** Rejects with SessionOver if the session may have lost a lock. Without a server to ask, that stays open. */
  async checkLocks(): Promise<void> {
    const master = this.#host.routeMaster();
    const route = master.kind === 'target' ? master : this.#host.routeReplica();
    if (route.kind === 'wait') return;
    await this.#checkLocksOn(route.target, route === master).catch((error: unknown) => {
      if (!(error instanceof PhxError)) throw error;
    });
  }

  /** Called after a statement that may have taken or released a named lock. Rejects if the master is lost. */
  async lookUpNamedLocks(master: BackendSession): Promise<void> {
    if (this.state.hasOnlyNamedLocks && (await holdsNoLock(this.#host.accounts, master))) this.state.namedLocks = false;
  }

  /** Makes the master substitute a disabled engine in the next statement, if the administrator wants that. */
  allowEngineSubstitution(master: BackendSession): Promise<void> {
    return this.engines.allow(master, (ok) => this.#learnOwn(ok));
  }

  #adoptMaster(backend: BackendSession): void {
    backend.onLost = (reason, farewell, byServer) => this.masterLost(backend, reason, farewell, byServer);
    this.master = backend;
    this.#closedIn = 0;
  }

  /** Handles the loss of the master during a command. The runner decides what to tell the client. */
  lostInUse(backend: BackendSession): void {
    if (this.master !== backend) return;
    this.master = null;
    this.#forget(backend);
  }

  /** Handles the loss of the master while the session is idle there. */
  masterLost(backend: BackendSession, reason: string, farewell: Buffer | null, byServer: boolean): void {
    if (this.master !== backend) return;
    this.master = null;
    this.#forget(backend);
    if (byServer && farewell === null) this.#closedIn = backend.epoch;
    const busyElsewhere = (this.replica?.usedAt ?? 0) > backend.usedAt;
    const why = this.state.lostWithMaster;
    if (why !== '') this.#over(`${reason}, and ${why}`, farewell);
    else if (farewell !== null && !busyElsewhere) this.#over(reason, farewell);
    else if (this.#closedIn !== 0) this.#lookAgain();
  }

  /** The master has closed the session. After a moment, finds out whether that was KILL or the master's own end. */
  #lookAgain(): void {
    this.#suspectsKill = true;
    this.#host.clock.after(LOOK_AGAIN_MS, () => {
      this.#checkForKill().catch((error: unknown) => {
        if (!(error instanceof SessionOver)) return;
        this.#over(error.message, null);
        // A read that still runs on the replica belongs to the killed session.
        this.replica?.fail(error.message);
      });
    });
  }

  /** Rejects with SessionOver if the server that closed the session is still master of the same epoch. */
  async #checkForKill(): Promise<void> {
    const route = this.#host.routeMaster();
    if (!this.#closed && this.master === null && route.kind === 'target' && route.epoch === this.#closedIn) {
      await this.#tryMaster(route.target, route.epoch);
    }
    this.#suspectsKill = false;
  }

  /**
   * Waits until the master has committed what a replica has shown this session and, for a read with consistency
   * `global`, the whole log. Rejects with UNAVAILABLE.
   */
  async catchUpMaster(master: BackendSession, statement: Statement): Promise<void> {
    if (this.#replicaUnclear) await this.#askReplica();
    if (this.#needsLogEnd && !(await this.#learnLogEnd())) throw new PhxError('UNAVAILABLE', NO_LOG_END);
    let required = this.#seen;
    if (this.#host.floor.bindsMaster && statement.cost === 'read' && !this.state.inTransaction) {
      const floor = await this.#host.floor.fetch();
      if (floor === null) throw new PhxError('UNAVAILABLE', NO_LOG_END);
      required = required.with(floor);
    }
    if (master.executed.covers(required)) return;
    const { masterWaitMs } = this.#host.limits;
    if (await this.#waitFor(master, required, masterWaitMs)) return;
    throw new PhxError(
      'UNAVAILABLE',
      `node ${master.target.node} did not commit within ${masterWaitMs} ms the transactions that may already be visible on a replica`,
    );
  }

  /** Learns how much the replica may have shown, or drops it. Rejects with ServerRefused if KILL QUERY hits that. */
  async #askReplica(): Promise<void> {
    const { replica } = this;
    if (replica === null) return;
    const cancel = this.#host.clock.after(this.#host.limits.backendConnectMs, () => replica.fail('it does not answer'));
    try {
      if (!replica.isComplete(await replica.report())) return this.dropReplica();
      this.#seen = this.#seen.with(replica.executed);
      this.#replicaUnclear = false;
    } catch (error) {
      if (!(error instanceof PhxError) || (error instanceof ServerRefused && error.errno === QUERY_INTERRUPTED))
        throw error;
      this.dropReplica();
    } finally {
      cancel();
    }
  }

  /** Returns false if no majority answers. */
  async #learnLogEnd(): Promise<boolean> {
    const end = await this.#host.floor.logEnd();
    if (end === null) return false;
    this.#seen = this.#seen.with(end);
    this.#needsLogEnd = false;
    return true;
  }

  /** Whether the master has to report something before it runs `meaning`, whose answer would hide it. */
  mustSettle(meaning: Statement): boolean {
    const { unreported, collation } = this.state;
    if (meaning.follows) return false;
    return this.engines.pending || collation !== 'reported' || (unreported && meaning.selfContained[0] === true);
  }

  /** Makes the master report what it has left out so far. With `keepWarnings`, what would clear them waits. */
  async settle(master: BackendSession, keepWarnings = false): Promise<void> {
    const { state } = this;
    if (state.unreported) this.#learnOwn((await master.command(Buffer.from([COMMAND.PING]))).ok);
    if (keepWarnings) return;
    if (this.engines.pending) await this.engines.restore(master);
    if (state.collation === 'reported') return;
    state.learn(null, (await master.query(REPORT_COLLATION)).ok);
    state.collation = 'reported';
  }

  /** The answer to a question of ours that changes nothing itself. Any change in it is the client's. */
  #learnOwn(ok: TrackedOk): void {
    this.state.learn(UNKNOWN_STATEMENT, ok);
    this.state.tracking.note(ok);
  }

  /** The client's statement names these session_track_* variables. It finds them as the server would have them. */
  async handOverTracking(master: BackendSession, names: readonly string[]): Promise<void> {
    this.state.leave('session_track_* was set', 'session_track_* was set');
    const fresh = this.state.tracking.take(names);
    if (fresh.length > 0) await master.query(`SET SESSION ${fresh.map((name) => `${name}=DEFAULT`).join(', ')}`);
  }

  // --- the replica

  /** Called before a replica is chosen for a read. Returns false while a session of this node has locked tables. */
  beginRead(): boolean {
    this.#locksAtRead = this.#host.floor.tableLocks.poll();
    return this.#locksAtRead !== null;
  }

  /** Whether tables were locked since `beginRead`, so that the replica's snapshot may lie between two of those writes. */
  get tablesWereLocked(): boolean {
    return this.#locksAtRead === null || this.#host.floor.tableLocks.poll() !== this.#locksAtRead;
  }

  /** Returns the session on a replica if it can run the next read without any round trip first. */
  replicaIfReady(): BackendSession | null {
    const { replica } = this;
    if (this.#closed || replica === null || replica.lost !== null || this.#mustAskMaster || this.#suspectsKill)
      return null;
    if (this.locks.suspect || this.#needsLogEnd) return null;
    if (!mayRead(replica, this.#host.view, this.#host.limits.lagMsMax) || !this.#isTold(replica)) return null;
    const floor = this.#host.floor.current();
    return floor !== null && replica.executed.covers(floor) && replica.executed.covers(this.#seen) ? replica : null;
  }

  /**
   * The session on a replica that may answer the next read, or null if the master has to. Rejects with SessionOver, or
   * with ServerRefused if KILL QUERY has hit one of our own statements.
   */
  async readyReplica(): Promise<BackendSession | null> {
    if (this.#suspectsKill) await this.#checkForKill();
    if (this.locks.suspect) await this.checkLocks();
    if (this.#closed || this.locks.suspect) return null;
    const replica = await this.#anyReplica();
    if (replica === null) return null;
    try {
      if (this.#mustAskMaster && !(await this.#askMaster())) return null;
      if (this.state.readsAtMaster !== '' || !(await this.#catchUpReplica(replica))) return null;
      // This comes after the wait, because the session may use a database that it has only just created.
      await this.#tellReplica(replica);
      return replica;
    } catch (error) {
      if (error instanceof ServerRefused && error.errno === QUERY_INTERRUPTED) throw error;
      if (replica.lost === null && !(error instanceof ServerRefused)) throw error;
      this.#noReplica(replica.target.node, error);
      this.dropReplica();
      return null;
    }
  }

  /** Returns true once the replica has executed everything that the next read must see. */
  async #catchUpReplica(replica: BackendSession): Promise<boolean> {
    const host = this.#host;
    const { node } = replica.target;
    if (this.#needsLogEnd && !(await this.#learnLogEnd())) return false;
    const paused = host.isPaused(node);
    const floor = paused ? host.floor.current() : await host.floor.fetch();
    // The view may have changed while the floor was fetched.
    if (floor === null || this.replica !== replica) return false;
    const required = this.#seen.with(floor);
    if (replica.executed.covers(required)) return true;
    if (paused) return false;
    // A replica that is known to be far behind is only asked how far it is.
    const { replicaWaitMs } = host.limits;
    const waitMs = mayRead(replica, host.view, replicaWaitMs + LAG_STEP_MS) ? replicaWaitMs : 0;
    if (await this.#waitFor(replica, required, waitMs)) return true;
    host.pauseReplica(node);
    return false;
  }

  /** Records a failure to use a replica. If it only refused this session, other sessions may still use it. */
  #noReplica(node: number, error: unknown): void {
    if (error instanceof ServerRefused && !isPassing(error.err)) {
      this.#refusedUntil = this.#host.clock.now() + this.#host.limits.replicaPauseMs;
    } else this.#host.pauseReplica(node);
  }

  get #mustAskMaster(): boolean {
    return this.#unclear || this.#masterForgets || (this.master !== null && this.state.collation !== 'reported');
  }

  /**
   * True if the master should hear from us before a read. It closes a session after wait_timeout of silence, and the
   * client would lose its locks or variables there although it is busy reading from a replica.
   */
  get #masterForgets(): boolean {
    return this.master !== null && this.state.lostWithMaster !== '' && this.now - this.master.usedAt >= SILENT_MS;
  }

  /** Asks the master for its executed GTIDs. Returns false if it is gone or does not say. Rejects with SessionOver. */
  async #askMaster(): Promise<boolean> {
    const { master } = this;
    if (master === null) return false;
    master.usedAt = this.now;
    try {
      const answer = this.state.tracking.wantsOwnGtids ? await master.query(EXECUTED_QUERY) : null;
      const report = await (answer === null ? master.report() : master.reportAfter(answer));
      const selected = answer?.rows[0]?.[0] ?? null;
      if (selected !== null) master.executed = master.executed.with(Watermark.of(selected));
      const told = answer === null ? master.isComplete(report) : selected !== null;
      this.#learnOwn(report);
      await this.settle(master);
      this.answered(master, told);
      return told;
    } catch (error) {
      if (master.lost === null) throw error;
      this.#lostWhileAsked(master);
      return false;
    }
  }

  /** Throws SessionOver if the session cannot go on with the next master. */
  #lostWhileAsked(master: BackendSession): void {
    this.lostInUse(master);
    if (this.state.lostWithMaster !== '') throw new SessionOver(`${master.lost}, and ${this.state.lostWithMaster}`);
  }

  async #anyReplica(): Promise<BackendSession | null> {
    const { replica } = this;
    if (replica !== null) {
      // DROP DATABASE can leave the session without a database, and no command brings another session into that state.
      const stuck = this.state.database === '' && replica.database !== '';
      if (stuck || replica.lost !== null || !mayRead(replica, this.#host.view, this.#host.limits.lagMsMax))
        this.dropReplica();
    }
    if (this.replica !== null) return this.replica;
    if (this.#host.clock.now() < this.#refusedUntil) return null;
    const route = this.#host.routeReplica();
    if (route.kind === 'wait') return null;
    let backend: BackendSession | null = null;
    try {
      await this.#host.savedLogins.check(route.target, this.identity);
      backend = await BackendSession.dialForClient(route.target, 0, this.#host.backend, this.identity.client);
      const refused = await this.#open(backend);
      if (refused !== null) throw new ServerRefused(`log in at node ${route.target.node}`, refused);
      await this.#restore(backend);
      this.#adoptReplica(backend);
      return backend;
    } catch (error) {
      // The client need not hear of this, because the master can answer. The replica may just lack the account so far.
      backend?.close();
      if (!this.#closed) this.#noReplica(route.target.node, error);
      return null;
    }
  }

  #adoptReplica(backend: BackendSession): void {
    backend.onLost = () => {
      if (this.replica === backend) this.dropReplica();
    };
    this.replica = backend;
  }

  dropReplica(): void {
    const { replica } = this;
    if (replica === null) return;
    this.replica = null;
    this.#needsLogEnd ||= this.#replicaUnclear;
    this.#replicaUnclear = false;
    this.#forget(replica);
    replica.close();
  }

  // --- KILL

  get killTargets(): Killer['killTargets'] {
    const { master, replicas } = this.#host.view;
    return { master, replicas: replicas.filter(({ node }) => node !== master?.node) };
  }

  readonly queryAsPort: Killer['queryAsPort'] = (target, sql) => this.#host.accounts.query(target, sql);

  /** Uses the session's own connection to `target` if it has one, and otherwise opens one for the occasion. */
  async visit<T>(target: Backend, act: (backend: BackendSession) => Promise<T>): Promise<T> {
    const own = [this.master, this.replica].find((each) => each?.target.node === target.node && each.lost === null);
    if (own) {
      try {
        // The OK of a statement of ours would swallow what the master has yet to report about a failed statement.
        if (own === this.master) await this.settle(own, true);
        return await act(own);
      } finally {
        if (own.lost !== null) own.onLost(own.lost, null, false);
      }
    }
    const { credentials, capabilities, charset, client } = this.identity;
    const { [SESSION_ATTRIBUTE]: _, ...attributes } = this.identity.attributes;
    await this.#host.savedLogins.check(target, this.identity);
    const backend = await BackendSession.dialForClient(target, 0, this.#host.backend, client);
    try {
      const refused = await this.#host.savedLogins.attempt(target.node, credentials, () =>
        backend.login({ credentials, capabilities, charset, attributes, database: '' }),
      );
      if (refused !== null) throw new ServerRefused(`log in at node ${target.node}`, refused);
      return await act(backend);
    } finally {
      backend.close();
    }
  }

  // --- both

  /** Ends the server sessions that the new view forbids. */
  onView(view: ProxyView): void {
    const { master, replica } = this;
    if (master !== null && (master.epoch !== view.epoch || master.epoch <= view.closedEpoch)) {
      const why = view.closedEpoch >= view.epoch ? view.reason : `epoch ${view.epoch} began`;
      master.fail(`it is no longer master: ${why}`);
    }
    if (replica === null) return;
    const lost = view.lostReplicas.find(({ node }) => node === replica.target.node);
    // A read in progress there is repeated elsewhere, because that machine may never answer.
    if (lost !== undefined) replica.fail(lost.reason);
    else if (!replica.busy && !mayRead(replica, view, this.#host.limits.lagMsMax)) this.dropReplica();
  }

  leaseLost(reason: string): void {
    this.master?.fail(reason);
  }

  /** Called after the master has run COM_RESET_CONNECTION. */
  async wasReset(master: BackendSession): Promise<void> {
    this.state.reset();
    if (this.replica !== null) this.replica.needsReset = true;
    await this.#track(master);
  }

  close(): void {
    this.#closed = true;
    this.releaseUnlockedTables();
    for (const backend of [this.master, this.replica]) backend?.close();
    // MySQL counts a login that is broken off as a wrong password, so the login gets time to finish.
    if (this.#opening !== null) this.#host.clock.after(FINISH_LOGIN_MS, () => this.#opening?.close());
    this.master = null;
    this.replica = null;
  }

  async #open(backend: BackendSession, clientsOwnLogin = false): Promise<Buffer | null> {
    const { credentials, charset, attributes } = this.identity;
    const withheld = this.#readOnly === null ? 0 : CAPABILITY.MULTI_STATEMENTS;
    const capabilities = (this.identity.capabilities & ~withheld) >>> 0;
    // MySQL reads the name in the login's character set, and only the client's own login has it in that.
    const asInLogin = isPlainName(this.state.database) || (clientsOwnLogin && !this.state.begun);
    const database = asInLogin ? this.state.database : '';
    this.#opening = backend;
    const login = (): Promise<Buffer | null> => {
      if (this.#closed) throw new SessionOver('the client is gone');
      return backend.login({ credentials, capabilities, charset, attributes, database });
    };
    const refused = await (clientsOwnLogin
      ? login()
      : this.#host.savedLogins.attempt(backend.target.node, credentials, login));
    this.#opening = null;
    if (refused !== null) return refused;
    if (this.#closed) throw new SessionOver('the client is gone');
    if (this.state.wasReset) await backend.command(Buffer.from([COMMAND.RESET_CONNECTION]));
    try {
      if (!asInLogin) await backend.use(this.state.database);
      else if (!isPlainName(database))
        this.state.database = backend.database = (await backend.value('DATABASE()')) ?? '';
      await this.#track(backend);
    } catch (error) {
      // Nothing is tracked in a restricted session, so it stays at its master and ends with it.
      if (this.state.begun || restrictionOf(error) === '') throw error;
      this.state.leave(restrictionOf(error), restrictionOf(error));
    }
    return null;
  }

  /** Sets up a new or reset session. The first one tells how the client's session begins, and the others copy that. */
  async #track(backend: BackendSession): Promise<void> {
    const { state } = this;
    if (!state.begun) await state.tracking.learnDefaults(backend, this.now);
    const own = backend.epoch > 0 && state.tracking.wantsOwnGtids;
    const everything = own ? `${TRACK_EVERYTHING}, session_track_gtids=OWN_GTID` : TRACK_EVERYTHING;
    if (state.begun) {
      await backend.query([backend.epoch > 0 ? everything : TRACK_GTIDS, ...state.initialSettings].join(', '));
    } else {
      const { ok } = await backend.query(everything);
      state.begin(ok);
      // A deprecated character set or sql_mode causes warnings, which the client's SHOW WARNINGS must not find.
      if (ok.warnings > 0) await backend.query('SET SESSION autocommit=@@SESSION.autocommit');
    }
    backend.toldVersion = state.version;
  }

  async #restore(backend: BackendSession): Promise<void> {
    const restore = this.state.restoreStatement(backend.autocommit);
    if (restore !== null) await backend.query(restore);
    backend.toldVersion = this.state.version;
  }

  #isTold({ needsReset, toldVersion, autocommit }: BackendSession): boolean {
    return !needsReset && toldVersion === this.state.version && autocommit === this.state.autocommit;
  }

  /** Gives the session on the replica the same state as the one on the master. */
  async #tellReplica(replica: BackendSession): Promise<void> {
    const { state } = this;
    if (replica.needsReset) {
      await replica.command(Buffer.from([COMMAND.RESET_CONNECTION]));
      await this.#track(replica);
      replica.needsReset = false;
      replica.toldVersion = -1;
    }
    if (this.#isTold(replica)) return;
    if (replica.database !== state.database && state.database !== '') await replica.use(state.database);
    await this.#restore(replica);
  }

  /**
   * Waits until `backend` has executed `required`, for `ms` at most. A replica that applies in batches lists a batch's
   * earlier GTIDs only up to 200 ms after it has committed them. So the wait is cut into slices, and the later GTID
   * that ends the batch, which comes with the OK of a slice, counts too.
   */
  async #waitFor(backend: BackendSession, required: Watermark, ms: number): Promise<boolean> {
    const deadline = this.now + ms;
    do {
      const leftMs = Math.ceil(deadline - this.now);
      const sliceMs = Math.max(1, backend.epoch > 0 ? leftMs : Math.min(leftMs, WAIT_SLICE_MS));
      const answer = await backend.query(waitForGtids(required.beyond(backend.executed), sliceMs), sliceMs);
      if (answer.rows[0]?.[0] === '0') backend.executed = backend.executed.with(required);
      else await backend.reportAfter(answer);
      if (backend.executed.covers(required)) return true;
    } while (this.now < deadline);
    return false;
  }

  get now(): MonoMs {
    return this.#host.clock.now();
  }
}

const EXECUTED_QUERY = select(['@@GLOBAL.gtid_executed']);
const NO_LOG_END = 'no majority of the nodes confirms where the log ends';
const RETRY_MS = 100;
const WAIT_SLICE_MS = 25;
/** Views report a replica's lag only to this precision. */
const LAG_STEP_MS = 1000;
const FINISH_LOGIN_MS = 1000;
const LOOK_AGAIN_MS = 500;
/** How long a master that holds session state may go without a statement. wait_timeout is at least a second. */
const SILENT_MS = 1000;

/** The errors that a retry cannot fix. */
const LASTING: ReadonlySet<ErrorCode> = new Set<ErrorCode>(['MYSQL_AUTH', 'MYSQL_PROTOCOL', 'TOO_LARGE']);

function mayRead(replica: BackendSession, view: ProxyView, lagMsMax: number): boolean {
  const { node } = replica.target;
  return node !== view.elected && view.replicas.some((each) => each.node === node && each.lagMs <= lagMsMax);
}

/**
 * True for the refusals of a server that is stopping or not ready yet: 1053 (shutdown), 3032 (offline), and 1040 and
 * 1203 (too many connections).
 */
function isPassing(err: Buffer): boolean {
  return [1040, 1053, 1203, 3032].includes(err.readUInt16LE(1));
}
