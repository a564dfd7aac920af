// Asks mysqld which of the sessions with TLS have finished their login.

import type { Clock } from '../../base/ports.ts';
import type { Logins } from '../net/logins.ts';
import type { SessionStates } from '../routing/session-states.ts';

/** mysqld looks this many sessions up one by one. For more it would read all its threads. */
const ASKED_MAX = 32;
/** An address without a free slot is asked about this often, however few of its logins may have finished. */
const FULL_EVERY_MS = 50;

/** A session whose login may have ended with the server's last answer. */
export type UnseenLogin = Readonly<{ address: string; node: number; connectionId: number; confirm: () => void }>;

/**
 * Inside TLS, a successful login followed by silence looks like a login that waits for its client. So an idle pool would
 * keep all login slots of its address. mysqld knows the difference, because it lists a session only once it has accepted
 * the password.
 *
 * It is asked only while an address is short of slots, about many sessions at once, and at most once for each of its
 * answers to a client. So a client that never logs in causes only a few questions.
 */
export class LoginChecks {
  readonly #logins: Logins;
  readonly #states: Pick<SessionStates, 'of'>;
  readonly #clock: Clock;
  readonly #unasked = new Map<string, Set<UnseenLogin>>();
  /** The addresses about which a question is under way. */
  readonly #asking = new Set<string>();
  #cancelTimer: (() => void) | null = null;

  constructor(logins: Logins, states: Pick<SessionStates, 'of'>, clock: Clock) {
    this.#logins = logins;
    this.#states = states;
    this.#clock = clock;
  }

  /** Call this after each answer of the server, until the login is confirmed. */
  add(login: UnseenLogin): void {
    const { address } = login;
    this.#unasked.set(address, (this.#unasked.get(address) ?? new Set()).add(login));
    this.#askIfMany(address);
    this.#cancelTimer ??= this.#clock.after(FULL_EVERY_MS, () => this.#askAboutFullAddresses());
  }

  delete(login: UnseenLogin): void {
    const unasked = this.#unasked.get(login.address);
    if (unasked?.delete(login) !== true || unasked.size > 0) return;
    this.#unasked.delete(login.address);
    if (this.#unasked.size > 0) return;
    this.#cancelTimer?.();
    this.#cancelTimer = null;
  }

  /** The other half of the slots keeps the pool going until the answer comes. */
  #askIfMany(address: string): void {
    if ((this.#unasked.get(address)?.size ?? 0) >= this.#logins.slots / 2) void this.#ask(address);
  }

  #askAboutFullAddresses(): void {
    this.#cancelTimer = this.#clock.after(FULL_EVERY_MS, () => this.#askAboutFullAddresses());
    for (const address of this.#unasked.keys()) if (this.#logins.isFull(address)) void this.#ask(address);
  }

  async #ask(address: string): Promise<void> {
    if (this.#asking.has(address)) return;
    this.#asking.add(address);
    const asked = [...(this.#unasked.get(address) ?? [])].slice(0, ASKED_MAX);
    await Promise.all(
      asked.map(async (login) => {
        this.delete(login);
        if ((await this.#states.of(login.node, login.connectionId)) !== 'unknown') login.confirm();
      }),
    );
    this.#asking.delete(address);
    this.#askIfMany(address);
  }
}
