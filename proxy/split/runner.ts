import { PhxError } from '../../base/errors.ts';
import { ruleHolds } from '../../base/rules.ts';
import { COMMAND } from '../../mysql/protocol/command.ts';
import { encodePacket } from '../../mysql/protocol/packet.ts';
import { encodeErr, encodeOk, parseErr } from '../../mysql/protocol/result.ts';
import type { TrackedOk } from '../../mysql/protocol/session-track.ts';
import type { parsePrepared } from '../../mysql/protocol/statement.ts';
import { type BackendSession, QUERY_INTERRUPTED, ServerRefused } from './backend.ts';
import { type ClientChannel, type Command, endsCommand } from './channel.ts';
import { isRefusedForEngine } from './engine-substitution.ts';
import { type Exchange, KEEP_WARNINGS, type Outcome, type Outgoing } from './exchange.ts';
import { isSessionId, killSession, sessionIdOf } from './kill.ts';
import { restrictionOf } from './login/restricted-session.ts';
import { LostVariables } from './lost-variables.ts';
import { literal } from './own-sql.ts';
import type { ProtocolError } from './protocol-errors.ts';
import type { Reply, ReplyShape } from './reply.ts';
import { type Servers, SessionOver } from './servers.ts';
import { isSystemSchema, type Statement } from './sql/classify.ts';
import type { KillRequest } from './sql/kill-statement.ts';
import { REACH, type Reach, type Reader } from './views.ts';
import { Watermark } from './watermark.ts';

/** Chooses the server for each command of a session, and decides what happens if that server is lost. */

/** A client's command. `outgoing` adapts it to the server that gets it. */
export type Job = Readonly<{
  command: Command;
  outgoing: (backend: BackendSession) => Outgoing | Promise<Outgoing>;
  onOk?: (ok: TrackedOk, backend: BackendSession) => void;
  statementId?: (prepared: ReturnType<typeof parsePrepared>, backend: BackendSession) => number;
}>;

/** A replica gives these errors because it is read-only or shutting down. The master may still answer. */
const REPLICA_ERRORS: ReadonlySet<number> = new Set([1053, 1290, 1836, 3032, 1927]);
/** These errors mean that the statement writes, although it looks like a read. */
const READ_ONLY_ERRORS: ReadonlySet<number> = new Set([1290, 1836]);
/** A read that has lost this many servers may be what crashes them, so it is not tried again. */
const SERVERS_LOST_MAX = 2;
/** These errors mean that the statement has done nothing. */
const NOTHING_DONE: ReadonlySet<number> = new Set([1046, 1064, 1305]);

/**
 * A read goes to a replica. It goes to the master instead if no replica is there or up to date, if the replica refuses
 * it as a replica, or if that is lost or tables are locked before its first byte. Everything else goes to the master,
 * and so does a long command, which cannot be repeated.
 *
 * If the master is lost during a command:
 *
 *   a read, nothing sent on, no session state lost   it runs on the next master
 *   a read, whole packets sent on                    the result ends with an error
 *   anything else                                    the connection closes without an error, because the outcome
 *                                                    is unknown and nothing may run twice
 */
export class Runner {
  readonly #channel: ClientChannel;
  readonly #servers: Servers;
  readonly #exchange: Exchange;
  /** How many servers the current command has lost. */
  #serversLost = 0;
  /** The server session that ran the last statement, or null if there is none or it is gone. */
  #last: BackendSession | null = null;
  #lastLost = false;
  /** Where a statement has been prepared since then. Preparing replaces the warnings, but not the row counts. */
  #lastPrepared: BackendSession | null = null;
  /** The port's own error for the last command, which no server lists in SHOW WARNINGS yet. */
  #unlisted: Buffer | null = null;
  readonly #lostVariables = new LostVariables();
  /** The master that knew LAST_INSERT_ID() is gone. */
  #insertIdLost = false;
  #endReason = '';

  constructor(channel: ClientChannel, servers: Servers, exchange: Exchange) {
    this.#channel = channel;
    this.#servers = servers;
    this.#exchange = exchange;
  }

