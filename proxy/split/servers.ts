import type { MonoMs } from '../../base/brands.ts';
import { type ErrorCode, PhxError } from '../../base/errors.ts';
import { CAPABILITY } from '../../mysql/protocol/capabilities.ts';
import { COMMAND } from '../../mysql/protocol/command.ts';
import { TRACK_EVERYTHING, TRACK_GTIDS, type TrackedOk } from '../../mysql/protocol/session-track.ts';
import type { HeaderSource } from '../proxy-header.ts';
import type { ProxyView } from '../routing/view.ts';
import { BackendSession, ServerRefused } from './backend.ts';
import { CommitWatch } from './consistency/commit-watch.ts';
import type { SplitHost } from './host.ts';
import type { Credentials } from './login/credentials.ts';
import { ReadOnlySession } from './read-only/master-session.ts';
import { ASK_CHARACTER_SETS, type SessionState } from './session-state.ts';
import type { Statement } from './sql/classify.ts';
import { Watermark } from './watermark.ts';

/** How a client's session is opened on a server. */
export type Identity = {
  /** Where the client is. */
  client: HeaderSource;
  /** What the client calls its connection (kill.ts). */
  sessionId: number;
  credentials: Credentials;
  capabilities: number;
  charset: number;
  attributes: Readonly<Record<string, string>>;
};

/** Why a client's session cannot go on; the client is told, and its connection ends. */
export class SessionOver extends Error {}

/**
 * A client's sessions on the servers: one on the master, opened at login and again after a failover; one on a slave, opened by the first
 * read. Says what a server has to have executed before it may answer this client:
 *
 *   seen      the newest transactions the session has written, or may have read, on either server
 *   unclear   the master answered something without telling what it had executed by then: it is asked before a slave reads
 */
export class Servers {
  master: BackendSession | null = null;
  slave: BackendSession | null = null;
  /** It has not answered the login yet. */
  #opening: BackendSession | null = null;
  readonly state: SessionState;
  readonly identity: Identity;
  readonly #host: SplitHost;
  /** A server's session is gone: what the session keeps for it too. */
  readonly #forget: (backend: BackendSession) => void;
  readonly #over: (reason: string, farewell: Buffer | null) => void;
  readonly #commits = new CommitWatch();
  /** Set for a connection of the read-only port. */
  readonly #readOnly: ReadOnlySession | null;
  #ranTransaction = false;
  #seen = Watermark.NONE;
  #unclear = false;
  /** The master closed the session by itself in this epoch: being there again, it has ended it on purpose. */
  #closedIn = 0;
  #closed = false;
  /** No slave took this session (its account or database may be late there): none is asked before. */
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

