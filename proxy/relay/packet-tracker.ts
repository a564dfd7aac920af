import { CAPABILITY, hasCapability } from '../../mysql/protocol/capabilities.ts';
import { AnswerStage, SEEN_BYTES } from './answer-stage.ts';
import { PacketWalk } from './packet-walk.ts';

const HEADER_BYTES = 4;
/** With any of these what follows the handshake is not plain packets, or not as read here. */
const OPAQUE =
  CAPABILITY.SSL | CAPABILITY.COMPRESS | CAPABILITY.ZSTD_COMPRESSION_ALGORITHM | CAPABILITY.OPTIONAL_RESULTSET_METADATA;

/** Of the client's first packet: header and capability flags. */
const FLAGS_BYTES = 8;
const LOGIN_BYTES_MIN = HEADER_BYTES + 32;
/** Who has logged in over TLS was answered at least so often since he asked for it; with compression alone, once. */
const TLS_ANSWERS_MIN = 2;
/**
 * Within TLS: who was answered so often is logged in. TLS itself takes up to three answers (a retry, the handshake, tickets), a login
 * that comes to nothing two (another plugin, the password in full) and the refusal, behind which mysqld closes.
 */
const LOGIN_ANSWERS_MAX = 5;

/**
 * Knows whether a spliced session is plain MySQL at a point where a packet of ours may be put in front of the client, and
 * whether its login is through.
 *
 * Looks at how each packet begins (a few ns each) and at the capability flags of the client's first one; whatever it does not
 * understand makes the session opaque for good, which only means a close without a word.
 */
export class PacketTracker {
  #opaque = false;
  /** The client's first packet: its beginning, until that has come; and how much of it is still to come, -1: not known yet. */
  #first: Buffer | null = null;
  #firstLeft = -1;
  #loggedIn = false;
  /** Of an opaque session: how often the server has answered, and how often at least if the client has logged in. */
  #answers = 0;
  #answersMin = 1;
  #answered = true;
  readonly #stage = new AnswerStage();
  readonly #server = new PacketWalk(SEEN_BYTES, (bytes, at, length) => this.#answer(bytes, at, length));
  readonly #client = new PacketWalk(1, (bytes, at, length) => {
    // What does not begin a sequence answers the server: a login, a file.
    if (this.#client.sequence !== 0 || this.#stage.takesFile) return;
    this.#stage.command(length === 0 ? 0 : bytes[at]!);
    this.#server.sequence = -1;
  });

  get opaque(): boolean {
    return this.#opaque;
  }

  /** The server took the login; of an opaque session: the client's first packet was complete, what follows is the server's to bound. */
  get loggedIn(): boolean {
    return this.#loggedIn;
  }

  /** As far as can be told the server has let the client in. Who asked for TLS and then says nothing is not. */
  get mayBeIn(): boolean {
    return this.#loggedIn && (!this.#opaque || this.#answers >= this.#answersMin);
  }

  /** The server has let the client in for certain: mysqld does not close it for want of a login any more. */
  get letIn(): boolean {
    return this.#opaque ? this.#answers > LOGIN_ANSWERS_MAX : this.#loggedIn;
  }

  fromServer(chunk: Buffer): void {
    if (!this.#opaque) this.#server.push(chunk);
    else if (!this.#answered) {
      this.#answered = true;
      this.#answers += 1;
    }
  }

  #answer(bytes: Buffer, at: number, length: number): void {
    if (!this.#loggedIn && this.#firstLeft !== 0) return; // the greeting
    try {
      this.#stage.answer(bytes, at, length);
    } catch {
      this.#opaque = true; // a packet shorter than its kind
    }
    if (this.#stage.idle) this.#loggedIn = true;
    this.#server.quietBelow = this.#stage.quietBelow;
  }

  fromClient(chunk: Buffer): void {
    this.#answered = false;
    if (this.#firstLeft === 0) {
      if (!this.#opaque) this.#client.push(chunk);
      return;
    }
    // The first packet: handshake response or SSL request, `length u24 | sequence | capabilities u32 | ...`.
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
      if (!login || (flags & OPAQUE) !== 0 || head.length > length) this.#opaque = true;
      if ((flags & CAPABILITY.SSL) !== 0) this.#answersMin = TLS_ANSWERS_MIN;
      this.#stage.eofPackets = !hasCapability(flags, CAPABILITY.DEPRECATE_EOF);
      this.#firstLeft = Math.max(0, length - head.length);
    }
    if (this.#opaque && this.#firstLeft === 0) this.#loggedIn = true;
  }

  /** Nothing of a server's packet is under way, and what follows is plain. */
  get betweenPackets(): boolean {
    return !this.#opaque && this.#server.between;
  }

  /**
   * The error packet as the client may get it now, or null: nothing of a packet is under way either way, and whatever it has asked was
   * answered to the end, or its rows are coming. (Any other request in flight must hear a lost connection: a COMMIT's outcome is then
   * unknown, not a failure.)
   *
   * @param packet of sequence 0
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