  /** Notes what was lost with a server session. */
  forget(backend: BackendSession): void {
    if (this.#last === backend) {
      this.#last = null;
      this.#lastLost = true;
    }
    if (this.#lastPrepared === backend) this.#lastPrepared = null;
    if (backend.epoch > 0) {
      this.#lostVariables.masterLost();
      this.#servers.locks.masterLost();
    }
    if (backend.epoch > 0 && this.#exchange.inserted) {
      this.#exchange.inserted = false;
      this.#insertIdLost = true;
    }
  }

  /** Ends the session as soon as the client can be told, which may be after the current command. */
  endAfter(reason: string): void {
    this.#endReason = reason;
  }

  asItIs(command: Command): Job {
    return { command, outgoing: () => (command.long === null ? command.payload : { statementId: null }) };
  }

  /** Runs a command on the right server and answers the client. Rejects with SessionOver. */
  run(meaning: Statement, shape: ReplyShape, job: Job): Promise<void> {
    const { state } = this.#servers;
    const unlisted = this.#unlisted;
    this.#unlisted = null;
    if (unlisted !== null && (meaning.asksWarnings || keepsWarnings(job)))
      return this.#list(unlisted).then(() => this.run(meaning, shape, job));
    if (this.#exchange.inserted) this.#insertIdLost = false;
    if (meaning.usesInsertId && this.#insertIdLost) {
      return this.sayError(1105, 'HY000', 'LAST_INSERT_ID() of this session was lost with its master', job.command);
    }
    if (meaning.follows) {
      const last = (meaning.asksWarnings ? this.#lastPrepared : null) ?? this.#last;
      if (last === null && this.#lastLost) {
        return this.sayError(1105, 'HY000', 'the server that ran the previous statement is gone', job.command);
      }
      if (last !== null && last.epoch === 0) {
        // Looking a view up now would replace the warnings and row counts that the statement asks for.
        const unknown = state.fragile === '' ? REACH.ROWS : REACH.SESSION;
        const reach = this.#servers.views.known(meaning.tables, { ...this.#reader, trusts: Watermark.NONE }) ?? unknown;
        if (meaning.route === 'follow' && !this.#needsMaster(meaning, reach)) {
          return this.runOn(last, shape, job, meaning.tables.length > 0 ? meaning : null);
        }
        return this.sayError(1105, 'HY000', NEEDS_TWO_SERVERS, job.command);
      }
    }
    this.#serversLost = 0;
    const mayRead = job.command.long === null && meaning.route === 'read';
    const reads = mayRead && state.readsAtMaster === '' && !isSystemSchema(state.database);
    return reads ? this.#runOnReplica(meaning, shape, job) : this.#runOnMaster(meaning, shape, job);
  }

  /** KILL, as a statement or as COM_PROCESS_KILL. A session of this port may be running its statement on any server. */
  async kill(what: KillRequest['what'], id: number, meaning: Statement, job: Job): Promise<void> {
    const servers = this.#servers;
    const sessionId = isSessionId(id) ? id : await sessionIdOf(servers, id);
    if (sessionId === null) return this.run(meaning, 'results', job);
    const err = await killSession(servers, what, sessionId);
    // As in MySQL, a session that kills itself hears that its KILL was interrupted.
    const self = sessionId === servers.identity.sessionId;
    if (err === null && !self) this.sayOk();
    else await this.#sayRefusal(self ? INTERRUPTED : err!, job.command);
    if (self && what === 'CONNECTION') this.#channel.end(null);
  }

  /** The server that answers SHOW WARNINGS now, if there is one. */
  get warningsAt(): BackendSession | null {
    return this.#lastPrepared ?? this.#last ?? this.#servers.master;
  }

  /** Raises an error of the port's own on a server too, so that it is among the session's warnings there. */
  async #list(err: Buffer): Promise<void> {
    const backend = this.warningsAt ?? this.#servers.replica;
    if (backend === null) return;
    const { errno, sqlState, message } = parseErr(err);
    const text = literal(message.slice(0, SIGNAL_TEXT_MAX));
    const signal = `SIGNAL SQLSTATE '${sqlState}' SET MYSQL_ERRNO = ${errno}, MESSAGE_TEXT = ${text}`;
    this.#lastPrepared = null;
    this.#last = backend;
    await this.#servers
      .visit(backend.target, (own) => own.query(signal))
      .catch((error: unknown) => {
        if (!(error instanceof PhxError)) throw error;
      });
  }

  /**
   * A session with variables or locks looks its tables up for each read. Most sessions have an insert id, so for those a
   * result is enough that is as new as their last statement on the master.
   */
  get #reader(): Reader {
    const { identity, state, now, masterExecuted } = this.#servers;
    const written = this.#exchange.inserted ? masterExecuted : Watermark.NONE;
    return {
      user: identity.credentials.user,
      database: state.database,
      now,
      trusts: state.fragile === '' ? written : null,
    };
  }

  /** Whether a read can reach state that only the master has, through its own functions or through views. */
  #needsMaster(meaning: Statement, reach: Reach): boolean {
    if (reach === REACH.SESSION && ruleHolds('views-are-judged-by-definition')) return true;
    return (meaning.callsReadFunction || reach === REACH.READ_FUNCTIONS) && this.#servers.state.fragile !== '';
  }

