// Decides how many bytes of binlog may be in flight.

/**
 * A renewal waits for the data before it, so that should take no longer than this. Within these limits it is two round
 * trips, because a distant link would otherwise be idle most of the time.
 */
const IN_FLIGHT_MS = { min: 600, max: 800 } as const;
/** After this long without data, the last measurement is useless, because TCP starts slowly again. */
const IDLE_MS = 1_000;
/** This much is allowed before anything is measured. It takes 0.2 s at 10 Mbit/s. */
const BYTES_MIN = 256 * 1024;
const BYTES_MAX = 4 * 1024 * 1024;

/**
 * Allows as many bytes as the receivers have just shown that they can store in IN_FLIGHT_MS. A large transaction thus fills
 * a thin link without costing the lease. On a fast network the first chunk lifts the limit.
 */
export class ByteBudget {
  #bytes = 0;
  #measuredAt = Number.NEGATIVE_INFINITY;

  bytesAt(now: number): number {
    return Math.max(BYTES_MIN, now - this.#measuredAt > IDLE_MS ? 0 : this.#bytes);
  }

  /** `bytes` were in flight at `began`, and the last of them was confirmed at `ended`. */
  measured(bytes: number, began: number, ended: number, roundTripMs = 0): void {
    const inFlightMs = Math.min(IN_FLIGHT_MS.max, Math.max(IN_FLIGHT_MS.min, 2 * roundTripMs));
    this.#bytes = Math.min(BYTES_MAX, (bytes * inFlightMs) / Math.max(1, ended - began));
    this.#measuredAt = ended;
  }
}
