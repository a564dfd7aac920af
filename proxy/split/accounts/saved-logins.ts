/**
 * Guards the logins that the port starts by itself with a client's saved password: at a replica, and at a new master.
 *
 * The password may have been changed since the client logged in, and a replica may not have a new password yet. MySQL
 * would count such a login against FAILED_LOGIN_ATTEMPTS and lock the account. So the port first compares the password
 * with the hash on that server. Where it cannot, or where the account has no such limit, it tries the password once for
 * all sessions that hold it.
 */

import { createHmac, hash, pbkdf2, randomBytes } from 'node:crypto';
import { setImmediate as loopTurn } from 'node:timers/promises';
import { promisify } from 'node:util';
import { setBounded } from '../../../base/bounded-map.ts';
import { ruleHolds } from '../../../base/rules.ts';
import { AUTH_PLUGIN } from '../../../mysql/protocol/auth.ts';
import { parseErr } from '../../../mysql/protocol/result.ts';
import { shaCryptSteps } from '../../../mysql/sha-crypt.ts';
import type { HeaderSource } from '../../net/proxy-header.ts';
import type { Backend } from '../../routing/view.ts';
import { type Credentials, ServerRefused } from '../connections/server-connection.ts';
import { type Account, type AccountLookup, loginNameOf, resultOf } from './account-lookup.ts';
import { LOGIN_ERROR, portError, WRONG_PASSWORD } from './login-errors.ts';

const ENTRIES_MAX = 10_000;

export class SavedLogins {
  readonly #accounts: AccountLookup;
  /** The keys of the maps are HMACs under this secret, so that they hold no password. */
  readonly #secret = randomBytes(32);
  /** Comparing a password with a hash takes thousands of rounds, so the result is kept. */
  readonly #comparisons = new Map<string, Promise<boolean | null>>();
  /** For each password, the ERR packets of the nodes that have refused it. */
  readonly #refusals = new Map<string, Map<number, Buffer>>();
  /** The login in progress that other sessions with the same password and node wait for. */
  readonly #trials = new Map<string, Promise<unknown>>();

  constructor(accounts: AccountLookup) {
    this.#accounts = accounts;
  }

  /** Call it before dialling `target`. Rejects with ServerRefused if the login would fail, or with MYSQL_DOWN. */
  async check(
    target: Backend,
    session: Readonly<{ credentials: Credentials; charset: number; client: HeaderSource }>,
  ): Promise<void> {
    const { credentials, client } = session;
    const judgement = await this.#accounts.judge(target, loginNameOf(session), client.address);
    if (judgement.refusal !== null) throw new ServerRefused(`log in at node ${target.node}`, judgement.refusal);
    if (!ruleHolds('saved-password-is-checked')) return;
    const account = resultOf(judgement);
    const obstacle = account === 'unknown' ? null : await this.#obstacle(account, credentials);
    const refusals = this.#refusals.get(this.#key(credentials));
    if (obstacle === '') refusals?.delete(target.node);
    const err = obstacle ? portError(LOGIN_ERROR.ACCESS_DENIED, '28000', obstacle) : refusals?.get(target.node);
    if (err !== undefined) throw new ServerRefused(`log in at node ${target.node}`, err);
  }

