// This file follows the state of a relayed session from the packets in both directions.

import type { TransactionState } from '../../base/messages/drain.ts';
import { CAPABILITY, hasCapability } from '../../mysql/protocol/capabilities.ts';
import { AnswerStage, SEEN_BYTES } from './answer-stage.ts';
import { PacketWalk } from './packet-walk.ts';

const HEADER_BYTES = 4;
const COMPRESSED = CAPABILITY.COMPRESS | CAPABILITY.ZSTD_COMPRESSION_ALGORITHM;
/** With any of these capabilities, the bytes after the login are not packets that we can follow. */
const OPAQUE_AFTER_LOGIN = COMPRESSED | CAPABILITY.OPTIONAL_RESULTSET_METADATA;

/** The header and the capability flags of the client's first packet. */
const FLAGS_BYTES = 8;
const LOGIN_BYTES_MIN = HEADER_BYTES + 32;
/** A login over TLS takes at least this many answers after the SSLRequest. */
const TLS_ANSWERS_MIN = 2;
/**
 * Inside TLS, a client that has had more answers than this is logged in. TLS itself takes up to three (a retry, the
 * handshake, tickets). A failing login takes two more (a plugin switch, full authentication), and then comes the
 * refusal, after which mysqld closes.
 */
const LOGIN_ANSWERS_MAX = 5;

/**
 * Tracks whether a spliced session has finished its login, and whether the proxy could send the client an error packet
 * now.
 *
 * It inspects the beginning of each packet, which takes a few nanoseconds, and the client's capability flags. Anything
 * that it does not understand makes the session opaque for good. An opaque session is closed without an error packet.
 */
export class PacketTracker {
  #opaque = false;
  #compressed = false;
  #turnsOpaque = false;
  #sawLoginAccepted = false;
  /**
   * The beginning of the client's first packet while that is incomplete. `#firstLeft` is -1 until its length is known.
   */
  #first: Buffer | null = null;
  #firstLeft = -1;
  #loggedIn = false;
  /** How often the server has answered an opaque session, and how many answers a login takes at least. */
  #answers = 0;
  #answersMin = 1;
  #answered = true;
  readonly #stage = new AnswerStage();
  readonly #server = new PacketWalk(SEEN_BYTES, (bytes, at, length) => this.#answer(bytes, at, length));
  readonly #client = new PacketWalk(1, (bytes, at, length) => {
    // A packet that does not begin a sequence is part of a login or of a file, and is no command.
    if (this.#client.sequence !== 0 || this.#stage.takesFile) return;
    this.#stage.command(length === 0 ? 0 : bytes[at]!);
    this.#server.sequence = -1;
  });

  /** The session's state as its packets show it, or null if they do not. An 'idle' one may still hold locks. */
  get state(): TransactionState | null {
    if (!this.#loggedIn) return 'unknown';
    if (this.#opaque) return null;
    if (!this.#client.between) return 'unknown';
    return this.#server.between ? this.#stage.state : 'running';
  }

  /** True if the server has sent something since the client last did. */
  get answered(): boolean {
    return this.#answered;
  }

  /** True if the client's next bytes begin a command that can be read. */
  get awaitsCommand(): boolean {
    return !this.#opaque && this.#stage.idle && this.#client.between;
  }

  get compressed(): boolean {
    return this.#compressed;
  }

  get opaque(): boolean {
    return this.#opaque;
  }

  /**
   * True once the server has accepted the login. If the login is opaque, true once the client's first packet is
   * complete.
   */
  get loggedIn(): boolean {
    return this.#loggedIn;
  }

  /**
   * True if the server has probably accepted the login. That excludes a client that asks for TLS and then stays silent.
   */
  get mayBeIn(): boolean {
    return this.#sawLoginAccepted || (this.#loggedIn && this.#answers >= this.#answersMin);
  }

  /** True if the server has certainly accepted the login, so that its connect_timeout no longer applies. */
  get letIn(): boolean {
    return this.#sawLoginAccepted || this.#answers > LOGIN_ANSWERS_MAX;
  }

  fromServer(chunk: Buffer): void {
    if (!this.#opaque) this.#server.push(chunk);
    else if (!this.#answered) this.#answers += 1;
    this.#answered = true;
  }

  #answer(bytes: Buffer, at: number, length: number): void {
    if (!this.#loggedIn && this.#firstLeft !== 0) return; // This is the greeting.
    try {
      this.#stage.answer(bytes, at, length);
    } catch {
      this.#opaque = true; // The packet is too short for its kind.
    }
    if (!this.#loggedIn && this.#stage.idle) {
      this.#loggedIn = true;
      this.#sawLoginAccepted = true;
      this.#opaque ||= this.#turnsOpaque;
    }
    this.#server.quietBelow = this.#stage.quietBelow;
  }

  fromClient(chunk: Buffer): void {
    this.#answered = false;
    if (this.#firstLeft === 0) {
      if (!this.#opaque) this.#client.push(chunk);
      return;
    }
    // The first packet is a handshake response or an SSLRequest: `length u24 | sequence | capabilities u32 | ...`.
    if (this.#firstLeft > 0) {
      if (chunk.length > this.#firstLeft) this.#opaque = true;
      this.#firstLeft = Math.max(0, this.#firstLeft - chunk.length);
    } else {
      const head = this.#first === null ? chunk : Buffer.concat([this.#first, chunk]);
      if (head.length < FLAGS_BYTES) {
        this.#first = Buffer.from(head);
        return;
      }
      this.#first = null;
      const length = HEADER_BYTES + head.readUIntLE(0, 3);
      const flags = head.readUInt32LE(4);
      const login = length >= LOGIN_BYTES_MIN && head[3] === 1 && (flags & CAPABILITY.PROTOCOL_41) !== 0;
      if (!login || (flags & CAPABILITY.SSL) !== 0 || head.length > length) this.#opaque = true;
      if ((flags & CAPABILITY.SSL) !== 0) this.#answersMin = TLS_ANSWERS_MIN;
      this.#compressed = (flags & COMPRESSED) !== 0;
      this.#turnsOpaque = (flags & OPAQUE_AFTER_LOGIN) !== 0;
      this.#stage.eofPackets = !hasCapability(flags, CAPABILITY.DEPRECATE_EOF);
      this.#firstLeft = Math.max(0, length - head.length);
    }
    if (this.#opaque && this.#firstLeft === 0) this.#loggedIn = true;
  }

  /** True if the session is not opaque and no packet from the server is partly sent. */
  get betweenPackets(): boolean {
    return !this.#opaque && this.#server.between;
  }

  /**
   * Takes an error packet with sequence 0, and returns it as the client may get it now, or null if it may not. No
   * packet may be partly sent in either direction, and the client must be idle or receiving rows. With any other
   * request in flight it must see a lost connection, because the outcome of a COMMIT is then unknown and not a failure.
   */
  interject(packet: Buffer): Buffer | null {
    if (!this.#loggedIn || !this.betweenPackets || !this.#client.between) return null;
    if (this.#stage.idle) return packet;
    if (!this.#stage.inRows || this.#server.sequence < 0) return null;
    const next = Buffer.from(packet);
    next[3] = (this.#server.sequence + 1) & 0xff;
    return next;
  }
}
