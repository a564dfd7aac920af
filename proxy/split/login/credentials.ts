import { createCipheriv, createDecipheriv, createHash, createHmac, randomBytes } from 'node:crypto';
import { recoverCachingSha2 } from '../../../mysql/protocol/auth.ts';

/** Who a client is, for logging in to servers in its name. The bytes are overwritten when the session ends. */
export type Credentials = Readonly<{ user: string; password: Buffer }>;

type Entry = Readonly<{ stage2: Buffer; iv: Buffer; sealed: Buffer; tag: Buffer }>;

const ENTRIES_MAX = 1000;
const sha256 = (bytes: Uint8Array): Buffer => createHash('sha256').update(bytes).digest();

/**
 * What lets a client that has logged in here before do it again without handing over its password: SHA256(SHA256(password)), as mysqld
 * keeps it, and the password, encrypted with a key that follows from SHA256(password). That one only a client can give, by its
 * answer to a nonce; what lies here alone opens nothing. One worker's, in memory only.
 */
export class CredentialCache {
  readonly #entries = new Map<string, Entry>();

  /** After a server took them. */
  remember({ user, password }: Credentials): void {
    if (password.length === 0) return;
    const stage1 = sha256(password);
    const iv = randomBytes(12);
    const cipher = createCipheriv('aes-256-gcm', keyOf(stage1), iv);
    const sealed = Buffer.concat([cipher.update(password), cipher.final()]);
    this.#entries.delete(user);
    this.#entries.set(user, { stage2: sha256(stage1), iv, sealed, tag: cipher.getAuthTag() });
    stage1.fill(0);
    const oldest = this.#entries.keys().next();
    if (this.#entries.size > ENTRIES_MAX && oldest.done !== true) this.#entries.delete(oldest.value);
  }

  /** The password, if `response` answers `nonce` as who knows it would; null: ask the client for it. */
  recall(user: string, nonce: Uint8Array, response: Uint8Array): Buffer | null {
    const entry = this.#entries.get(user);
    if (entry === undefined) return null;
    const stage1 = recoverCachingSha2(entry.stage2, nonce, response);
    if (stage1 === null) return null;
    const decipher = createDecipheriv('aes-256-gcm', keyOf(stage1), entry.iv);
    decipher.setAuthTag(entry.tag);
    stage1.fill(0);
    return Buffer.concat([decipher.update(entry.sealed), decipher.final()]);
  }

  /** A server did not take them any more. */
  forget(user: string): void {
    this.#entries.delete(user);
  }
}

const keyOf = (stage1: Uint8Array): Buffer => createHmac('sha256', stage1).update('phxsql password at rest').digest();
