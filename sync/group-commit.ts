// Group commit: delays an append briefly so that it can carry more transactions.

export const DEFAULT_GROUP_COMMIT_MS = 8;

/** An append is sent once this share of the sessions has committed again. The rest keep mysqld busy meanwhile. */
const SHARE = 0.75;
/** An append waits for those sessions at most as long as this many appends take. */
const ROUNDS_MAX = 2;
/** The weight of the newest append in the average of their durations. */
const NEWEST_WEIGHT = 0.125;
/** An append of this size gains nothing from growing. */
export const GROUP_BYTES_MAX = 128 * 1024;

/**
 * Decides how long the next append waits for more commits. An append costs every node about the same whether it carries
 * one small transaction or fifty, and the sessions that were just acknowledged usually commit again soon. A lone
 * session never waits.
 */
export class GroupCommit {
  #roundMs: number | null = null;
  #wanted = 0;
  #until = Number.NEGATIVE_INFINITY;

  /** An append has taken `roundMs`. `sessions` counts its transactions and those that arrived meanwhile. */
  appended(sessions: number, roundMs: number, now: number, waitMsMax: number): void {
    const bounded = Math.min(roundMs, waitMsMax);
    this.#roundMs = this.#roundMs === null ? bounded : this.#roundMs + NEWEST_WEIGHT * (bounded - this.#roundMs);
    this.#wanted = Math.ceil(SHARE * sessions);
    this.#until = now + Math.min(ROUNDS_MAX * this.#roundMs, waitMsMax);
  }

  /** Returns how much longer an append of these transactions should wait; 0 if it should be sent now. */
  waitMs(transactions: number, bytes: number, now: number): number {
    if (transactions >= this.#wanted || bytes >= GROUP_BYTES_MAX) return 0;
    return Math.max(0, this.#until - now);
  }
}
