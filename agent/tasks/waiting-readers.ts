/**
 * Batches pause for this long after the last wait. The pause doubles each time that readers come back soon after one.
 */
const PAUSE_MS_MIN = 1_000;
const PAUSE_MS_MAX = 32_000;
/** Readers that come back within this time count as regular ones. */
const SOON_MS = 1_500;
/** Waits since an older count may be long over. */
const COUNT_AGE_MS_MAX = 1_000;

/**
 * Decides from mysqld's count of waits for GTIDs whether batches should pause, so that each commit shows as soon as it
 * is applied.
 */
export class WaitingReaders {
  #count = 0;
  #countedAt = Number.NEGATIVE_INFINITY;
  #pauseMs = PAUSE_MS_MIN;
  #until = Number.NEGATIVE_INFINITY;

  wait(now: number): boolean {
    return now < this.#until;
  }

  counted(count: number, now: number): void {
    const waited = count > this.#count && now - this.#countedAt <= COUNT_AGE_MS_MAX;
    this.#count = count;
    this.#countedAt = now;
    if (!waited) return;
    if (!this.wait(now)) {
      this.#pauseMs = now - this.#until < SOON_MS ? Math.min(2 * this.#pauseMs, PAUSE_MS_MAX) : PAUSE_MS_MIN;
    }
    this.#until = now + this.#pauseMs;
  }
}