  /** What no replica answers goes to the master. */
  async #runOnReplica(meaning: Statement, shape: ReplyShape, job: Job): Promise<void> {
    const { views } = this.#servers;
    let reach = meaning.tables.length === 0 ? REACH.ROWS : views.knownOrRefresh(meaning.tables, this.#reader);
    for (let tries = 0; tries < REPLICAS_TRIED_MAX && !this.#needsMaster(meaning, reach ?? REACH.ROWS); tries += 1) {
      let replica: BackendSession | null = null;
      let outcome: Outcome;
      try {
        this.endIfDue();
        if (!this.#servers.beginRead()) break;
        replica = this.#servers.replicaIfReady() ?? (await this.#servers.readyReplica());
        if (replica === null) break;
        reach ??= await views.lookUp(meaning.tables, this.#reader, replica);
        if (this.#needsMaster(meaning, reach)) break;
        outcome = await this.#send(replica, shape, meaning, job);
      } catch (error) {
        // KILL QUERY has hit one of our own statements. It was meant for the client's.
        if (error instanceof ServerRefused && error.errno === QUERY_INTERRUPTED) {
          return this.#sayRefusal(error.err, job.command);
        }
        if (replica !== null && replica.lost !== null) {
          this.#servers.dropReplica();
          continue;
        }
        if (error instanceof ServerRefused) break; // The statement cannot be prepared on this server.
        throw error;
      }
      const { reply, lost } = outcome;
      if (outcome.oversized !== undefined) return this.#endOversized(reply, outcome.oversized);
      if (outcome.discarded === true && reply.error?.readUInt16LE(1) === QUERY_INTERRUPTED) {
        return this.#sayRefusal(reply.error, job.command);
      }
      if (outcome.discarded === true) break;
      if (lost === null) {
        if (reply.error !== null) {
          const errno = reply.error.readUInt16LE(1);
          const refused = REPLICA_ERRORS.has(errno) || (shape === 'prepared' && errno !== QUERY_INTERRUPTED);
          const replayable = meaning.replayable && !READ_ONLY_ERRORS.has(errno);
          if (refused && !reply.passed) return this.#runOnMaster({ ...meaning, replayable }, shape, job);
          this.#channel.write(reply.errorPacket(reply.error));
        }
        this.#done(replica, shape, job, reply.error !== null);
        return;
      }
      this.#servers.dropReplica();
      this.#serversLost += 1;
      if (reply.passed) return this.#interrupted(reply, lost);
    }
    // A view may call a stored function that writes.
    return this.#runOnMaster(reach === REACH.SESSION ? { ...meaning, replayable: false } : meaning, shape, job);
  }

  /** The server has refused a command beyond max_allowed_packet and closed the connection. So does the port. */
  #endOversized(reply: Reply, sequence: number): void {
    if (reply.error !== null) this.#channel.write(encodePacket(reply.error, sequence & 0xff));
    this.#channel.end(null);
  }

  /** Notes which server holds the warnings and row counts that a later statement may ask for. */
  #done(backend: BackendSession, shape: ReplyShape, { command }: Job, failed: boolean): void {
    const type = command.payload[0];
    if (type === COMMAND.SET_OPTION || (type === COMMAND.INIT_DB && !failed) || shape === 'text') return;
    this.#lastPrepared = shape === 'prepared' ? backend : null;
    if (shape === 'prepared') return;
    this.#last = backend;
    this.#lastLost = false;
  }

  async #runOnMaster(meaning: Statement, shape: ReplyShape, job: Job): Promise<void> {
    let substitutesEngine = false;
    for (;;) {
      let master: BackendSession | null = null;
      let outcome: Outcome;
      const { lostWithMaster } = this.#servers.state;
      try {
        this.endIfDue();
        master = this.#servers.master ?? (await this.#servers.readyMaster());
        if (this.#servers.mustSettle(meaning)) await this.#servers.settle(master, keepsWarnings(job));
        if (meaning.tracking.length > 0) await this.#servers.handOverTracking(master, meaning.tracking);
        if (!meaning.follows && this.#lostVariables.concerns(meaning)) await this.#checkVariables(meaning, master);
        // A query of ours would clear the warnings or row counts that the statement asks for.
        if (!meaning.locksRows && !meaning.follows) await this.#servers.catchUpMaster(master, meaning);
        if (substitutesEngine) await this.#servers.allowEngineSubstitution(master);
        if (meaning.locksTables) this.#servers.willLockTables();
        outcome = await this.#send(master, shape, meaning, job);
      } catch (error) {
        if (master !== null && master.lost !== null) {
          // The server has received nothing of the command.
          this.#servers.lostInUse(master);
          if (lostWithMaster !== '') throw new SessionOver(`${master.lost}, and ${lostWithMaster}`);
          if (job.command.long === null) continue;
        }
        if (error instanceof ServerRefused) return this.#sayRefusal(error.err, job.command);
        if (error instanceof PhxError && ANSWERED_ERRORS.has(error.code)) {
          return this.sayError(1053, '08S01', error.message, job.command);
        }
        throw error;
      }
      const { reply, lost } = outcome;
      if (outcome.oversized !== undefined) return this.#endOversized(reply, outcome.oversized);
      if (lost === null) {
        if (!substitutesEngine && job.command.long === null && isRefusedForEngine(meaning, reply.error)) {
          substitutesEngine = true;
          continue;
        }
        this.#leave(meaning, reply.error, master);
        if (reply.error !== null) this.#channel.write(reply.errorPacket(reply.error));
        const { warningsAt } = this;
        if (reply.error !== null && keepsWarnings(job) && warningsAt?.epoch === 0) await this.#failOn(warningsAt, job);
        else this.#done(master, shape, job, reply.error !== null);
        // Asking would clear the statement's warnings, so then it waits for the next command.
        if (this.#servers.state.collation === 'unknown' && !this.#exchange.hasWarnings && !meaning.follows) {
          await this.#ask(master, () => this.#servers.settle(master));
        }
        if (meaning.namedLocks) await this.#ask(master, () => this.#servers.lookUpNamedLocks(master));
        return;
      }
      this.#servers.lostInUse(master);
      if (!meaning.replayable || lostWithMaster !== '' || job.command.long !== null) {
        this.#channel.destroy();
        return;
      }
      if (reply.passed) return this.#interrupted(reply, lost);
      this.#serversLost += 1;
      if (this.#serversLost >= SERVERS_LOST_MAX) {
        const again = `${this.#serversLost} servers were lost while they ran this statement`;
        return this.sayError(1053, '08S01', `${lost}; ${again}`, job.command);
      }
    }
  }

  /** Repeats a failed command on the replica that has the session's warnings, so that its error is added to them. */
  async #failOn(replica: BackendSession, { command }: Job): Promise<void> {
    const refused = await replica.command(command.payload).then(
      () => false,
      (error: unknown) => error instanceof ServerRefused,
    );
    if (!refused) this.#servers.dropReplica();
  }

  async #checkVariables(meaning: Statement, master: BackendSession): Promise<void> {
    const name = await this.#lostVariables.find(meaning, master);
    if (name === '') return;
    throw new SessionOver(
      `@${name} has no value on the new master, and a trigger or function may have set it on the old one`,
    );
  }

