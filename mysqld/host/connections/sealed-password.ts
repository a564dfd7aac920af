/**
 * Encrypts the password of a standby's source with the cluster's secret, because it is stored in the replicated log and
 * is part of every view. The stored text is base64 of the nonce, the AES-256-GCM tag and the ciphertext.
 */
import { createCipheriv, createDecipheriv, createHmac, randomBytes } from 'node:crypto';
import { PhxError } from '../../../base/errors.ts';
import type { Security } from '../../../base/topology.ts';

const CIPHER = 'aes-256-gcm';
const NONCE_BYTES = 12;
const TAG_BYTES = 16;

const keyOf = (secret: string): Buffer => createHmac('sha256', secret).update('source password').digest();

export function sealPassword(password: string, clusterSecret: string): string {
  const nonce = randomBytes(NONCE_BYTES);
  const cipher = createCipheriv(CIPHER, keyOf(clusterSecret), nonce);
  const text = Buffer.concat([cipher.update(password), cipher.final()]);
  return Buffer.concat([nonce, cipher.getAuthTag(), text]).toString('base64');
}

/** `isCurrent` is false if it took one of the other secrets. @throws PhxError CONFIG_INVALID if no secret fits */
export function unsealPassword(
  sealed: string,
  { clusterSecret, otherSecrets = [] }: Pick<Security, 'clusterSecret' | 'otherSecrets'>,
): Readonly<{ password: string; isCurrent: boolean }> {
  for (const secret of [clusterSecret, ...otherSecrets]) {
    const password = decrypt(Buffer.from(sealed, 'base64'), secret);
    if (password !== null) return { password, isCurrent: secret === clusterSecret };
  }
  throw new PhxError(
    'CONFIG_INVALID',
    "the source's password was stored under another cluster secret; give it again with phxsql follow, or for a way back with phxsql way-back resume",
  );
}

function decrypt(bytes: Buffer, secret: string): string | null {
  try {
    const nonce = bytes.subarray(0, NONCE_BYTES);
    const decipher = createDecipheriv(CIPHER, keyOf(secret), nonce, { authTagLength: TAG_BYTES });
    decipher.setAuthTag(bytes.subarray(NONCE_BYTES, NONCE_BYTES + TAG_BYTES));
    return Buffer.concat([decipher.update(bytes.subarray(NONCE_BYTES + TAG_BYTES)), decipher.final()]).toString();
  } catch {
    return null;
  }
}
