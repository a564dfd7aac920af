// Logs the logins that have failed, with the address of the client, which mysqld does not know.

import { networkOf } from './connections-by-subnet.ts';
import type { Clock, Logger } from './ports.ts';

/** `user` and `errno` are missing if the login was inside TLS that the proxy has only relayed. */
export type FailedLogin = Readonly<{ address: string; user?: string; errno?: number; reason: string }>;

const PERIOD_MS = 10_000;
/** The limits for each period. One address cannot use up the lines of the others. */
const LINES_MAX = 200;
const ADDRESS_LINES_MAX = 20;
const USER_CHARS_MAX = 64;

export class FailedLogins {
  readonly #clock: Clock;
  readonly #linesByAddress = new Map<string, number>();
  #lines = 0;
  #leftOut = 0;
  #periodEndsAt = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  note(log: Logger, login: FailedLogin): void {
    const now = this.#clock.now();
    if (now >= this.#periodEndsAt) {
      this.#periodEndsAt = now + PERIOD_MS;
      this.#linesByAddress.clear();
      this.#lines = 0;
    }
    const network = networkOf(login.address);
    const lines = this.#linesByAddress.get(network) ?? 0;
    if (lines < ADDRESS_LINES_MAX && this.#lines < LINES_MAX) {
      this.#linesByAddress.set(network, lines + 1);
      this.#lines += 1;
      log.warn('a login failed', { ...login, user: login.user?.slice(0, USER_CHARS_MAX) });
      return;
    }
    this.#leftOut += 1;
    if (this.#leftOut > 1) return;
    this.#clock.after(this.#periodEndsAt - now, () => {
      log.warn('more logins failed than are logged', { count: this.#leftOut });
      this.#leftOut = 0;
    });
  }
}
