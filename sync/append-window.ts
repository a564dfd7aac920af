// Decides how many appends may be in flight.

/** About the processor time that one append costs all nodes together. Appends that come faster only queue for it. */
const APPEND_COST_MS = 2.5;
/** The remembered time is at least this, because multiplying 0 by FORGETTING would never raise it. */
const SHORTEST_MS_MIN = 1;
/** This many appends cover a round trip of about 80 ms. On a slower network, commits collect and leave together. */
export const WINDOW_MAX = 32;
/** The remembered time grows by this factor with each append, so that it follows a network that has become slower. */
const FORGETTING = 1.02;

/**
 * The window covers the time of an append, so that a commit need not wait for the round trip of the one before. It is
 * small on a fast network, where more appends would cost processor time and save no waiting. While it is full, commits
 * collect and leave together.
 *
 * Only the shortest recent append counts. The others include time in queues, which a larger window would lengthen.
 * When the processors are short, even that one is slow. The network's round trip therefore limits the window too.
 */
export class AppendWindow {
  #shortestMs = Number.POSITIVE_INFINITY;
  #size = 1;

  /** It is 1 until an append has been applied, so the first append of a stream is alone. */
  get size(): number {
    return this.#size;
  }

  measured(appendMs: number, majorityTripMs: number = Number.POSITIVE_INFINITY): void {
    this.#shortestMs = Math.max(SHORTEST_MS_MIN, Math.min(appendMs, this.#shortestMs * FORGETTING));
    const coveredMs = Math.min(this.#shortestMs, majorityTripMs + APPEND_COST_MS);
    this.#size = Math.min(WINDOW_MAX, 1 + Math.floor(coveredMs / APPEND_COST_MS));
  }
}
