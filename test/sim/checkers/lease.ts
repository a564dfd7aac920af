import { type Check, checkOf } from './check.ts';

const check: Check = checkOf('lease');

/** `renewal` names the newest lease that the node has applied. With `mayTakeOver`, it counts that lease as over. */
export type LeaseClaim = Readonly<{
  node: number;
  epoch: number;
  remainingMs: number;
  renewal: number;
  mayTakeOver: boolean;
}>;

/**
 * Checks that at most one node claims to hold the lease at any moment of true time. No node may count a lease as over
 * while its holder claims it either, although an election would mostly take long enough to hide that.
 */
export class LeaseChecker {
  #looks = 0;
  #held = 0;

  /** Takes the current claims of all live nodes. A frozen node claims nothing until it thaws. */
  poll(claims: readonly LeaseClaim[]): void {
    this.#looks += 1;
    const holders = claims.filter(({ remainingMs }) => remainingMs > 0);
    const [holder] = holders;
    if (holder === undefined) return;
    this.#held += 1;
    check(
      holders.length === 1,
      () =>
        `two lease holders: ${holders.map((h) => `node ${h.node} of epoch ${h.epoch} for ${h.remainingMs.toFixed(0)} ms`).join(', ')}`,
    );
    const early = claims.find(
      (each) => each.mayTakeOver && each.epoch === holder.epoch && each.renewal >= holder.renewal,
    );
    check(
      early === undefined,
      () => `node ${early?.node} may take over, but node ${holder.node} has the lease for ${holder.remainingMs} ms`,
    );
  }

  /** The fraction of checks that found a lease holder. */
  get heldShare(): number {
    return this.#looks === 0 ? 0 : this.#held / this.#looks;
  }
}
