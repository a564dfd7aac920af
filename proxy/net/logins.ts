// Limits the logins in progress of each client address.

import type { MonoMs } from '../../base/brands.ts';
import { FailedLogins } from '../../base/failed-logins.ts';
import type { Clock } from '../../base/ports.ts';
import { AddressCount } from './address-count.ts';

/** The waiting clients of one address, in the order of their arrival, and the time of that address's last login. */
type Queue = { readonly turns: Set<() => void>; movedAt: MonoMs | null };

/** The place of one client in the queue of its address. */
export type QueuePlace = Readonly<{
  /** Returns when a login from that address last succeeded, or else when the client began to wait. */
  movedAt: () => MonoMs;
  leave: () => void;
}>;

/**
 * Limits, for each client address, the connections that have reached a server and not logged in. mysqld has a fixed
 * number of connections and cannot tell a slow client from one that will never log in. A client beyond the limit waits
 * for a slot of its own address. Its wait counts from the last login that succeeded there, so a storm of real clients is
 * only slowed down.
 */
export class Logins {
  /** All ports of a worker share one limit of rate. */
  readonly failed: FailedLogins;
  readonly #limits: Readonly<{ addressLoginsMax: number }>;
  readonly #clock: Clock;
  readonly #counts = new AddressCount();
  readonly #queues = new Map<string, Queue>();

  constructor(limits: Readonly<{ addressLoginsMax: number }>, clock: Clock) {
    this.#limits = limits;
    this.#clock = clock;
    this.failed = new FailedLogins(clock);
  }

  /** How many logins each address may have in progress. */
  get slots(): number {
    return this.#limits.addressLoginsMax;
  }

  isFull(address: string): boolean {
    return this.#counts.of(address) >= this.#limits.addressLoginsMax;
  }

  /** Takes a slot, or returns false if `address` has none left. Call end() after the login or the disconnect. */
  begin(address: string): boolean {
    if (this.isFull(address)) return false;
    this.#counts.add(address);
    return true;
  }

  /** Does the same as begin(), but waits for a slot. Returns false after `hungUp`, or after `ms` without any login. */
  async beginWithin(address: string, ms: number, hungUp: AbortSignal): Promise<boolean> {
    if (this.begin(address)) return true;
    if (hungUp.aborted) return false;
    const { promise, resolve } = Promise.withResolvers<boolean>();
    const place = this.wait(address, this.#clock.now(), () => resolve(this.begin(address)));
    const giveUp = (): void => {
      place.leave();
      resolve(false);
    };
    const onDeadline = (): void => {
      const leftMs = place.movedAt() + ms - this.#clock.now();
      if (leftMs > 0) cancel = this.#clock.after(leftMs, onDeadline);
      else giveUp();
    };
    let cancel = this.#clock.after(ms, onDeadline);
    hungUp.addEventListener('abort', giveUp);
    const hasSlot = await promise;
    hungUp.removeEventListener('abort', giveUp);
    cancel();
    return hasSlot;
  }

  end(address: string, hasLoggedIn: boolean): void {
    this.#counts.remove(address);
    const queue = this.#queues.get(address);
    const next = queue?.turns.values().next().value;
    if (queue === undefined || next === undefined) return;
    if (hasLoggedIn) queue.movedAt = this.#clock.now();
    if (this.isFull(address)) return; // The limit has been lowered.
    this.#leave(address, next);
    next();
  }

  /** Calls `turn` once, when a slot of that address comes free. */
  wait(address: string, since: MonoMs, turn: () => void): QueuePlace {
    const queue = this.#queues.get(address) ?? { turns: new Set(), movedAt: null };
    queue.turns.add(turn);
    this.#queues.set(address, queue);
    return {
      movedAt: () => Math.max(since, queue.movedAt ?? since) as MonoMs,
      leave: () => this.#leave(address, turn),
    };
  }

  #leave(address: string, turn: () => void): void {
    const turns = this.#queues.get(address)?.turns;
    if (turns?.delete(turn) === true && turns.size === 0) this.#queues.delete(address);
  }

  /** The error message for a client that has waited in vain. */
  refusal(address: string): string {
    const most = this.#limits.addressLoginsMax;
    return `${most} connections from ${address} have not logged in yet (max_logins_per_address)`;
  }
}
