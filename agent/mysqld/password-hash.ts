/**
 * The password hashes of caching_sha2_password, as mysql.user stores them: `$A$005$`, 20 bytes of salt, and the
 * SHA-256 variant of the Unix crypt function with 5,000 rounds.
 *
 * The agent needs them to check and repair its accounts in the grant tables. An account that is created from a hash
 * also passes any password policy, which the cluster's hexadecimal passwords would not.
 */
import { createHash } from 'node:crypto';

export const SALT_BYTES = 20;
const FORMAT = /^\$A\$([0-9A-F]{3})\$([\s\S]{20})([./0-9A-Za-z]{43})$/;
const ALPHABET = './0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz';
/** The order in which crypt encodes the bytes of the digest, three at a time. */
const BYTE_GROUPS = [
  ...[
    [0, 10, 20],
    [21, 1, 11],
    [12, 22, 2],
    [3, 13, 23],
    [24, 4, 14],
    [15, 25, 5],
  ],
  ...[
    [6, 16, 26],
    [27, 7, 17],
    [18, 28, 8],
    [9, 19, 29],
    [31, 30],
  ],
];

/** `salt` is SALT_BYTES ASCII characters other than `$` and NUL. */
export function passwordHash(password: string, salt: string): string {
  return `$A$005$${salt}${crypt(password, salt, 5000)}`;
}

export function hashMatches(hash: string, password: string): boolean {
  const [, thousands, salt, digest] = FORMAT.exec(hash) ?? [];
  if (thousands === undefined || salt === undefined) return false;
  return crypt(password, salt, 1000 * Number.parseInt(thousands, 16)) === digest;
}

function sha256(parts: readonly Buffer[]): Buffer {
  const hash = createHash('sha256');
  for (const part of parts) hash.update(part);
  return hash.digest();
}

const repeated = (bytes: Buffer, times: number): readonly Buffer[] => Array.from({ length: times }, () => bytes);

function crypt(passwordText: string, saltText: string, rounds: number): string {
  const [password, salt] = [Buffer.from(passwordText), Buffer.from(saltText)];
  const alternate = sha256([password, salt, password]);
  const first: Buffer[] = [password, salt, Buffer.alloc(password.length, alternate)];
  for (let bits = password.length; bits > 0; bits >>= 1) first.push(bits % 2 === 1 ? alternate : password);
  let digest = sha256(first);
  const passwordMix = Buffer.alloc(password.length, sha256(repeated(password, password.length)));
  const saltMix = Buffer.alloc(salt.length, sha256(repeated(salt, 16 + digest.readUInt8(0))));
  for (let round = 0; round < rounds; round += 1) {
    const middle = [...(round % 3 === 0 ? [] : [saltMix]), ...(round % 7 === 0 ? [] : [passwordMix])];
    digest = sha256(round % 2 === 1 ? [passwordMix, ...middle, digest] : [digest, ...middle, passwordMix]);
  }
  return BYTE_GROUPS.map((group) => {
    const value = group.reduce((sum, at) => sum * 256 + digest.readUInt8(at), 0);
    return Array.from({ length: group.length + 1 }, (_, i) => ALPHABET[(value >> (6 * i)) & 63]).join('');
  }).join('');
}
