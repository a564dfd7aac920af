/** Compares a password with the hash that MySQL stores in mysql.user. */
import { hash, pbkdf2 } from 'node:crypto';
import { setImmediate as loopTurn } from 'node:timers/promises';
import { promisify } from 'node:util';
import { AUTH_PLUGIN } from '../../../mysql/protocol/auth.ts';
import { shaCryptSteps } from '../../../mysql/sha-crypt.ts';
import type { Credentials } from './credentials.ts';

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
