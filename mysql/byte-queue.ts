/** A first-in, first-out queue of received bytes. Taking bytes copies them only if they span several chunks. */
export class ByteQueue {
  #chunks: Buffer[] = [];
  /** The number of bytes that were already taken from the first chunk. */
  #offset = 0;
  #length = 0;

  get length(): number {
    return this.#length;
  }

  push(chunk: Buffer): void {
    if (chunk.length === 0) return;
    this.#chunks.push(chunk);
    this.#length += chunk.length;
  }

  /** Returns the byte at index `ahead` without removing it. `ahead` must be less than `length`. */
  at(ahead: number): number {
    let position = this.#offset + ahead;
    for (const chunk of this.#chunks) {
      if (position < chunk.length) return chunk[position]!;
      position -= chunk.length;
    }
    return 0;
  }

  /** Returns a copy of the first `count` bytes without removing them. `count` must not exceed `length`. */
  peek(count: number): Buffer {
    const out = Buffer.allocUnsafe(count);
    let filled = 0;
    let from = this.#offset;
    for (const chunk of this.#chunks) {
      if (filled === count) break;
      filled += chunk.copy(out, filled, from, Math.min(chunk.length, from + count - filled));
      from = 0;
    }
    return out;
  }

  /** Removes and returns the first `count` bytes. `count` must not exceed `length`. */
  take(count: number): Buffer {
    const first = this.#chunks[0];
    if (first === undefined || count === 0) return Buffer.alloc(0);
    this.#length -= count;
    const left = first.length - this.#offset;
    if (count <= left) {
      const piece = first.subarray(this.#offset, this.#offset + count);
      if (count === left) {
        this.#chunks.shift();
        this.#offset = 0;
      } else this.#offset += count;
      return piece;
    }
    const out = Buffer.allocUnsafe(count);
    let filled = first.copy(out, 0, this.#offset);
    let used = 1;
    this.#offset = 0;
    while (filled < count) {
      const chunk = this.#chunks[used]!;
      const taken = chunk.copy(out, filled, 0, Math.min(chunk.length, count - filled));
      filled += taken;
      if (taken < chunk.length) {
        this.#offset = taken;
        break;
      }
      used += 1;
    }
    this.#chunks = this.#chunks.slice(used);
    return out;
  }

  /** Removes and returns up to `most` bytes. They all come from the first chunk, so nothing is copied. */
  takeSome(most: number): Buffer {
    const first = this.#chunks[0];
    return first === undefined ? Buffer.alloc(0) : this.take(Math.min(most, first.length - this.#offset));
  }
}
