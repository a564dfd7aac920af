// This file provides the TLS certificate and the RSA key of the statement-aware port.

import { constants, generateKeyPair, type KeyObject, privateDecrypt, randomBytes, webcrypto } from 'node:crypto';
import { createSecureContext, type SecureContext } from 'node:tls';
import { promisify } from 'node:util';

/** Returns the current certificate and key of the port. They may be rotated while it runs. Null means none yet. */
export type PortCertificate = () => SecureContext | null;

/**
 * The keys that protect clients' passwords: the TLS certificate, and an RSA key for clients without TLS. A key that is
 * not configured is generated when the first client needs it, and is never stored.
 */
export class PortKeys {
  readonly #certificate: PortCertificate | null;
  readonly #wall: () => number;
  #selfMade: Promise<SecureContext> | null = null;
  #rsa: Promise<Readonly<{ publicKey: string; privateKey: KeyObject }>> | null = null;

  constructor(certificate: PortCertificate | null, wall: () => number) {
    this.#certificate = certificate;
    this.#wall = wall;
  }

  async secureContext(): Promise<SecureContext> {
    const context = this.#certificate?.() ?? (await this.#selfMadeContext());
    // The port asks clients for a certificate. OpenSSL then aborts every resumed session unless the context has an id.
    context.context.setSessionIdContext('phxsql');
    return context;
  }

  #selfMadeContext(): Promise<SecureContext> {
    this.#selfMade ??= makeSelfSigned('phxsql', this.#wall()).then(createSecureContext);
    return this.#selfMade;
  }

  async publicKeyPem(): Promise<string> {
    return (await this.#rsaPair()).publicKey;
  }

  async decrypt(bytes: Uint8Array): Promise<Buffer | null> {
    const { privateKey } = await this.#rsaPair();
    try {
      return privateDecrypt({ key: privateKey, padding: constants.RSA_PKCS1_OAEP_PADDING }, bytes);
    } catch {
      return null;
    }
  }

  #rsaPair(): Promise<Readonly<{ publicKey: string; privateKey: KeyObject }>> {
    this.#rsa ??= promisify(generateKeyPair)('rsa', {
      modulusLength: 2048,
    }).then(({ publicKey, privateKey }) => ({
      publicKey: publicKey.export({ type: 'spki', format: 'pem' }).toString(),
      privateKey,
    }));
    return this.#rsa;
  }
}

const ALGORITHM = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' } as const;
const DAY_MS = 86_400_000;
const VALID_DAYS = 3650;

/**
 * Generates a self-signed certificate, as mysqld does for itself. It encrypts the connection but proves no identity.
 * The library is loaded on demand, which keeps workers small.
 */
export async function makeSelfSigned(name: string, wallMs: number): Promise<Readonly<{ key: string; cert: string }>> {
  await import('reflect-metadata');
  const { PemConverter, X509CertificateGenerator } = await import('@peculiar/x509');
  const keys = await webcrypto.subtle.generateKey(ALGORITHM, true, ['sign', 'verify']);
  const certificate = await X509CertificateGenerator.createSelfSigned({
    serialNumber: `4${randomBytes(15).toString('hex').slice(1)}`,
    name: `CN=${name}`,
    notBefore: new Date(wallMs - DAY_MS),
    notAfter: new Date(wallMs + VALID_DAYS * DAY_MS),
    signingAlgorithm: ALGORITHM,
    keys,
  });
  const key = PemConverter.encode(await webcrypto.subtle.exportKey('pkcs8', keys.privateKey), 'PRIVATE KEY');
  return { key, cert: certificate.toString('pem') };
}