  #send(backend: BackendSession, shape: ReplyShape, meaning: Statement | null, job: Job): Promise<Outcome> {
    const run = (outgoing: Outgoing): Promise<Outcome> =>
      this.#exchange.run(backend, shape, meaning, job.command, outgoing, job);
    const outgoing = job.outgoing(backend);
    return outgoing instanceof Promise ? outgoing.then(run) : run(outgoing);
  }

  /**
   * Runs a command that only one server can answer, such as a fetch from a cursor or SHOW WARNINGS. `read` is its
   * meaning if it also reads tables.
   */
  async runOn(backend: BackendSession, shape: ReplyShape, job: Job, read: Statement | null = null): Promise<void> {
    const { reply, lost, discarded } = await this.#send(backend, shape, read, job);
    if (discarded === true) return this.sayError(1105, 'HY000', NEEDS_TWO_SERVERS, job.command);
    if (lost === null) {
      if (reply.error !== null) this.#channel.write(reply.errorPacket(reply.error));
      return;
    }
    const { lostWithMaster } = this.#servers.state;
    if (backend.epoch === 0) this.#servers.dropReplica();
    else {
      this.#servers.lostInUse(backend);
      if (lostWithMaster !== '') {
        this.#channel.destroy();
        return;
      }
    }
    if (reply.passed) this.#interrupted(reply, lost);
    else await this.sayError(1053, '08S01', lost, job.command);
  }

  /** Any connected server answers a ping. Without one the port answers itself, because the session is still alive. */
  async ping(command: Command): Promise<void> {
    if (this.#servers.locks.suspect) await this.#servers.checkLocks();
    const backend = this.#servers.master ?? this.#servers.replica;
    if (backend === null) return this.sayOk();
    await this.runOn(backend, 'ok', this.asItIs(command));
  }

  /** Handles COM_RESET_CONNECTION. */
  async reset(command: Command): Promise<void> {
    const { master, state } = this.#servers;
    this.#insertIdLost = false;
    this.#lastLost = false;
    this.#lastPrepared = null;
    this.#exchange.wasReset();
    this.#unlisted = null;
    this.#lostVariables.reset();
    this.#servers.locks.reset();
    this.#servers.engines.reset();
    state.tracking.reset();
    const alone = (): void => {
      state.reset();
      if (this.#servers.replica !== null) this.#servers.replica.needsReset = true;
      this.sayOk();
    };
    if (master === null) return alone();
    const { reply, lost } = await this.#exchange.run(master, 'ok', null, command, command.payload, {});
    if (lost !== null) {
      this.#servers.lostInUse(master);
      return alone();
    }
    if (reply.error !== null) {
      this.#channel.write(reply.errorPacket(reply.error));
      return;
    }
    this.#last = master;
    await this.#ask(master, () => this.#servers.wasReset(master));
  }

  /** Records what a statement on the master has left in the session. */
  #leave(meaning: Statement, error: Buffer | null, master: BackendSession): void {
    const { state, views } = this.#servers;
    if (error !== null && !meaning.stepwise && NOTHING_DONE.has(error.readUInt16LE(1))) return;
    state.leave(meaning.pins, meaning.fragile);
    state.namedLocks ||= meaning.namedLocks;
    this.#lostVariables.ran(meaning);
    this.#servers.locks.ran(meaning);
    if (error !== null && meaning.selfContained.includes(false)) state.unreported = true;
    if (meaning.redefines) views.invalidate(master.executed);
  }

  /** Runs queries of ours after the client has its answer. */
  async #ask(master: BackendSession, ask: () => Promise<void>): Promise<void> {
    try {
      await ask();
    } catch (error) {
      if (restrictionOf(error) !== '') return this.#servers.state.leave(restrictionOf(error), restrictionOf(error));
      if (master.lost === null) throw error;
      const why = this.#servers.state.lostWithMaster;
      this.#servers.lostInUse(master);
      if (why !== '') this.#channel.destroy();
    }
  }

  /** Throws SessionOver if endAfter has been called. */
  endIfDue(): void {
    if (this.#endReason !== '') throw new SessionOver(this.#endReason);
  }

  /** Ends an answer of which the client has a part. */
  #interrupted(reply: Reply, reason: string): void {
    if (!reply.atBoundary) this.#channel.destroy();
    else {
      const message = `phxsql: the answer was cut off: ${reason}`;
      this.#channel.write(reply.errorPacket(encodeErr({ errno: 1053, sqlState: '08S01', message })));
    }
  }

  /** Answers a command that no server has received with an error. */
  async sayError(errno: number, sqlState: string, why: string, command: Command, prefix = 'phxsql: '): Promise<void> {
    await this.#sayRefusal(encodeErr({ errno, sqlState, message: `${prefix}${why}` }), command);
  }

  async #sayRefusal(err: Buffer, command: Command): Promise<void> {
    const sequence = (await this.discard(command)) + 1;
    this.#unlisted = err;
    this.#exchange.refused();
    this.#channel.write(encodePacket(err, sequence & 0xff));
  }

  /**
   * Refuses a command that breaks the protocol. MySQL adds such an error to the last statement's warnings, so the server
   * that has those gets `refusal.provokedBy`, and its error is the answer.
   */
  async refuse({ errno, sqlState, message, provokedBy }: ProtocolError, command: Command): Promise<void> {
    if (this.#unlisted !== null && provokedBy !== null) await this.#list(this.#unlisted);
    const backend = this.warningsAt;
    if (backend === null || provokedBy === null || command.long !== null) {
      return this.sayError(errno, sqlState, message, command, '');
    }
    this.#unlisted = null;
    return this.runOn(backend, 'ok', { command, outgoing: () => provokedBy });
  }

  sayOk(): void {
    this.#channel.write(encodePacket(encodeOk({ status: this.#servers.state.status }), 1));
  }

  /** Reads and drops the rest of a long command. Returns the sequence number of the command's last packet. */
  async discard(command: Command): Promise<number> {
    if (command.long === null) return command.sequence;
    const { sequence } = await this.#channel.passPackets(
      endsCommand,
      () => null,
      () => {},
    );
    return sequence;
  }

  async sendOnly(backend: BackendSession, command: Command, statementId: number): Promise<void> {
    if (command.long !== null) return this.#exchange.sendOnly(backend, command, { statementId });
    const payload = Buffer.from(command.payload);
    payload.writeUInt32LE(statementId, 1);
    await this.#exchange.sendOnly(backend, command, payload);
  }
}

const keepsWarnings = ({ command }: Job): boolean => KEEP_WARNINGS.has(command.payload[0]!);

const REPLICAS_TRIED_MAX = 2;
const NEEDS_TWO_SERVERS =
  'this asks about the previous statement, which a replica ran, and also for something that only the master knows: ' +
  'ask for them separately, or begin the previous statement with /*phxsql:master*/';
/** SIGNAL takes no longer message. */
const SIGNAL_TEXT_MAX = 128;
const INTERRUPTED = encodeErr({
  errno: QUERY_INTERRUPTED,
  sqlState: '70100',
  message: 'Query execution was interrupted',
});
/** The client gets these errors of ours as an answer, and its session goes on. */
const ANSWERED_ERRORS: ReadonlySet<string> = new Set(['NO_MASTER', 'UNAVAILABLE', 'MYSQL_DOWN']);
