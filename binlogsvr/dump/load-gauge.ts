import { BLOCK_TRANSACTIONS } from '../../mysql/gtid/batch-gtids.ts';

/** Transactions are held back only while a block fills within this time, which takes 170 of them a second. */
export const BLOCK_MS_MAX = 100;
/** The load is over when nothing has arrived for this long. */
export const SILENCE_MS_MAX = 45;

/** Tells whether row transactions arrive fast enough that waiting for a batch pays. */
export class LoadGauge {
  #since = Number.NEGATIVE_INFINITY;
  #arrivedAt = Number.NEGATIVE_INFINITY;
  #count = 0;
  #loaded = false;

  /** `arrived` transactions have come since the last call. Returns whether the stream is under load now. */
  update(arrived: number, now: number): boolean {
    this.#count += arrived;
    const elapsed = now - this.#since;
    if (this.#count >= BLOCK_TRANSACTIONS || elapsed > BLOCK_MS_MAX) {
      this.#loaded = this.#count * BLOCK_MS_MAX >= elapsed * BLOCK_TRANSACTIONS;
      this.#since = now;
      this.#count = 0;
    }
    if (arrived > 0) this.#arrivedAt = now;
    else if (now - this.#arrivedAt > SILENCE_MS_MAX) this.#loaded = false;
    return this.#loaded;
  }
}
