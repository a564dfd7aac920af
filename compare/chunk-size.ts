/** Decides how many rows the next chunk of a table has. */

/** A server works on a chunk for about this long, unless a node is far away. */
const WORK_MS = 50;
/** Then a chunk lasts for this many round trips, so that most of the time still goes to reading. */
const ROUND_TRIPS = 4;
const WORK_MS_MAX = 400;

/** These numbers are for WORK_MS. */
const ROWS_FIRST = 1_000;
const ROWS_MAX = 40_000;
/** Smaller chunks would not relieve a busy server, because each statement has a cost of its own. */
const ROWS_MIN = 100;
/** Each statement looks into every partition, once for each range of keys. */
const ROWS_PER_PARTITION_MIN = 20;

export class ChunkSize {
  /** The rows that the slowest server reads in WORK_MS. */
  #pace = ROWS_FIRST;
  /** A chunk that has reached its time limit lowers this. */
  #ceiling = Number.POSITIVE_INFINITY;
  #rows = ROWS_FIRST;

  /** `roundTripMs` is that of the farthest node. */
  next(roundTripMs: number, partitions: number): number {
    const workMs = Math.min(WORK_MS_MAX, Math.max(WORK_MS, roundTripMs * ROUND_TRIPS));
    const wanted = Math.max((this.#pace * workMs) / WORK_MS, ROWS_MIN, partitions * ROWS_PER_PARTITION_MIN);
    this.#rows = Math.ceil(Math.min(wanted, this.#ceiling));
    return this.#rows;
  }

  /** `workMs` is how long the slowest server has worked on the last chunk, without the time on the network. */
  took(workMs: number): void {
    const measured = (this.#rows * WORK_MS) / Math.max(1, workMs);
    this.#pace = Math.min(ROWS_MAX, this.#pace * 4, Math.max(this.#pace / 2, measured));
    this.#ceiling *= 1.1;
  }

  timedOut(): void {
    this.#ceiling = Math.ceil(this.#rows / 20);
  }
}
