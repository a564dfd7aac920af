import { createHash, timingSafeEqual } from 'node:crypto';

/** Authentication plugins this code speaks. */
export const AUTH_PLUGIN = {
  CACHING_SHA2: 'caching_sha2_password',
  NATIVE: 'mysql_native_password',
  SHA256: 'sha256_password',
} as const;

/** Second byte of an auth-more-data packet of caching_sha2_password. */
export const FAST_AUTH_OK = 3;
/** What a client without TLS answers to FULL_AUTH: it wants the server's RSA key first. */
export const REQUEST_PUBLIC_KEY = 2;
/** The server wants the password itself: over TLS or a local socket as clear text. */
export const FULL_AUTH = 4;

const sha = (algorithm: 'sha1' | 'sha256', ...parts: readonly (Uint8Array | string)[]): Buffer => {
  const hash = createHash(algorithm);
  for (const part of parts) hash.update(part);
  return hash.digest();
};

const xor = (a: Buffer, b: Buffer): Buffer => Buffer.from(a.map((byte, i) => byte ^ b[i]!));

/** SHA1(password) xor SHA1(nonce, SHA1(SHA1(password))); empty for an empty password. `nonce` has 20 bytes. */
export function scrambleNative(password: string | Uint8Array, nonce: Uint8Array): Buffer {
  if (password.length === 0) return Buffer.alloc(0);
  return scrambleNativeSha1(sha('sha1', password), nonce);
}

/** Does the same as scrambleNative for a caller that knows only SHA1(password). */
export function scrambleNativeSha1(stage1: Buffer, nonce: Uint8Array): Buffer {
  return xor(stage1, sha('sha1', nonce, sha('sha1', stage1)));
}

/** Extracts SHA1(password) from a response, given the SHA1(SHA1(password)) of mysql.user. Null if it does not fit. */
export function recoverNative(stage2: Uint8Array, nonce: Uint8Array, response: Uint8Array): Buffer | null {
  if (response.length !== stage2.length) return null;
  const stage1 = xor(Buffer.from(response), sha('sha1', nonce, stage2));
  return sameBytes(stage2, sha('sha1', stage1)) ? stage1 : null;
}

/** SHA256(password) xor SHA256(SHA256(SHA256(password)), nonce); empty for an empty password. `nonce` has 20 bytes. */
export function scrambleCachingSha2(password: string | Uint8Array, nonce: Uint8Array): Buffer {
  if (password.length === 0) return Buffer.alloc(0);
  const once = sha('sha256', password);
  return xor(once, sha('sha256', sha('sha256', once), nonce));
}

/** Whether `response` proves knowledge of `password`; takes as long for a wrong answer as for a right one. */
export function verifyCachingSha2(password: string, nonce: Uint8Array, response: Uint8Array): boolean {
  return sameBytes(scrambleCachingSha2(password, nonce), response);
}

export function verifyNative(password: string, nonce: Uint8Array, response: Uint8Array): boolean {
  return sameBytes(scrambleNative(password, nonce), response);
}

/**
 * SHA256(password) out of a response, given SHA256(SHA256(password)) as a server keeps it; null if the response does not fit.
 * Who holds the result can answer any other nonce.
 */
export function recoverCachingSha2(stage2: Uint8Array, nonce: Uint8Array, response: Uint8Array): Buffer | null {
  if (response.length !== stage2.length) return null;
  const stage1 = xor(Buffer.from(response), sha('sha256', stage2, nonce));
  return sameBytes(stage2, sha('sha256', stage1)) ? stage1 : null;
}

/** The answer to FULL_AUTH where the channel is private (TLS or a local socket). */
export function clearPassword(password: string | Uint8Array): Buffer {
  return Buffer.concat([Buffer.from(password), Buffer.from([0])]);
}

/** What RSA encrypts, and what it gives back: the clear password xor the nonce, over and over. */
export function maskPassword(clear: Uint8Array, nonce: Uint8Array): Buffer {
  return Buffer.from(clear).map((byte, i) => byte ^ nonce[i % nonce.length]!) as Buffer;
}

function sameBytes(expected: Uint8Array, given: Uint8Array): boolean {
  return expected.length === given.length && timingSafeEqual(expected, given);
}
