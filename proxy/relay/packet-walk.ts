const HEADER_BYTES = 4;
const FULL = 0xff_ffff;

/** `at`: where its payload begins in `bytes`, of which as much is there as was asked for. */
type OnPacket = (bytes: Buffer, at: number, length: number) => void;

/** Goes through the packets of one direction, in whatever pieces they come, and looks at how each begins: a few ns a packet. */
export class PacketWalk {
  readonly #seen: number;
  readonly #onPacket: OnPacket;
  /** Bytes of the current packet that pass unseen. */
  #left = 0;
  /** The next packet goes on with it. */
  #continued = false;
  /** The beginning of a packet that was cut before enough of it could be seen. */
  #head: Buffer | null = null;
  /** Packets that begin with less need not be told of: rows are many. */
  quietBelow = 0;
  /** Of the last packet; -1: none since somebody said so. */
  sequence = -1;

  /** `seen`: how much of a payload is looked at. */
  constructor(seen: number, onPacket: OnPacket) {
    this.#seen = seen;
    this.#onPacket = onPacket;
  }

  /** Nothing of a packet is under way. */
  get between(): boolean {
    return this.#left === 0 && !this.#continued && this.#head === null;
  }

  push(chunk: Buffer): void {
    const end = chunk.length;
    let at = 0;
    while (at < end) {
      const body = at + HEADER_BYTES;
      if (this.#left > 0) {
        const skipped = Math.min(this.#left, end - at);
        this.#left -= skipped;
        at += skipped;
      } else if (this.#head === null && body < end) {
        const length = chunk[at]! | (chunk[at + 1]! << 8) | (chunk[at + 2]! << 16);
        const here = end - body;
        if (here < length && here < this.#seen) at = this.#keep(chunk, at);
        else {
          this.sequence = chunk[at + 3]!;
          if (!this.#continued && chunk[body]! >= this.quietBelow) this.#onPacket(chunk, body, length);
          this.#continued = length === FULL;
          this.#left = Math.max(0, length - here);
          at = Math.min(end, body + length);
        }
      } else at = this.#keep(chunk, at);
    }
  }

  /** One byte more of a packet's beginning, until there is enough to be seen. */
  #keep(chunk: Buffer, at: number): number {
    const head = Buffer.concat([this.#head ?? Buffer.alloc(0), chunk.subarray(at, at + 1)]);
    this.#head = head;
    if (head.length < HEADER_BYTES) return at + 1;
    const length = head.readUIntLE(0, 3);
    const here = head.length - HEADER_BYTES;
    if (here < length && here < this.#seen) return at + 1;
    this.#head = null;
    this.sequence = head[3]!;
    if (!this.#continued) this.#onPacket(head, HEADER_BYTES, length);
    this.#continued = length === FULL;
    this.#left = length - here;
    return at + 1;
  }
}
