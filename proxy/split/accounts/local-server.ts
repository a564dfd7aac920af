/**
 * Decides whether a client without TLS may reach the mysqld of this host without TLS too. Such bytes never leave the
 * kernel, and TLS would cost more than the rest of a login. But TLS also proves who listens on mysqld's port, so the
 * port's own connection, which always has TLS, gives that proof in its place.
 */

import { PhxError } from '../../../base/errors.ts';
import type { Clock } from '../../../base/ports.ts';
import { ALLOWS_LOGIN, HAS_FOREIGN_PLUGIN } from '../../../mysql/account-match.ts';
import type { Backend } from '../../routing/view.ts';
import type { BackendSession } from '../connections/backend-session.ts';
import type { AccountLookup } from './account-lookup.ts';

/** A foreign plugin may ask for the password in clear text, so a server with such an account returns no keys. */
const KEYS_SQL = `SELECT VARIABLE_VALUE FROM performance_schema.global_status
  WHERE VARIABLE_NAME IN ('Caching_sha2_password_rsa_public_key', 'Rsa_public_key')
  AND NOT EXISTS (SELECT 1 FROM mysql.user WHERE ${ALLOWS_LOGIN} AND ${HAS_FOREIGN_PLUGIN}) LIMIT 2`;
/** A status variable is empty if the server has no key, and is cut short if the key is very long. */
const END_OF_KEY = '-----END PUBLIC KEY-----';
/** The server is asked again after this time, because its accounts may have changed. */
const KNOWN_MS = 10_000;

/** While `witness` is open, the process that has told the keys is alive, and so no other has taken its port. */
type Known = Readonly<{ keys: readonly string[]; until: number; witness: BackendSession | null }>;

export class LocalServer {
  readonly #accounts: AccountLookup;
  readonly #clock: Clock;
  readonly #byNode = new Map<number, Known>();

  constructor(accounts: AccountLookup, clock: Clock) {
    this.#accounts = accounts;
    this.#clock = clock;
  }

  /** Returns the RSA keys with which a password for `target` may be encrypted. Without any, the login needs TLS. */
  async keysOf(target: Backend): Promise<readonly string[]> {
    let known = this.#byNode.get(target.node);
    if (known === undefined || this.#clock.now() >= known.until || (known.keys.length > 0 && !isWitnessed(known))) {
      known = await this.#ask(target);
      this.#byNode.set(target.node, known);
    }
    return isWitnessed(known) ? known.keys : [];
  }

  async #ask(target: Backend): Promise<Known> {
    const rows = await this.#accounts.watch(target, KEYS_SQL).catch((error: unknown) => {
      if (!(error instanceof PhxError)) throw error;
      return null;
    });
    const keys = (rows ?? []).map(([key]) => key?.trim() ?? '');
    return {
      keys: keys.every((key) => key.endsWith(END_OF_KEY)) ? keys : [],
      until: this.#clock.now() + KNOWN_MS,
      witness: this.#accounts.sessionAt(target),
    };
  }
}

const isWitnessed = ({ witness }: Known): boolean => witness?.lost === null && witness.connection.secure;