  /** After an answer of a server that told what it had executed (`told`), or did not. */
  answered(backend: BackendSession, told: boolean): void {
    if (told) {
      this.#seen = this.#seen.with(backend.executed);
      if (backend.epoch > 0) this.#unclear = false;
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
      if (master !== null && (await this.#readOnly?.prepare(master)) === false) {
        throw new SessionOver('a connection to the read-only port began a transaction that could write');
      }
    } catch (error) {
      if (master === null || master.lost === null) throw error;
      this.#lostWhileAsked(master);
    }
  }

  /** The dialled server of the first route becomes a session; its ERR packet if it refuses the client. */
  async logIn(backend: BackendSession): Promise<Buffer | null> {
    const refused = await this.#open(backend);
    if (refused !== null) return refused;
    if (backend.epoch > 0) await this.#readOnly?.open(backend);
    if (backend.epoch > 0) this.#adoptMaster(backend);
    else this.#adoptReplica(backend);
    return null;
  }

  // --- the master

  /** The session on the master, opened (again) if there is none; waits for a master. Rejects with NO_MASTER or SessionOver. */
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

  /** '' or why not. Rejects with SessionOver. */
  async #tryMaster(target: Parameters<typeof BackendSession.dial>[0], epoch: number): Promise<string> {
    let backend: BackendSession | null = null;
    try {
      backend = await BackendSession.dial(target, epoch, this.#host.backend, this.identity.client);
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

  #adoptMaster(backend: BackendSession): void {
    backend.onLost = (reason, farewell, byServer) => this.masterLost(backend, reason, farewell, byServer);
    this.master = backend;
    this.#closedIn = 0;
  }

  /** While a command was with it, whose runner knows what to tell the client. */
  lostInUse(backend: BackendSession): void {
    if (this.master !== backend) return;
    this.master = null;
    this.#forget(backend);
  }

  /** While nothing was asked of it. */
  masterLost(backend: BackendSession, reason: string, farewell: Buffer | null, byServer: boolean): void {
    if (this.master !== backend) return;
    this.master = null;
    this.#forget(backend);
    if (byServer && farewell === null) this.#closedIn = backend.epoch;
    const busyElsewhere = (this.slave?.usedAt ?? 0) > backend.usedAt;
    const why = this.state.lostWithMaster;
    if (why !== '') this.#over(`${reason}, and ${why}`, farewell);
    else if (farewell !== null && !busyElsewhere) this.#over(reason, farewell);
    else if (this.#closedIn !== 0) this.#lookAgain(backend.epoch);
  }

  /** Was it the session the server ended (KILL), or itself? If it is there and the epoch too, it was the session. */
  #lookAgain(epoch: number): void {
    this.#host.clock.after(LOOK_AGAIN_MS, () => {
      if (this.#closed) return;
      const route = this.#host.routeMaster();
      if (this.master !== null || this.#closedIn !== epoch || route.kind !== 'target' || route.epoch !== epoch) return;
      this.#tryMaster(route.target, epoch).catch((error: unknown) => {
        if (error instanceof SessionOver) this.#over(error.message, null);
      });
    });
  }

