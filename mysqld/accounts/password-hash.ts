/**
 * The password hashes of caching_sha2_password, as mysql.user stores them: `$A$005$`, 20 bytes of salt, and the
 * SHA-256 variant of the Unix crypt function with 5,000 rounds.
 *
 * The agent needs them to check and repair its accounts in the grant tables. An account that is created from a hash
 * also passes any password policy, which the cluster's hexadecimal passwords would not.
 */
import { shaCrypt, shaCryptSteps } from '../../mysql/sha-crypt.ts';

export const SALT_BYTES = 20;
const FORMAT = /^\$A\$([0-9A-F]{3})\$([\s\S]{20})([./0-9A-Za-z]{43})$/;

/** `salt` is SALT_BYTES ASCII characters other than `$` and NUL. */
export function passwordHash(password: string, salt: string): string {
  return `$A$005$${salt}${crypt(password, salt, 5000)}`;
}

export function hashMatches(hash: string, password: string): boolean {
  const [, thousands, salt, digest] = FORMAT.exec(hash) ?? [];
  if (thousands === undefined || salt === undefined) return false;
  return crypt(password, salt, 1000 * Number.parseInt(thousands, 16)) === digest;
}

/** Does the same, but awaits `pause` between short steps, so that the caller's timers can run. */
export async function hashMatchesInSteps(hash: string, password: string, pause: () => Promise<void>): Promise<boolean> {
  const [, thousands, salt, digest] = FORMAT.exec(hash) ?? [];
  if (thousands === undefined || salt === undefined) return false;
  const steps = shaCryptSteps(Buffer.from(password), Buffer.from(salt), 1000 * Number.parseInt(thousands, 16));
  for (; ; await pause()) {
    const { done, value } = steps.next();
    if (done === true) return value === digest;
  }
}

function crypt(password: string, salt: string, rounds: number): string {
  return shaCrypt(Buffer.from(password), Buffer.from(salt), rounds);
}
