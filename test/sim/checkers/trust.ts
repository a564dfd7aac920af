// Checks invariant I9 against the data that the nodes really have, without asking the product whom it trusts.

import type { Variant } from '../mysqld/storage/engine.ts';
import { type Check, checkOf } from './check.ts';

const check: Check = checkOf('trust');
/** The election's limit is 30 s, on a clock that may run fast. */
const LIMIT_MS = 28_000;

export class TrustChecker {
  /** The data of the nodes that the log knows to differ, as long as it is the data that was compared. */
  readonly #compared = new Map<number, Variant>();
  readonly #named = new Set<number>();
  /** The donors that an operator has chosen for each node. */
  readonly #ordered = new Map<number, readonly number[]>();
  readonly #setAside = new Map<number, Variant>();
  /** Once wrong data has rightly become the master's, the cluster may come to trust it. */
  #wrongHasLed = false;

  compared(node: number, variant: Variant): void {
    this.#compared.set(node, variant);
  }

  forget(node: number): void {
    this.#compared.delete(node);
    this.#setAside.delete(node);
  }

  namedAsSuccessor(node: number): void {
    this.#named.add(node);
  }

  orderedRepair(node: number, from: number): void {
    this.#ordered.set(node, [...(this.#ordered.get(node) ?? []), from]);
  }

  /** `waitedMs` is the time since the last master's term began. */
  becameMaster(node: number, isSwitchover: boolean, waitedMs: number, electable: readonly number[]): void {
    if (this.#wrongHasLed || this.#compared.get(node) !== 'wrong') return;
    this.#wrongHasLed = true;
    const right = electable.filter((each) => this.#compared.get(each) === 'right');
    check(
      right.length === 0 || (isSwitchover ? this.#named.has(node) : waitedMs >= LIMIT_MS),
      () => `node ${node} is known to be wrong, and became master after ${Math.round(waitedMs)} ms beside ${right}`,
    );
  }

  setAside(node: number, variant: Variant): void {
    if (this.#compared.get(node) === variant) this.#setAside.set(node, variant);
  }

  cloned(node: number, donor: number, variant: Variant): void {
    if ((this.#setAside.get(node) ?? variant) === variant) return;
    check(
      this.#compared.get(donor) !== variant || this.#ordered.get(node)?.includes(donor) === true,
      () => `node ${node} replaced its data with the ${variant} data of node ${donor}, which no operator has chosen`,
    );
    this.forget(node);
  }
}
