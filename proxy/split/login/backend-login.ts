import { constants, publicEncrypt } from 'node:crypto';
import {
  AUTH_PLUGIN,
  clearPassword,
  FAST_AUTH_OK,
  FULL_AUTH,
  maskPassword,
  REQUEST_PUBLIC_KEY,
  scrambleCachingSha2,
  scrambleNative,
  scrambleNativeSha1,
} from '../../../mysql/protocol/auth.ts';
import {
  encodeHandshakeResponse,
  type Handshake,
  isAuthMoreData,
  isAuthSwitch,
  parseAuthMoreData,
  parseAuthSwitch,
} from '../../../mysql/protocol/handshake.ts';
import { isErr, isOk } from '../../../mysql/protocol/result.ts';
import type { Credentials } from './credentials.ts';

// This file implements the port's side of a login at a MySQL server.

export type BackendLoginOptions = Readonly<{
  greeting: Handshake;
  credentials: Credentials;
  database: string;
  capabilities: number;
  charset: number;
  attributes: Readonly<Record<string, string>>;
  /** The connection uses TLS, so the password may be sent in clear text. */
  secure: boolean;
}>;

export type BackendLoginStep =
  | Readonly<{ kind: 'send'; payload: Buffer }>
  | Readonly<{ kind: 'wait' }>
  | Readonly<{ kind: 'ok' }>
  | Readonly<{ kind: 'refused'; err: Buffer }>
  | Readonly<{ kind: 'unable'; why: string }>;

const PACKET_BYTES_MAX = 0x4000_0000;
const CLEAR_PLUGIN = 'mysql_clear_password';
/** sha256_password asks for the RSA key with this byte. caching_sha2_password uses another one. */
const SHA256_REQUEST_PUBLIC_KEY = 1;

/** Plays the client in a login at a server, with any plugin that uses a password. It does no I/O. */
export class BackendLogin {
  readonly #options: BackendLoginOptions;
  #plugin: string;
  #nonce: Uint8Array;

  constructor(options: BackendLoginOptions) {
    // The session erases its password when it ends. A login in progress must not go on with a wrong one.
    const credentials = { ...options.credentials, password: Buffer.from(options.credentials.password) };
    this.#options = { ...options, credentials };
    this.#plugin = options.greeting.authPlugin;
    this.#nonce = options.greeting.scramble;
  }

  /** Returns the handshake response. */
  first(): Buffer {
    const { credentials, database, capabilities, charset, attributes } = this.#options;
    const native = this.#plugin === AUTH_PLUGIN.NATIVE || credentials.passwordIsSha1 === true;
    this.#plugin = native ? AUTH_PLUGIN.NATIVE : AUTH_PLUGIN.CACHING_SHA2;
    return encodeHandshakeResponse({
      user: credentials.user,
      rawNames: credentials.rawNames,
      authResponse: this.#scramble(),
      plugin: this.#plugin,
      ...(database === '' ? {} : { database }),
      attributes,
      capabilities,
      charset,
      maxPacket: PACKET_BYTES_MAX,
    });
  }

  /** Throws MYSQL_PROTOCOL. */
  next(payload: Buffer): BackendLoginStep {
    const step = this.#answer(payload);
    if (step.kind !== 'send' && step.kind !== 'wait') this.#options.credentials.password.fill(0);
    return step;
  }

  #answer(payload: Buffer): BackendLoginStep {
    if (isErr(payload)) return { kind: 'refused', err: Buffer.from(payload) };
    if (isOk(payload)) return { kind: 'ok' };
    if (isAuthSwitch(payload)) {
      const { plugin, scramble } = parseAuthSwitch(payload);
      this.#plugin = plugin;
      this.#nonce = Buffer.from(scramble);
      return this.#answerSwitch();
    }
    if (isAuthMoreData(payload)) return this.#more(parseAuthMoreData(payload));
    const what = payload[0] === 0x02 ? 'a second factor' : `packet ${payload.subarray(0, 4).toString('hex')}`;
    return {
      kind: 'unable',
      why: `the server asks for ${what}, which this port cannot supply; use the read-write or the read-only port`,
    };
  }

  #scramble(): Buffer {
    const { password, passwordIsSha1 } = this.#options.credentials;
    if (passwordIsSha1 === true) return scrambleNativeSha1(password, this.#nonce);
    return this.#plugin === AUTH_PLUGIN.NATIVE
      ? scrambleNative(password, this.#nonce)
      : scrambleCachingSha2(password, this.#nonce);
  }

  #answerSwitch(): BackendLoginStep {
    const { secure, credentials } = this.#options;
    if (credentials.passwordIsSha1 === true && this.#plugin !== AUTH_PLUGIN.NATIVE) {
      return { kind: 'unable', why: `the account no longer uses ${AUTH_PLUGIN.NATIVE}` };
    }
    switch (this.#plugin) {
      case AUTH_PLUGIN.CACHING_SHA2:
      case AUTH_PLUGIN.NATIVE:
        return { kind: 'send', payload: this.#scramble() };
      case AUTH_PLUGIN.SHA256:
        if (secure || credentials.password.length === 0) {
          return { kind: 'send', payload: clearPassword(credentials.password) };
        }
        return { kind: 'send', payload: Buffer.from([SHA256_REQUEST_PUBLIC_KEY]) };
      case CLEAR_PLUGIN:
        if (secure) return { kind: 'send', payload: clearPassword(credentials.password) };
        return {
          kind: 'unable',
          why: `${this.#plugin} sends passwords in the clear, and there is no TLS to the server`,
        };
      default:
        return {
          kind: 'unable',
          why: `the account's plugin ${this.#plugin.slice(0, 64)} does not use a password; use the read-write or the read-only port`,
        };
    }
  }

  #more(data: Buffer): BackendLoginStep {
    const { secure, credentials } = this.#options;
    if (data.length === 1 && data[0] === FAST_AUTH_OK) return { kind: 'wait' };
    if (data.length === 1 && data[0] === FULL_AUTH) {
      if (secure) return { kind: 'send', payload: clearPassword(credentials.password) };
      return { kind: 'send', payload: Buffer.from([REQUEST_PUBLIC_KEY]) };
    }
    try {
      const key = { key: data.toString('latin1'), padding: constants.RSA_PKCS1_OAEP_PADDING };
      return {
        kind: 'send',
        payload: publicEncrypt(key, maskPassword(clearPassword(credentials.password), this.#nonce)),
      };
    } catch {
      return { kind: 'unable', why: 'the server sent an invalid public key' };
    }
  }
}
