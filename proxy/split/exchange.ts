import { PhxError } from '../../base/errors.ts';
import { SESSION_STATUS_FLAGS } from '../../mysql/protocol/capabilities.ts';
import { COMMAND } from '../../mysql/protocol/command.ts';
import { encodePacket } from '../../mysql/protocol/packet.ts';
import type { TrackedOk } from '../../mysql/protocol/session-track.ts';
import type { parsePrepared } from '../../mysql/protocol/statement.ts';
import type { BackendSession } from './backend.ts';
import { type ClientChannel, type Command, endOfFile, endsCommand } from './channel.ts';
import { followUpPacket } from './follow-up.ts';
import { type FollowUp, Reply, type ReplyShape } from './reply.ts';
import type { Servers } from './servers.ts';
import type { Statement } from './sql/classify.ts';

/** Sends one command to one server, and passes its answer to the client. */

/** A whole payload, or a long command that is streamed, with the statement id to put into it. */
export type Outgoing = Buffer | Readonly<{ statementId: number | null }>;

export type Outcome = Readonly<{
  reply: Reply;
  lost: string | null;
  /** The command exceeded max_allowed_packet, so the server has closed. This is the sequence number for the error. */
  oversized?: number | undefined;
  /** The client has got nothing of a replica's answer, because tables were locked before it began. */
  discarded?: boolean | undefined;
}>;

type Hooks = Readonly<{
  onOk?: ((ok: TrackedOk, backend: BackendSession) => void) | undefined;
  statementId?: ((prepared: ReturnType<typeof parsePrepared>, backend: BackendSession) => number) | undefined;
}>;

/** These commands are no statements. Their OK packet repeats the warning count of the last statement. */
export const KEEP_WARNINGS: ReadonlySet<number> = new Set([COMMAND.PING, COMMAND.SET_OPTION, COMMAND.INIT_DB]);
/** A shorter command is written in one piece, before the server can refuse it. */
const LARGE_COMMAND_BYTES = 64 * 1024;
/** How long a server gets to refuse a packet by its header. A packet of exactly the limit is sometimes accepted. */
const REFUSAL_MS = 2000;
const HEADER_BYTES = 4;

/** Back-pressure works both ways: neither side is read while the other one cannot take more. */
export class Exchange {
  readonly #channel: ClientChannel;
  readonly #servers: Servers;
  readonly #client: Readonly<{ tracks: boolean }>;
  #current: BackendSession | null = null;
  /** The server that ran the last statement, and how many warnings it reported. */
  #warnedBy: BackendSession | null = null;
  #warnings = 0;
  /** An answer has reported an insert id. */
  inserted = false;

  readonly #shown = (ok: TrackedOk): TrackedOk => (this.#client.tracks ? this.#servers.state.tracking.shown(ok) : ok);

  constructor(channel: ClientChannel, servers: Servers, client: Readonly<{ tracks: boolean }>) {
    this.#channel = channel;
    this.#servers = servers;
    this.#client = client;
    channel.onDrain = () => this.#current?.resume();
  }

  get hasWarnings(): boolean {
    return this.#warnings > 0;
  }

  /** The port itself has answered a command with an error. */
  refused(): void {
    this.#warnedBy = null;
    this.#warnings = 1;
  }

  wasReset(): void {
    this.inserted = false;
    this.#warnedBy = null;
    this.#warnings = 0;
  }

