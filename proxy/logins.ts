import type { Clock } from '../base/ports.ts';
import { AddressCount } from './address-count.ts';

/**
 * Limits, for each client address, the connections that have reached a server and not logged in. mysqld has a fixed
 * number of connections and cannot tell a slow client from one that will never log in. A client beyond the limit waits
 * for a slot of its own address.
 */
export class Logins {
  readonly #limits: Readonly<{ addressLoginsMax: number }>;
  readonly #counts = new AddressCount();
  /** The waiting clients of each address, in the order of their arrival. */
  readonly #waiting = new Map<string, Set<() => void>>();

  constructor(limits: Readonly<{ addressLoginsMax: number }>) {
    this.#limits = limits;
  }

  /** Takes a slot, or returns false if `address` has none left. Call end() after the login or the disconnect. */
  begin(address: string): boolean {
    if (this.#counts.of(address) >= this.#limits.addressLoginsMax) return false;
    this.#counts.add(address);
    return true;
  }

  /** Does the same as begin(), but waits for a slot. Returns false if none comes within `ms` or before `hungUp`. */
  async beginWithin(address: string, clock: Clock, ms: number, hungUp: AbortSignal): Promise<boolean> {
    const deadline = clock.now() + ms;
    while (!this.begin(address)) {
      const leftMs = deadline - clock.now();
      if (leftMs <= 0 || hungUp.aborted) return false;
      const { promise, resolve } = Promise.withResolvers<void>();
      const wake = (): void => resolve();
      const giveUp = this.wait(address, wake);
      const cancel = clock.after(leftMs, wake);
      hungUp.addEventListener('abort', wake);
      await promise;
      hungUp.removeEventListener('abort', wake);
      cancel();
      giveUp();
    }
    return true;
  }

  end(address: string): void {
    this.#counts.remove(address);
    const next = this.#waiting.get(address)?.values().next().value;
    if (next === undefined) return;
    this.#leave(address, next);
    next();
  }

  /** Calls `turn` once, when a slot of that address comes free. Returns a function that stops waiting. */
  wait(address: string, turn: () => void): () => void {
    const waiting = this.#waiting.get(address) ?? new Set();
    this.#waiting.set(address, waiting.add(turn));
    return () => this.#leave(address, turn);
  }

  #leave(address: string, turn: () => void): void {
    const waiting = this.#waiting.get(address);
    if (waiting?.delete(turn) === true && waiting.size === 0) this.#waiting.delete(address);
  }

  /** The error message for a client that has waited in vain. */
  refusal(address: string): string {
    const most = this.#limits.addressLoginsMax;
    return `${most} connections from ${address} have not logged in yet (max_logins_per_address)`;
  }
}
