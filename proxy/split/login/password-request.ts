// This file implements the port's side of a client's caching_sha2_password login.

import {
  AUTH_PLUGIN,
  FAST_AUTH_OK,
  FULL_AUTH,
  maskPassword,
  REQUEST_PUBLIC_KEY,
} from '../../../mysql/protocol/auth.ts';
import { encodeAuthMoreData, encodeAuthSwitch } from '../../../mysql/protocol/handshake.ts';

/** What the exchange needs from its connection and its port. */
export type PasswordRequestOptions = Readonly<{
  /** The 20 bytes that were sent in the greeting or the auth switch. */
  nonce: Buffer;
  /** The connection uses TLS. */
  secure: boolean;
  recall: (nonce: Uint8Array, response: Uint8Array) => Buffer | null;
  rsa: Readonly<{
    publicKeyPem: () => Promise<string>;
    /** Decrypts RSA-OAEP. Returns null if the bytes were not encrypted with the key of this port. */
    decrypt: (bytes: Uint8Array) => Promise<Buffer | null>;
  }>;
}>;

export type LoginStep =
  | Readonly<{ kind: 'send'; payload: Buffer }>
  /** `last` is the packet "fast auth ok", which must be sent directly before the OK. */
  | Readonly<{ kind: 'password'; password: Buffer; last: Buffer | null }>
  | Readonly<{ kind: 'refused'; why: string }>;

/**
 * Plays the server in caching_sha2_password. The exchange always ends with the password itself, which the port needs
 * for the session's replica and for the next master. MySQL's version is in sql/auth/sha2_password.cc.
 *
 *   response ─ of another plugin ─► switch ─┐
 *      │                                    ▼
 *      ├─ empty ─► password ''          response
 *      ├─ known (CredentialCache) ─► fast ok, password
 *      └─ else ─► full ─┬─ TLS: password ─────────────────────────► password
 *                       └─ "key, please" ─► key ─► RSA(password) ─► password
 */
export class PasswordRequest {
  readonly #options: PasswordRequestOptions;
  #stage: 'response' | 'full' | 'encrypted' = 'response';

  constructor(options: PasswordRequestOptions) {
    this.#options = options;
  }

  /** Takes the handshake response or COM_CHANGE_USER. `response` is null if the client has not seen the nonce. */
  begin(plugin: string, response: Uint8Array | null): LoginStep {
    const { nonce } = this.#options;
    const usable = plugin === '' || plugin === AUTH_PLUGIN.CACHING_SHA2;
    // mysql_native_password writes an empty password as an empty response too.
    if (response !== null && (usable || (plugin === AUTH_PLUGIN.NATIVE && response.length === 0))) {
      return this.#respond(response);
    }
    return { kind: 'send', payload: encodeAuthSwitch({ plugin: AUTH_PLUGIN.CACHING_SHA2, scramble: nonce }) };
  }

  /** Takes the client's next packet. */
  async next(payload: Buffer): Promise<LoginStep> {
    const { nonce, secure, rsa } = this.#options;
    if (this.#stage === 'response') return this.#respond(payload);
    if (secure) return this.#clear(payload);
    if (this.#stage === 'full' && payload.length === 1 && payload[0] === REQUEST_PUBLIC_KEY) {
      this.#stage = 'encrypted';
      return { kind: 'send', payload: encodeAuthMoreData(Buffer.from(await rsa.publicKeyPem())) };
    }
    const masked = await rsa.decrypt(payload);
    if (masked === null)
      return {
        kind: 'refused',
        why: 'the password is not encrypted with the RSA key of this port; use TLS, or let the client fetch the key',
      };
    return this.#clear(maskPassword(masked, nonce));
  }

  #respond(response: Uint8Array): LoginStep {
    const { nonce, recall } = this.#options;
    if (response.length === 0 || (response.length === 1 && response[0] === 0)) {
      return { kind: 'password', password: Buffer.alloc(0), last: null };
    }
    const password = recall(nonce, response);
    if (password !== null) return { kind: 'password', password, last: encodeAuthMoreData(FAST_AUTH_OK) };
    this.#stage = 'full';
    return { kind: 'send', payload: encodeAuthMoreData(FULL_AUTH) };
  }

  /** A password in clear text ends with a NUL byte. */
  #clear(bytes: Buffer): LoginStep {
    const end = bytes.indexOf(0);
    if (end < 0 || end !== bytes.length - 1)
      return { kind: 'refused', why: 'the password must end with a NUL byte and contain no other' };
    return { kind: 'password', password: Buffer.from(bytes.subarray(0, end)), last: null };
  }
}