  /**
   * Reports a server that is lost during the command in the outcome. Rejects if the client breaks the protocol, or if
   * asking for the packet limit fails.
   */
  async run(
    backend: BackendSession,
    shape: ReplyShape,
    meaning: Statement | null,
    command: Command,
    outgoing: Outgoing,
    hooks: Hooks,
  ): Promise<Outcome> {
    const large = command.payload.length > LARGE_COMMAND_BYTES;
    if (large && backend.packetLimit === null && meaning?.follows === false) await backend.askPacketLimit();
    const { state } = this.#servers;
    const type = command.payload[0]!;
    const keepsWarnings = KEEP_WARNINGS.has(type);
    if (backend.rowCountCleared && shape !== 'prepared') {
      // A stored routine may begin with ROW_COUNT(), which the text that calls it does not show.
      const mayAsk = shape === 'results' && (meaning === null || meaning.follows || meaning.pins !== '');
      if (mayAsk) await backend.restoreRowCount().catch(() => {}); // The relay below reports a lost server.
      backend.rowCountCleared = false;
    }
    const short = Buffer.isBuffer(outgoing) && !large;
    let told = false;
    let results = 0;
    let oversized: number | undefined;
    let file: Promise<void> | null = null;
    const { statementId } = hooks;
    // Only a read is sure not to ask for a file, and to have no row count that a follow-up would replace.
    const reads = shape === 'rows' || (shape === 'results' && meaning?.cost === 'read' && !meaning.stepwise);
    const followsUp = backend.eofPackets && backend.epoch > 0;
    const followUp = followsUp ? this.#followUp(backend, meaning, reads, short) : undefined;
    const reply = new Reply({
      shape,
      eofPackets: backend.eofPackets,
      optionalMetadata: backend.optionalMetadata,
      followUp,
      tracks: this.#client.tracks,
      shown: this.#shown,
      amend: (ok) => this.#amend(ok, backend, keepsWarnings),
      onOk: (ok, complete) => {
        told = this.#learn(backend, meaning, ok, results);
        if (!complete && backend.epoch > 0) state.unreported = true;
        this.#servers.beforeOk(backend, meaning, ok);
        results += 1;
        if (!keepsWarnings) this.#warnings = ok.warnings;
        hooks.onOk?.(ok, backend);
      },
      statementId: statementId === undefined ? undefined : (prepared) => statementId(prepared, backend),
    });
    this.#current = backend;
    backend.usedAt = this.#servers.now;
    // A replica has taken its snapshot by the time that it answers.
    let discarded = backend.epoch === 0 && meaning?.cost === 'read' ? undefined : false;
    const answered = backend.relay(reply, (pieces) => {
      discarded ??= this.#servers.tablesWereLocked;
      if (discarded) return;
      if (!this.#channel.writeAll(pieces)) backend.pause(); // The client's 'drain' event resumes it.
      if (!reply.takeFileRequest()) return;
      file = this.#passFile(backend, reply.serverSequence).catch((error: Error) => backend.stopWaiting(error));
    });
    try {
      // A short command needs no wait for room, because nothing more is sent before its answer.
      if (short) {
        const packet = encodePacket(outgoing, 0);
        void backend.write(followUp?.sent === true ? Buffer.concat([packet, followUp.packet()]) : packet);
      } else {
        answered.catch(() => {}); // It is awaited below, unless sending fails first.
        oversized = await this.#send(backend, command, outgoing, { reply, answered });
      }
      await answered;
      if (file !== null) await file;
    } catch (error) {
      if (backend.lost === null) throw error;
      if (reply.error === null) return { reply, lost: backend.lost, discarded };
      // The server has closed after its error, and only the answer to the follow-up is missing.
      backend.onLost(backend.lost, null, true);
      return { reply, lost: null };
    } finally {
      this.#current = null;
      if (reply.passed && (shape === 'results' || shape === 'rows')) this.#servers.showed(backend);
    }
    // The answer is complete, so a server that was paused for a slow client can be read again.
    backend.resume();
    if (reply.error !== null) told = false;
    if (reply.error !== null && shape === 'prepared') backend.lastStatementId += 1;
    this.#servers.answered(backend, told);
    if (!keepsWarnings || reply.error !== null) {
      // GET DIAGNOSTICS keeps the warnings, but not the count that the next OK packet repeats.
      this.#warnedBy = backend.rowCountCleared ? null : backend;
      if (reply.error !== null) this.#warnings = 1;
      else if (shape === 'prepared') this.#warnings = 0;
    }
    return { reply, lost: null, oversized, discarded };
  }

  /** The caller sends it right behind a short read, which saves a round trip. */
  #followUp(
    master: BackendSession,
    meaning: Statement | null,
    reads: boolean,
    short: boolean,
  ): FollowUp & { packet(): Buffer } {
    const { inTransaction, autocommit } = this.#servers.state;
    const packet = (): Buffer => {
      master.rowCountCleared = true;
      return followUpPacket(master, reads && (inTransaction || !autocommit));
    };
    return {
      packet,
      sent: reads && short,
      send: () => void master.write(packet()),
      onUnused: (ok) => void this.#learn(master, meaning, ok, 0),
    };
  }

