// Computes and checks the password responses of MySQL's authentication plugins.

import { hash, timingSafeEqual } from 'node:crypto';

/** The arithmetic of MySQL's password plugins. These are the plugins whose hashes it knows. */
export const AUTH_PLUGIN = {
  CACHING_SHA2: 'caching_sha2_password',
  NATIVE: 'mysql_native_password',
  SHA256: 'sha256_password',
} as const;

/** In caching_sha2_password, the server sends this byte when it has accepted the scramble from its cache. */
export const FAST_AUTH_OK = 3;
/** A client without TLS answers FULL_AUTH with this byte to ask for the server's RSA key. */
export const REQUEST_PUBLIC_KEY = 2;
/** The server asks for the password itself. Over TLS or a local socket it is sent in clear text. */
export const FULL_AUTH = 4;

const sha = (algorithm: 'sha1' | 'sha256', bytes: Uint8Array | string): Buffer => hash(algorithm, bytes, 'buffer');

function xor(a: Uint8Array, b: Uint8Array): Buffer {
  const result = Buffer.alloc(a.length);
  for (let i = 0; i < a.length; i += 1) result[i] = a[i]! ^ b[i]!;
  return result;
}

/** Returns SHA1(password) xor SHA1(nonce, SHA1(SHA1(password))), or no bytes for an empty password. */
export function scrambleNative(password: string | Uint8Array, nonce: Uint8Array): Buffer {
  if (password.length === 0) return Buffer.alloc(0);
  return scrambleNativeSha1(sha('sha1', password), nonce);
}

/** Does the same as scrambleNative for a caller that knows only SHA1(password). */
export function scrambleNativeSha1(stage1: Buffer, nonce: Uint8Array): Buffer {
  return xor(stage1, sha('sha1', Buffer.concat([nonce, sha('sha1', stage1)])));
}

/** Extracts SHA1(password) from a response, given the SHA1(SHA1(password)) of mysql.user. Null if it does not fit. */
export function recoverNative(stage2: Uint8Array, nonce: Uint8Array, response: Uint8Array): Buffer | null {
  if (response.length !== stage2.length) return null;
  const stage1 = xor(response, sha('sha1', Buffer.concat([nonce, stage2])));
  return sameBytes(stage2, sha('sha1', stage1)) ? stage1 : null;
}

/** Returns SHA256(password) xor SHA256(SHA256(SHA256(password)), nonce), or no bytes for an empty password. */
export function scrambleCachingSha2(password: string | Uint8Array, nonce: Uint8Array): Buffer {
  if (password.length === 0) return Buffer.alloc(0);
  const once = sha('sha256', password);
  return xor(once, sha('sha256', Buffer.concat([sha('sha256', once), nonce])));
}

/** Says whether `response` proves that the client knows `password`. The comparison takes constant time. */
export function verifyCachingSha2(password: string, nonce: Uint8Array, response: Uint8Array): boolean {
  return sameBytes(scrambleCachingSha2(password, nonce), response);
}

/**
 * Extracts SHA256(password) from a response, given the SHA256(SHA256(password)) that a server keeps. Returns null if
 * the response does not fit. The result is secret, because it can answer any other nonce.
 */
export function recoverCachingSha2(stage2: Uint8Array, nonce: Uint8Array, response: Uint8Array): Buffer | null {
  if (response.length !== stage2.length) return null;
  const stage1 = xor(response, sha('sha256', Buffer.concat([stage2, nonce])));
  return sameBytes(stage2, sha('sha256', stage1)) ? stage1 : null;
}

/** Encodes the answer to FULL_AUTH for a private channel: TLS or a local socket. */
export function clearPassword(password: string | Uint8Array): Buffer {
  return Buffer.concat([Buffer.from(password), Buffer.from([0])]);
}

/** XORs a password with the repeated nonce, as is done before RSA encrypts it. A second call undoes it. */
export function maskPassword(clear: Uint8Array, nonce: Uint8Array): Buffer {
  return Buffer.from(clear).map((byte, i) => byte ^ nonce[i % nonce.length]!) as Buffer;
}

function sameBytes(expected: Uint8Array, given: Uint8Array): boolean {
  return expected.length === given.length && timingSafeEqual(expected, given);
}
