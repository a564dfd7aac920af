import { PhxError } from '../../base/errors.ts';
import { encodePacket } from '../../mysql/protocol/packet.ts';
import type { TrackedOk } from '../../mysql/protocol/session-track.ts';
import type { parsePrepared } from '../../mysql/protocol/statement.ts';
import type { BackendSession } from './backend.ts';
import { type ClientChannel, type Command, endsCommand, endsFile } from './channel.ts';
import { Reply, type ReplyShape } from './reply.ts';
import type { Servers } from './servers.ts';
import { isCharacterSet } from './session-state.ts';
import type { Statement } from './sql/classify.ts';

/** What goes to a server: a whole payload, or a long command as it comes, with another statement id if it has one. */
export type Outgoing = Buffer | Readonly<{ statementId: number | null }>;

export type Outcome = Readonly<{ reply: Reply; lost: string | null }>;

type Hooks = Readonly<{
  onOk?: ((ok: TrackedOk, backend: BackendSession) => void) | undefined;
  statementId?: ((prepared: ReturnType<typeof parsePrepared>, backend: BackendSession) => number) | undefined;
}>;

/** What MySQL tells who has SESSION_TRACK unless told otherwise (session_track_system_variables). */
const TOLD_VARIABLES: ReadonlySet<string> = new Set([
  ...['time_zone', 'autocommit', 'character_set_client', 'character_set_results', 'character_set_connection'],
]);

/**
 * One command to one server and its answer to the client, with back-pressure both ways: the server is not read from while the client
 * does not take, nor the client while the server does not.
 */
export class Exchange {
  readonly #channel: ClientChannel;
  readonly #servers: Servers;
  readonly #client: Readonly<{ eofPackets: boolean; tracks: boolean }>;
  #current: BackendSession | null = null;
  /** The client set session_track_* itself: it sees what the server says. */
  transparent = false;
  /** An answer has changed the character sets. */
  characterSetsChanged = false;
  /** An answer has told an id of a row it inserted. */
  inserted = false;

  readonly #shown = (ok: TrackedOk): TrackedOk => (this.transparent ? ok : shownTo(ok));

  constructor(channel: ClientChannel, servers: Servers, client: Readonly<{ eofPackets: boolean; tracks: boolean }>) {
    this.#channel = channel;
    this.#servers = servers;
    this.#client = client;
    channel.onDrain = () => this.#current?.resume();
  }

  /** Never rejects but for bugs and for a client that breaks the protocol. */
  async run(
    backend: BackendSession,
    shape: ReplyShape,
    meaning: Statement | null,
    command: Command,
    outgoing: Outgoing,
    hooks: Hooks,
  ): Promise<Outcome> {
    let told = false;
    let file: Promise<void> | null = null;
    const { statementId } = hooks;
    const reply = new Reply({
      shape,
      eofPackets: this.#client.eofPackets,
      tracks: this.#client.tracks,
      shown: this.#shown,
      onOk: (ok) => {
        told = this.#learn(backend, meaning, ok);
        this.#servers.beforeOk(backend, meaning, ok);
        hooks.onOk?.(ok, backend);
      },
      statementId: statementId === undefined ? undefined : (prepared) => statementId(prepared, backend),
    });
    this.#current = backend;
    backend.usedAt = this.#servers.now;
    const answered = backend.relay(reply, (pieces) => {
      if (!this.#channel.writeAll(pieces)) backend.pause(); // until the client's 'drain'
      if (!reply.takeFileRequest()) return;
      file = this.#passFile(backend, reply.shift).catch((error: Error) => backend.stopWaiting(error));
    });
    try {
      // An answer, or the loss of the server, ends the wait for a whole command as well: there is no more to send.
      if (Buffer.isBuffer(outgoing)) void backend.write(encodePacket(outgoing, 0));
      else {
        answered.catch(() => {}); // It is awaited below, unless sending fails first.
        await this.#send(backend, command, outgoing);
      }
      await answered;
      if (file !== null) await file;
    } catch (error) {
      if (backend.lost === null) throw error;
      return { reply, lost: backend.lost };
    } finally {
      this.#current = null;
    }
    // A server that is paused for a slow client has said all.
    backend.resume();
    if (reply.error !== null) told = false;
    this.#servers.answered(backend, told);
    return { reply, lost: null };
  }

  /** A command without an answer. Rejects with MYSQL_DOWN. */
  sendOnly(backend: BackendSession, command: Command, outgoing: Outgoing): Promise<void> {
    return this.#send(backend, command, outgoing);
  }

  #learn(backend: BackendSession, meaning: Statement | null, ok: TrackedOk): boolean {
    if (backend.epoch > 0) {
      this.#servers.state.learn(meaning, ok);
      if (ok.changes.some((change) => change.kind === 'variable' && isCharacterSet(change.name))) {
        this.characterSetsChanged = true;
      }
      if (hasInsertId(ok.counts)) this.inserted = true;
    }
    return backend.learn(ok);
  }

  async #send(backend: BackendSession, command: Command, outgoing: Outgoing): Promise<void> {
    if (Buffer.isBuffer(outgoing)) {
      await backend.write(encodePacket(outgoing, 0));
      return;
    }
    let at = 0;
    const id = Buffer.alloc(4);
    if (outgoing.statementId !== null) id.writeUInt32LE(outgoing.statementId);
    let inHeader = false;
    const { complete } = await this.#channel.passPackets(
      endsCommand,
      (bytes) => {
        const mayChange = !inHeader && outgoing.statementId !== null && at < ID_END;
        const passed = mayChange ? Buffer.from(bytes) : bytes;
        if (mayChange) {
          for (let i = 0; i < passed.length; i += 1) {
            const place = at + i;
            if (place >= ID_START && place < ID_END) passed[i] = id[place - ID_START]!;
          }
        }
        if (!inHeader) at += bytes.length;
        inHeader = false;
        if (backend.lost !== null) throw new PhxError('MYSQL_DOWN', backend.lost);
        return backend.write(passed);
      },
      () => {
        inHeader = true;
      },
    );
    if (!complete) throw new PhxError('CANCELLED', `the client left inside of command ${command.payload[0]}`);
  }

  /** The client's file, packet by packet, for LOAD DATA LOCAL INFILE. */
  async #passFile(backend: BackendSession, shift: number): Promise<void> {
    const { complete } = await this.#channel.passPackets(
      endsFile,
      (bytes) => backend.write(bytes),
      (header) => {
        header[3] = (header[3]! - shift) & 0xff;
      },
    );
    if (complete || backend.lost !== null) return;
    backend.fail('the client left inside of a file');
    throw new PhxError('CANCELLED', 'the client left inside of a file');
  }
}

/** Of a command with a statement id. */
const ID_START = 1;
const ID_END = 5;

/** Affected rows, then the insert id. */
function hasInsertId(counts: Buffer): boolean {
  const first = counts[0]!;
  const at = first < 0xfb ? 1 : first === 0xfc ? 3 : first === 0xfd ? 4 : 9;
  return counts[at] !== 0;
}

/** Without what only this port asked for. */
function shownTo(ok: TrackedOk): TrackedOk {
  const changes = ok.changes.filter(
    (change) => change.kind === 'schema' || (change.kind === 'variable' && TOLD_VARIABLES.has(change.name)),
  );
  return { ...ok, changes };
}