  /** Only the master knows the session's status flags, and only the last statement's server knows its warnings. */
  #amend(ok: TrackedOk, backend: BackendSession, keepsWarnings: boolean): TrackedOk {
    const status = backend.epoch > 0 ? ok.status : (ok.status & ~SESSION_STATUS_FLAGS) | this.#servers.state.status;
    const warnings = keepsWarnings && backend !== this.#warnedBy ? this.#warnings : ok.warnings;
    return status === ok.status && warnings === ok.warnings ? ok : { ...ok, status, warnings };
  }

  /** Sends a command that has no answer. Rejects with MYSQL_DOWN. */
  async sendOnly(backend: BackendSession, command: Command, outgoing: Outgoing): Promise<void> {
    await this.#send(backend, command, outgoing, null);
  }

  /** `result` counts the results of the command from 0. True if the server has reported its executed GTIDs. */
  #learn(backend: BackendSession, meaning: Statement | null, ok: TrackedOk, result: number): boolean {
    const { state } = this.#servers;
    if (backend.epoch > 0) {
      state.learn(meaning, ok, result);
      if (hasInsertId(ok.counts)) this.inserted = true;
    }
    if (this.#client.tracks) state.tracking.note(backend.epoch > 0 ? ok : state.tracking.ofReplica(ok));
    return backend.learn(ok);
  }

  /**
   * Sends a command. If the server refuses it as too large, returns the sequence number that the client expects next.
   *
   * MySQL refuses a packet by its header and closes the connection. Writing more would cause a reset, and Node would
   * drop the unread error with the socket. So the body of a packet that reaches the limit waits for the server's
   * verdict.
   */
  async #send(
    backend: BackendSession,
    command: Command,
    outgoing: Outgoing,
    answer: Readonly<{ reply: Reply; answered: Promise<void> }> | null,
  ): Promise<number | undefined> {
    let announced = 0;
    const refused = (): boolean => answer?.reply.done ?? false;
    const writeHeader = async (header: Buffer): Promise<void> => {
      announced += header.readUIntLE(0, 3);
      await backend.write(header);
      if (answer === null || announced < (backend.packetLimit ?? Number.POSITIVE_INFINITY)) return;
      await backend.waitAtMost(REFUSAL_MS, answer.answered);
    };
    if (Buffer.isBuffer(outgoing)) {
      const packet = encodePacket(outgoing, 0);
      await writeHeader(packet.subarray(0, HEADER_BYTES));
      if (refused()) return command.sequence + 1;
      await backend.write(packet.subarray(HEADER_BYTES));
      return undefined;
    }
    let dropped = false;
    let at = 0;
    const id = Buffer.alloc(4);
    if (outgoing.statementId !== null) id.writeUInt32LE(outgoing.statementId);
    let inHeader = false;
    const { complete, sequence } = await this.#channel.passPackets(
      endsCommand,
      (bytes) => {
        dropped ||= refused();
        if (dropped) return null;
        const mayChange = !inHeader && outgoing.statementId !== null && at < ID_END;
        const passed = mayChange ? Buffer.from(bytes) : bytes;
        if (mayChange) {
          for (let i = 0; i < passed.length; i += 1) {
            const place = at + i;
            if (place >= ID_START && place < ID_END) passed[i] = id[place - ID_START]!;
          }
        }
        if (backend.lost !== null) throw new PhxError('MYSQL_DOWN', backend.lost);
        if (inHeader) {
          inHeader = false;
          return writeHeader(bytes);
        }
        at += bytes.length;
        return backend.write(passed);
      },
      () => {
        inHeader = true;
      },
    );
    if (!complete) throw new PhxError('CANCELLED', `the client left in the middle of command ${command.payload[0]}`);
    return dropped ? sequence + 1 : undefined;
  }

  /**
   * Passes on the client's file for LOAD DATA LOCAL INFILE. Its packets are numbered anew, because a client that
   * compresses counts frames instead.
   */
  async #passFile(backend: BackendSession, requestSequence: number): Promise<void> {
    let sequence = requestSequence;
    const { complete } = await this.#channel.passPackets(
      endOfFile(),
      (bytes) => backend.write(bytes),
      (header) => {
        sequence += 1;
        header[3] = sequence & 0xff;
      },
    );
    if (complete || backend.lost !== null) return;
    backend.fail('the client left in the middle of a file');
    throw new PhxError('CANCELLED', 'the client left in the middle of a file');
  }
}

/** Where the statement id is in a command's payload. */
const ID_START = 1;
const ID_END = 5;

/** `counts` holds the affected rows and then the insert id. */
function hasInsertId(counts: Buffer): boolean {
  const first = counts[0]!;
  const at = first < 0xfb ? 1 : first === 0xfc ? 3 : first === 0xfd ? 4 : 9;
  return counts[at] !== 0;
}
