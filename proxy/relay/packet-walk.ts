// This file finds the packet boundaries in a relayed byte stream.

const HEADER_BYTES = 4;
const FULL = 0xff_ffff;

/** The packet's payload begins at `at` in `bytes`, which holds as much of it as was asked for. */
type OnPacket = (bytes: Buffer, at: number, length: number) => void;

/** Finds the packets in one direction of a stream, however it is cut into chunks, and reports how each one begins. */
export class PacketWalk {
  readonly #seen: number;
  readonly #onPacket: OnPacket;
  /** How many bytes of the current packet are still to be skipped. */
  #left = 0;
  /** The next packet continues the current one. */
  #continued = false;
  /** The beginning of a packet whose chunk ended before enough of it was seen. */
  #head: Buffer | null = null;
  /** Packets whose first byte is below this need not be reported, which saves a call for each row. */
  quietBelow = 0;
  /** The sequence number of the last packet. The owner resets it to -1. */
  sequence = -1;

  /** `seen` is how many bytes of each payload `onPacket` needs. */
  constructor(seen: number, onPacket: OnPacket) {
    this.#seen = seen;
    this.#onPacket = onPacket;
  }

  /** True if no packet is partly through. */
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

  /** Collects one more byte of a packet's beginning, and reports the packet once there are enough. */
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
