// Decides how many bytes of binlog may be in flight.

import { APPEND_BYTES_MAX, CHUNK_BYTES } from './dump-reader.ts';

/** A renewal waits for the appends before it, so they should take no longer than this. It exceeds any round trip. */
const IN_FLIGHT_MS = 600;
/** After this long without an append, the last measurement is useless, because TCP starts slowly again. */
const IDLE_MS = 1_000;
const BYTES_MAX = 2 * APPEND_BYTES_MAX;

/**
 * Allows as many bytes as the majority has just shown that it can store in IN_FLIGHT_MS. A large transaction thus fills
 * a thin link without costing the lease. On a fast network the first chunk lifts the limit.
 */
export class ByteBudget {
  #bytes = 0;
  #measuredAt = Number.NEGATIVE_INFINITY;

  bytesAt(now: number): number {
    return Math.max(CHUNK_BYTES, now - this.#measuredAt > IDLE_MS ? 0 : this.#bytes);
  }

  /** `bytes` were in flight at `began`, and the last of them was applied at `ended`. */
  measured(bytes: number, began: number, ended: number): void {
    this.#bytes = Math.min(BYTES_MAX, (bytes * IN_FLIGHT_MS) / Math.max(1, ended - began));
    this.#measuredAt = ended;
  }
}
