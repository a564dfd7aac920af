/** What a node that catches up writes at a time. Pages that were never used are no memory. */
const SCRATCH_BYTES = 8 * 1024 * 1024;

/**
 * Room for the records of one write, used again by the next: LevelDB has its own copy when a write is done. A buffer of its own for each
 * record is fresh pages from the kernel and work for V8's collector (docs/PERFORMANCE.md).
 */
export class Scratch {
  readonly #bytes: Buffer;
  #used = 0;

  constructor(bytes = SCRATCH_BYTES) {
    this.#bytes = Buffer.allocUnsafeSlow(bytes);
  }

  /** Not cleared, and the caller's until reset(). Where there is no room left, a buffer of its own. */
  take(bytes: number): Buffer {
    if (this.#used + bytes > this.#bytes.length) return Buffer.allocUnsafe(bytes);
    this.#used += bytes;
    return this.#bytes.subarray(this.#used - bytes, this.#used);
  }

  reset(): void {
    this.#used = 0;
  }
}
