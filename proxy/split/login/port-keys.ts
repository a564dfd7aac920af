import { constants, generateKeyPair, type KeyObject, privateDecrypt } from 'node:crypto';
import { createSecureContext, type SecureContext } from 'node:tls';
import { promisify } from 'node:util';
import { makeSelfSigned } from './self-signed.ts';

// This file provides the TLS certificate and the RSA key of the statement-aware port.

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
