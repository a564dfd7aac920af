/** Decides when the proof may work. A switchover that waits for it ignores this. It does no I/O. */

/** A migration takes at most this share of the check's time, so that the pass goes on. */
const SHARE = 1 / 2;
/** The proof may use its share of this much time in advance, so that a few statements in a row need not wait. */
const ADVANCE_MS = 60_000;
/** It takes no advance until DDL has paused for this long, so that it does not slow a migration. */
export const QUIET_MS = 300;

export class ProofPace {
  #restsUntil = 0;
  #quietAt = 0;

  defined(now: number): void {
    this.#quietAt = now + QUIET_MS;
  }

  isDue(now: number): boolean {
    return now >= this.#restsUntil - (now >= this.#quietAt ? ADVANCE_MS : 0);
  }

  /** Takes a round that began at `now`, and has used up the check's share of `stretchedMs`. */
  charge(now: number, stretchedMs: number): void {
    this.#restsUntil = Math.max(this.#restsUntil, now) + stretchedMs / SHARE;
  }
}
