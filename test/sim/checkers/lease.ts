import { type Check, checkOf } from './check.ts';

const check: Check = checkOf('lease');

export type LeaseClaim = Readonly<{ node: number; epoch: number; remainingMs: number }>;

/** Checks that at most one node claims to hold the lease at any moment of true time. */
export class LeaseChecker {
  #looks = 0;
  #held = 0;

  /** Takes the current claims of all live nodes. A frozen node claims nothing until it thaws. */
  poll(claims: readonly LeaseClaim[]): void {
    this.#looks += 1;
    const holders = claims.filter(({ remainingMs }) => remainingMs > 0);
    if (holders.length > 0) this.#held += 1;
    check(
      holders.length <= 1,
      () =>
        `two lease holders: ${holders.map((h) => `node ${h.node} of epoch ${h.epoch} for ${h.remainingMs.toFixed(0)} ms`).join(', ')}`,
    );
  }

  /** The fraction of checks that found a lease holder. */
  get heldShare(): number {
    return this.#looks === 0 ? 0 : this.#held / this.#looks;
  }
}
