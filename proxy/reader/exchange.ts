// Sends a reader's commands to its server, and passes the answers back.

import { SERVER_STATUS } from '../../mysql/protocol/capabilities.ts';
import { encodePacket } from '../../mysql/protocol/packet.ts';
import { encodeOk } from '../../mysql/protocol/result.ts';
import { parseTrackedOk, type TrackedOk } from '../../mysql/protocol/session-track.ts';
import { asksForCursor } from '../../mysql/protocol/statement.ts';
import type { BackendSession } from '../split/connections/backend-session.ts';
import type { ClientChannel, Command } from '../split/connections/client-channel.ts';
import { Reply, type ReplyOptions, type ReplyShape } from '../split/connections/reply.ts';
import { LARGE_COMMAND_BYTES, passFile, sendCommand } from '../split/connections/sending.ts';

const HEADER_BYTES = 4;
/** These flags describe the session, and the others only one answer. */
const SESSION_FLAGS =
  SERVER_STATUS.IN_TRANS |
  SERVER_STATUS.IN_TRANS_READONLY |
  SERVER_STATUS.AUTOCOMMIT |
  SERVER_STATUS.NO_BACKSLASH_ESCAPES;

const asItIs = (ok: TrackedOk): TrackedOk => ok;

/**
 * A query of several statements reaches the server as several commands. Their answers are joined into one: each but the
 * last says that `more` follows, and their packets are numbered through. The methods that answer return false after an
 * error, which ends such a query.
 */
export class Exchange {
  /** The status flags of the server's last answer. */
  status: number;
  /** The last answer was an error, which has no flags and may have ended a transaction. */
  failed = false;
  /** The client has got a part of the answer to its current command. */
  hasAnswered = false;
  readonly #channel: ClientChannel;
  readonly #server: BackendSession;
  readonly #tracks: boolean;
  /** How many packets the earlier statements of the query have used. */
  #shift = 0;
  /** How much of the packet that is being passed on is still to come. */
  #bodyLeft = 0;

  readonly #onOk = ({ status }: TrackedOk): void => {
    this.status = status;
  };

  /** `tracks` says whether the client has negotiated SESSION_TRACK. */
  constructor(channel: ClientChannel, server: BackendSession, tracks: boolean) {
    this.#channel = channel;
    this.#server = server;
    this.#tracks = tracks;
    this.status = parseTrackedOk(server.connection.loginOk).status;
    channel.onDrain = () => server.connection.resume();
  }

  /** Called for each command of the client. */
  begin(): void {
    this.#shift = 0;
    this.hasAnswered = false;
  }

  /** Rejects with MYSQL_DOWN, or if the client breaks the protocol. */
  async pass(
    command: Command,
    shape: ReplyShape,
    more = false,
    statementId?: ReplyOptions['statementId'],
  ): Promise<boolean> {
    const channel = this.#channel;
    const server = this.#server;
    const { connection } = server;
    const isLarge = command.payload.length > LARGE_COMMAND_BYTES;
    if (isLarge && server.packetLimit === null) await server.askPacketLimit();
    const { eofPackets, optionalMetadata } = connection;
    const tracks = this.#tracks;
    const reply = new Reply({
      shape,
      cursor: asksForCursor(command.payload),
      eofPackets,
      optionalMetadata,
      tracks,
      shown: asItIs,
      onOk: this.#onOk,
      more,
      statementId,
    });
    let file: Promise<void> | null = null;
    const answered = connection.relay(reply, (pieces) => {
      if (!this.#write(pieces)) connection.pause();
      if (!reply.takeFileRequest()) return;
      file = passFile(channel, connection, reply.serverSequence).catch((error: Error) => connection.stopWaiting(error));
    });
    let tooLargeAt: number | undefined;
    if (isLarge) {
      answered.catch(() => {}); // It is awaited below, unless sending fails first.
      const outgoing = command.long === null ? command.payload : { statementId: null };
      tooLargeAt = await sendCommand(channel, server, command, outgoing, { reply, answered });
    } else connection.send(command.payload);
    await answered;
    if (file !== null) await file;
    connection.resume();
    const { error } = reply;
    if (error !== null) {
      this.#write([tooLargeAt === undefined ? reply.errorPacket(error) : encodePacket(error, tooLargeAt & 0xff)]);
    }
    this.failed = error !== null;
    this.#shift += reply.serverSequence;
    return !this.failed;
  }

  /** Sends a command that has no answer. Rejects as `pass` does. */
  async send(command: Command): Promise<void> {
    await sendCommand(
      this.#channel,
      this.#server,
      command,
      command.long === null ? command.payload : { statementId: null },
      null,
    );
  }

  /** Answers a statement that the port has carried out itself. */
  done(more: boolean): true {
    const status = (this.status & SESSION_FLAGS) | (more ? SERVER_STATUS.MORE_RESULTS : 0);
    this.#write([encodePacket(encodeOk({ status }), 1)]);
    this.#shift += 1;
    return true;
  }

  /** Answers a command that no server has seen with this ERR packet. */
  async refuse(command: Command, err: Buffer): Promise<false> {
    this.#write([encodePacket(err, ((await this.#channel.discard(command)) + 1) & 0xff)]);
    return false;
  }

  /** Returns false if the client's socket is full. A Reply never splits the header of a packet. */
  #write(pieces: readonly Buffer[]): boolean {
    this.hasAnswered ||= pieces.length > 0;
    if (this.#shift === 0) return this.#channel.writeAll(pieces);
    for (const piece of pieces) {
      let at = this.#bodyLeft;
      for (; at < piece.length; at += HEADER_BYTES + piece.readUIntLE(at, 3)) {
        piece[at + 3] = (piece[at + 3]! + this.#shift) & 0xff;
      }
      this.#bodyLeft = at - piece.length;
    }
    return this.#channel.writeAll(pieces);
  }
}