  /** Before the master answers with a snapshot: it has what a slave has shown already. Rejects with UNAVAILABLE. */
  async catchUpMaster(master: BackendSession, statement: Statement): Promise<void> {
    let required = this.#seen;
    if (this.#host.floor.bindsMaster && statement.cost === 'read' && !this.state.inTransaction) {
      const floor = await this.#host.floor.fetch();
      if (floor === null) throw new PhxError('UNAVAILABLE', 'no majority of the nodes confirms where the log ends');
      required = required.with(floor);
    }
    if (master.executed.covers(required)) return;
    const { masterWaitMs } = this.#host.limits;
    if (await this.#waitFor(master, required, masterWaitMs)) return;
    throw new PhxError(
      'UNAVAILABLE',
      `node ${master.target.node} has not committed within ${masterWaitMs} ms what a slave has shown this session`,
    );
  }

  // --- the slave

  /** The session on a slave if `readyReplica` would return it without asking or telling a server anything. */
  replicaIfReady(): BackendSession | null {
    const { slave } = this;
    if (this.#closed || slave === null || slave.lost !== null || this.#unclear || this.#masterForgets) return null;
    if (!mayRead(slave, this.#host.view, this.#host.limits.lagMsMax) || !this.#isTold(slave)) return null;
    const floor = this.#host.floor.current();
    return floor !== null && slave.executed.covers(floor) && slave.executed.covers(this.#seen) ? slave : null;
  }

  /** The session on a slave that may answer the next read, or null: then the master has to. */
  async readyReplica(): Promise<BackendSession | null> {
    if (this.#closed) return null;
    const slave = await this.#anyReplica();
    if (slave === null) return null;
    try {
      if ((this.#unclear || this.#masterForgets) && !(await this.#askMaster())) return null;
      if (!(await this.#catchUpReplica(slave))) return null;
      // Behind the waiting: what it is told may name a database this session has just made.
      await this.#tellReplica(slave);
      return slave;
    } catch (error) {
      if (slave.lost === null && !(error instanceof ServerRefused)) throw error;
      this.#noReplica(slave.target.node, error);
      this.dropReplica();
      return null;
    }
  }

  /** Returns true once the replica has executed everything that the next read must see. */
  async #catchUpReplica(replica: BackendSession): Promise<boolean> {
    const host = this.#host;
    const { node } = replica.target;
    const paused = host.isPaused(node);
    const floor = paused ? host.floor.current() : await host.floor.fetch();
    // The view may have changed while the floor was fetched.
    if (floor === null || this.slave !== replica) return false;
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

  /** Refused is this session, which is no reason to keep others from that slave. */
  #noReplica(node: number, error: unknown): void {
    if (error instanceof ServerRefused && !isPassing(error.err)) {
      this.#refusedUntil = this.#host.clock.now() + this.#host.limits.replicaPauseMs;
    } else this.#host.pauseReplica(node);
  }

  /** mysqld ends who is silent for wait_timeout, which this client is not: it would lose its locks or variables while a slave answers. */
  get #masterForgets(): boolean {
    return this.master !== null && this.state.lostWithMaster !== '' && this.now - this.master.usedAt >= SILENT_MS;
  }

  /** Its next OK tells what it has executed by now. False: there is no master to ask. Rejects with SessionOver. */
  async #askMaster(): Promise<boolean> {
    const { master } = this;
    if (master === null) return false;
    master.usedAt = this.now;
    try {
      await master.query('SELECT 1');
      this.answered(master, true);
      return true;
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
    if (
      this.slave !== null &&
      (this.slave.lost !== null || !mayRead(this.slave, this.#host.view, this.#host.limits.lagMsMax))
    ) {
      this.dropReplica();
    }
    if (this.slave !== null) return this.slave;
    if (this.#host.clock.now() < this.#refusedUntil) return null;
    const route = this.#host.routeReplica();
    if (route.kind === 'wait') return null;
    let backend: BackendSession | null = null;
    try {
      backend = await BackendSession.dial(route.target, 0, this.#host.backend, this.identity.client);
      const refused = await this.#open(backend);
      if (refused !== null) throw new ServerRefused(`log in at node ${route.target.node}`, refused);
      await this.#restore(backend);
      this.#adoptReplica(backend);
      return backend;
    } catch (error) {
      // A slave that does not take the session (its accounts may be late) is no reason for the client to hear of it.
      backend?.close();
      this.#noReplica(route.target.node, error);
      return null;
    }
  }

  #adoptReplica(backend: BackendSession): void {
    backend.onLost = () => {
      if (this.slave === backend) this.dropReplica();
    };
    this.slave = backend;
  }

  dropReplica(): void {
    const { slave } = this;
    if (slave === null) return;
    this.slave = null;
    this.#forget(slave);
    slave.close();
  }

  // --- both

  /** Of a session's servers, those the view forbids end. */
  onView(view: ProxyView): void {
    const { master, slave } = this;
    if (master !== null && (master.epoch !== view.epoch || master.epoch <= view.closedEpoch)) {
      const why = view.closedEpoch >= view.epoch ? view.reason : `epoch ${view.epoch} began`;
      master.fail(`it is no longer master: ${why}`);
    }
    if (slave === null) return;
    const lost = view.lostSlaves.find(({ node }) => node === slave.target.node);
    // A read under way there is run elsewhere: it would wait for a machine that may never answer.
    if (lost !== undefined) slave.fail(lost.reason);
    else if (!slave.busy && !mayRead(slave, view, this.#host.limits.lagMsMax)) this.dropReplica();
  }

  leaseLost(reason: string): void {
    this.master?.fail(reason);
  }

  /** As COM_RESET_CONNECTION: the master has done it. */
  async wasReset(master: BackendSession): Promise<void> {
    this.state.reset();
    if (this.slave !== null) this.slave.needsReset = true;
    const { ok } = await master.query(TRACK_EVERYTHING);
    this.state.begin(ok);
    master.toldVersion = this.state.version;
  }

  /** After SET NAMES and the like: the server has told less than it changed. */
  async askCharacterSets(master: BackendSession): Promise<void> {
    const { rows } = await master.query(ASK_CHARACTER_SETS.sql);
    const values = rows[0] ?? [];
    this.state.setCharacterSets(
      Object.fromEntries(ASK_CHARACTER_SETS.names.map((name, i) => [name, values[i] ?? null])),
    );
  }

  close(): void {
    this.#closed = true;
    for (const backend of [this.master, this.slave, this.#opening]) backend?.close();
    this.master = null;
    this.slave = null;
  }

  async #open(backend: BackendSession): Promise<Buffer | null> {
    const { credentials, charset, attributes } = this.identity;
    const withheld = this.#readOnly === null ? 0 : CAPABILITY.MULTI_STATEMENTS;
    const capabilities = (this.identity.capabilities & ~withheld) >>> 0;
    const database = this.state.database;
    this.#opening = backend;
    const refused = await backend.login({ credentials, capabilities, charset, attributes, database });
    this.#opening = null;
    if (refused !== null) return refused;
    // The state of a session is learnt from the master, or from whichever server is its first.
    const { ok } = await backend.query(backend.epoch === 0 && this.state.begun ? TRACK_GTIDS : TRACK_EVERYTHING);
    if (!this.state.begun) this.state.begin(ok);
    backend.toldVersion = this.state.version;
    return null;
  }

  async #restore(backend: BackendSession): Promise<void> {
    const restore = this.state.restoreStatement(backend.autocommit);
    if (restore !== null) await backend.query(restore);
    backend.toldVersion = this.state.version;
  }

  #isTold({ needsReset, toldVersion, autocommit }: BackendSession): boolean {
    return !needsReset && toldVersion === this.state.version && autocommit === this.state.autocommit;
  }

  /** The slave's session becomes like the master's. */
  async #tellReplica(slave: BackendSession): Promise<void> {
    const { state } = this;
    if (slave.needsReset) {
      await slave.command(Buffer.from([COMMAND.RESET_CONNECTION]));
      await slave.query(TRACK_GTIDS);
      slave.needsReset = false;
      slave.toldVersion = -1;
    }
    if (this.#isTold(slave)) return;
    if (slave.database !== state.database && state.database !== '') {
      await slave.command(Buffer.concat([Buffer.from([COMMAND.INIT_DB]), Buffer.from(state.database)]), 'use database');
      slave.database = state.database;
    }
    await this.#restore(slave);
  }

  /**
   * Waits until `backend` has executed `required`, for `ms` at most. A replica that applies in batches lists a batch's
   * earlier GTIDs only up to 200 ms after it has committed them. So the wait is cut into slices, and the later GTID that
   * ends the batch, which comes with the OK of a slice, counts too.
   */
  async #waitFor(backend: BackendSession, required: Watermark, ms: number): Promise<boolean> {
    const deadline = this.now + ms;
    do {
      const leftMs = Math.ceil(deadline - this.now);
      // MySQL takes a timeout of 0 to mean no timeout.
      const sliceMs = Math.max(1, backend.epoch > 0 ? leftMs : Math.min(leftMs, WAIT_SLICE_MS));
      const wait = `WAIT_FOR_EXECUTED_GTID_SET('${required.beyond(backend.executed)}', ${sliceMs / 1000})`;
      // The hint and LIMIT override the client's max_execution_time and sql_select_limit.
      const { rows } = await backend.query(`SELECT /*+ MAX_EXECUTION_TIME(${WAIT_MS_MAX}) */ ${wait} LIMIT 1`, sliceMs);
      if (rows[0]?.[0] === '0') backend.executed = backend.executed.with(required);
      if (backend.executed.covers(required)) return true;
    } while (this.now < deadline);
    return false;
  }

  get now(): MonoMs {
    return this.#host.clock.now();
  }
}

const RETRY_MS = 100;
const WAIT_SLICE_MS = 25;
/** Views report a replica's lag only to this precision. */
const LAG_STEP_MS = 1000;
const LOOK_AGAIN_MS = 500;
/** Of a master that keeps something for the session; wait_timeout is at least a second. */
const SILENT_MS = 1000;
/** A query of ours that waits has its own bound, below this. */
const WAIT_MS_MAX = 3_600_000;

/** What asking again does not change. */
const LASTING: ReadonlySet<ErrorCode> = new Set<ErrorCode>(['MYSQL_AUTH', 'MYSQL_PROTOCOL', 'TOO_LARGE']);

function mayRead(slave: BackendSession, view: ProxyView, lagMsMax: number): boolean {
  const { node } = slave.target;
  return node !== view.elected && view.slaves.some((each) => each.node === node && each.lagMs <= lagMsMax);
}

/** Refusals of a server that is about to go, or is not ready yet: 1053 shutdown, 3032 offline, 1040 and 1203 too many connections. */
function isPassing(err: Buffer): boolean {
  return [1040, 1053, 1203, 3032].includes(err.readUInt16LE(1));
}
