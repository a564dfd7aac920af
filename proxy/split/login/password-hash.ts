/** Compares a password with the hash that MySQL stores in mysql.user. */
import { createHash, hash, pbkdf2 } from 'node:crypto';
import { setImmediate as loopTurn } from 'node:timers/promises';
import { promisify } from 'node:util';
import { AUTH_PLUGIN } from '../../../mysql/protocol/auth.ts';
import type { Credentials } from './credentials.ts';

/** `$A$` is SHA-crypt and `$B$` is PBKDF2. The rounds are given in thousands, as hex. The salt is 20 raw bytes. */
const CACHING_SHA2_HASH = /^\$([AB])\$([0-9A-F]{3})\$(.{20})(.+)$/s;
const SHA256_HASH = /^\$5\$(.{20})\$(.{43})$/s;
const SHA256_ROUNDS = 5000;
const PBKDF2_BYTES = 64;
/** The event loop runs after this many rounds, so that other sessions wait for less than a millisecond. */
const ROUNDS_PER_TURN = 250;
const CRYPT_ALPHABET = './0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz';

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

/** The digest of "Unix crypt using SHA-256". MySQL's salt is longer than the 16 bytes that libraries accept. */
async function shaCrypt(password: Buffer, salt: Buffer, rounds: number): Promise<string> {
  const sha256 = (parts: readonly Buffer[]): Buffer => hash('sha256', Buffer.concat(parts), 'buffer');
  const alternate = sha256([password, salt, password]);
  const start = createHash('sha256').update(password).update(salt).update(Buffer.alloc(password.length, alternate));
  for (let bits = password.length; bits > 0; bits >>= 1) start.update(bits & 1 ? alternate : password);
  let digest: Buffer = start.digest();
  const key = Buffer.alloc(password.length, sha256(Array<Buffer>(password.length).fill(password)));
  const spice = Buffer.alloc(salt.length, sha256(Array<Buffer>(16 + digest[0]!).fill(salt)));
  for (let round = 0; round < rounds; round += 1) {
    const middle = [...(round % 3 === 0 ? [] : [spice]), ...(round % 7 === 0 ? [] : [key])];
    digest = sha256(round % 2 === 1 ? [key, ...middle, digest] : [digest, ...middle, key]);
    if ((round + 1) % ROUNDS_PER_TURN === 0) await loopTurn();
  }
  let text = '';
  for (let group = 0; group < 10; group += 1) {
    const byte = (offset: number): number => digest[(group * 21 + offset) % 30]!;
    text += cryptDigits((byte(0) << 16) | (byte(10) << 8) | byte(20), 4);
  }
  return text + cryptDigits((digest[31]! << 8) | digest[30]!, 3);
}

function cryptDigits(value: number, count: number): string {
  return Array.from({ length: count }, (_, place) => CRYPT_ALPHABET[(value >> (6 * place)) & 63]).join('');
}