  /** Runs `login`, unless the node refuses the same password to another session first. Returns an ERR or null. */
  async attempt(node: number, credentials: Credentials, login: () => Promise<Buffer | null>): Promise<Buffer | null> {
    if (!ruleHolds('saved-password-is-checked')) return login();
    const key = this.#key(credentials);
    const trialKey = `${node} ${key}`;
    const trial = this.#trials.get(trialKey);
    if (trial !== undefined) await trial;
    const known = this.#refusals.get(key)?.get(node);
    if (known !== undefined) return known;
    const result = login().then((refused) => {
      if (refused !== null && WRONG_PASSWORD.has(parseErr(refused).errno)) {
        setBounded(this.#refusals, key, (this.#refusals.get(key) ?? new Map()).set(node, refused), ENTRIES_MAX);
      }
      return refused;
    });
    if (trial === undefined) {
      const over = (): boolean => this.#trials.delete(trialKey);
      this.#trials.set(trialKey, result.then(over, over));
    }
    return result;
  }

  /** A client has just logged in with this password, so it is worth another try on every node. */
  accepted(credentials: Credentials): void {
    if (this.#refusals.size > 0) this.#refusals.delete(this.#key(credentials));
  }

  /** Returns why the server would refuse the login, '' if it would accept it, or null if that cannot be told. */
  async #obstacle(account: Account | 'none', credentials: Credentials): Promise<string | null> {
    if (account === 'none') return `no account of user '${credentials.user}' matches the address of this proxy`;
    const name = `account '${account.user}'@'${account.host}'`;
    if (account.locked) return `${name} is locked`;
    if (account.expired) return `the password of ${name} has expired`;
    if (account.requires === 'certificate') return `${name} requires a client certificate`;
    if (credentials.overTls !== true && (account.requires === 'tls' || account.serverRequiresTls)) {
      return `${name} must connect with TLS`;
    }
    // A comparison costs more than the login itself, which adds up to minutes with thousands of accounts.
    if (!account.countsFailures && !this.#refusals.get(this.#key(credentials))?.size) return null;
    const matches = await Promise.all(account.hashes.map((hash) => this.#compare(account.plugin, hash, credentials)));
    if (matches.includes(true)) return '';
    return matches.includes(null) ? null : `the password of ${name} is not the one that this session logged in with`;
  }

  #compare(plugin: string, hash: string, credentials: Credentials): Promise<boolean | null> {
    const key = `${this.#key(credentials)} ${plugin} ${hash}`;
    const known = this.#comparisons.get(key);
    if (known !== undefined) return known;
    // The session may end and erase its password while other sessions wait for this result.
    const password = Buffer.from(credentials.password);
    const result = matchesHash(plugin, hash, { ...credentials, password }).finally(() => password.fill(0));
    setBounded(this.#comparisons, key, result, ENTRIES_MAX);
    return result;
  }

  #key({ user, password }: Credentials): string {
    return createHmac('sha256', this.#secret).update(`${user}\0`).update(password).digest('base64');
  }
}

/** `$A$` is SHA-crypt and `$B$` is PBKDF2. The rounds are given in thousands, as hex. The salt is 20 raw bytes. */
const CACHING_SHA2_HASH = /^\$([AB])\$([0-9A-F]{3})\$(.{20})(.+)$/s;
const SHA256_HASH = /^\$5\$(.{20})\$(.{43})$/s;
const SHA256_ROUNDS = 5000;
const PBKDF2_BYTES = 64;

/** Returns null if the plugin or the format of the hash is unknown. `stored` has one character for each byte. */
export async function matchesHash(plugin: string, stored: string, credentials: Credentials): Promise<boolean | null> {
  const { password, passwordIsSha1 = false } = credentials;
  if (!Object.values<string>(AUTH_PLUGIN).includes(plugin)) return null;
  if (stored === '' || password.length === 0) return stored === '' && password.length === 0;
  if (plugin === AUTH_PLUGIN.NATIVE) {
    return stored === `*${hash('sha1', passwordIsSha1 ? password : hash('sha1', password, 'buffer')).toUpperCase()}`;
  }
  if (passwordIsSha1) return false;
  if (plugin === AUTH_PLUGIN.SHA256) {
    const [, salt, digest] = SHA256_HASH.exec(stored) ?? [];
    if (salt === undefined) return null;
    return digest === (await shaCrypt(password, Buffer.from(salt, 'latin1'), SHA256_ROUNDS));
  }
  const [, format, thousands = '', saltText = '', digest] = CACHING_SHA2_HASH.exec(stored) ?? [];
  const salt = Buffer.from(saltText, 'latin1');
  const rounds = Number.parseInt(thousands, 16) * 1000;
  if (format === undefined || rounds === 0) return null;
  if (format === 'A') return digest === (await shaCrypt(password, salt, rounds));
  return digest === (await promisify(pbkdf2)(password, salt, rounds, PBKDF2_BYTES, 'sha512')).toString('base64');
}

/** Lets the event loop run between the steps, so that other sessions do not wait for the whole hash. */
async function shaCrypt(password: Buffer, salt: Buffer, rounds: number): Promise<string> {
  const steps = shaCryptSteps(password, salt, rounds);
  for (;;) {
    const { done, value } = steps.next();
    if (done === true) return value;
    await loopTurn();
  }
}
