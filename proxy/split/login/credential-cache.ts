/** Lets a returning client log in without sending its password. */

import { createCipheriv, createDecipheriv, createHmac, hash, randomBytes } from 'node:crypto';
import { setBounded } from '../../../base/bounded-map.ts';
import { recoverCachingSha2 } from '../../../mysql/protocol/auth.ts';
import type { Credentials } from '../connections/server-connection.ts';

type Entry = Readonly<{ stage2: Buffer; iv: Buffer; sealed: Buffer; tag: Buffer }>;

const USERS_MAX = 1000;
/** An account has two passwords after ALTER USER … RETAIN CURRENT PASSWORD. */
const PASSWORDS_PER_USER = 2;
const sha256 = (bytes: Uint8Array): Buffer => hash('sha256', bytes, 'buffer');

/**
 * Serves the fast path of caching_sha2_password. Like mysqld, it keeps SHA256(SHA256(password)). It also keeps the
 * password, encrypted with a key that is derived from SHA256(password). Only a client's answer to a nonce reveals that
 * value, so the cache alone gives no access. Each worker has its own cache, in memory.
 */
export class CredentialCache {
  readonly #entries = new Map<string, readonly Entry[]>();

  /** Call it after a server has accepted the password. */
  remember(credentials: Credentials): void {
    const { user, password, passwordIsSha1 } = credentials;
    if (password.length === 0 || passwordIsSha1 === true) return;
    const stage1 = sha256(password);
    const stage2 = sha256(stage1);
    const known = this.#entries.get(user)?.find((entry) => entry.stage2.equals(stage2));
    const entries = [known ?? seal(password, stage1, stage2), ...this.#others(user, stage2)];
    stage1.fill(0);
    this.#entries.delete(user);
    setBounded(this.#entries, user, entries.slice(0, PASSWORDS_PER_USER), USERS_MAX);
  }

  /** Returns the password if `response` proves that the client knows it. After null, ask the client for it. */
  recall(user: string, nonce: Uint8Array, response: Uint8Array): Buffer | null {
    for (const entry of this.#entries.get(user) ?? []) {
      const stage1 = recoverCachingSha2(entry.stage2, nonce, response);
      if (stage1 === null) continue;
      const decipher = createDecipheriv('aes-256-gcm', keyOf(stage1), entry.iv);
      decipher.setAuthTag(entry.tag);
      stage1.fill(0);
      return Buffer.concat([decipher.update(entry.sealed), decipher.final()]);
    }
    return null;
  }

  /** A server has refused this password. The user's other passwords stay, so one client's typo affects no other. */
  forget({ user, password }: Credentials): void {
    if (this.#entries.has(user)) this.#entries.set(user, this.#others(user, sha256(sha256(password))));
  }

  #others(user: string, stage2: Buffer): readonly Entry[] {
    return (this.#entries.get(user) ?? []).filter((entry) => !entry.stage2.equals(stage2));
  }
}

function seal(password: Buffer, stage1: Buffer, stage2: Buffer): Entry {
  const iv = randomBytes(12);
  const cipher = createCipheriv('aes-256-gcm', keyOf(stage1), iv);
  const sealed = Buffer.concat([cipher.update(password), cipher.final()]);
  return { stage2, iv, sealed, tag: cipher.getAuthTag() };
}

const keyOf = (stage1: Uint8Array): Buffer => createHmac('sha256', stage1).update('phxsql password at rest').digest();
