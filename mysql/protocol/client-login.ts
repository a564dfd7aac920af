// Logs in at a MySQL server as a client, with any plugin that uses a password.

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
} from './auth.ts';
import { CAPABILITY } from './capabilities.ts';
import {
  encodeHandshakeResponse,
  type Handshake,
  isAuthMoreData,
  isAuthSwitch,
  parseAuthMoreData,
  parseAuthSwitch,
  type RawNames,
  sslRequestOf,
} from './handshake.ts';
import { isErr, isOk } from './result.ts';

export type LoginCredentials = Readonly<{
  user: string;
  password: Buffer;
  /** `password` is only SHA1(password), which is all that mysql_native_password needs. */
  passwordIsSha1?: boolean;
  rawNames?: RawNames | undefined;
}>;

export type ClientLoginOptions = Readonly<{
  greeting: Handshake;
  credentials: LoginCredentials;
  database?: string;
  capabilities: number;
  charset: number;
  attributes?: Readonly<Record<string, string>>;
  /** The connection uses TLS or a Unix socket, so the password may be sent in clear text. */
  secure: boolean;
  /** Encrypts with the server's RSA key. Only a connection that is not secure can need it. */
  encrypt?: (publicKeyPem: string, bytes: Buffer) => Buffer;
}>;

export type LoginResult =
  | Readonly<{ kind: 'ok'; ok: Buffer }>
  | Readonly<{ kind: 'refused'; err: Buffer }>
  /** With `needsMore`, the account needs something other than a password. */
  | Readonly<{ kind: 'unable'; why: string; needsMore?: true }>;

export type ClientLoginStep = Readonly<{ kind: 'send'; payload: Buffer }> | Readonly<{ kind: 'wait' }> | LoginResult;

/** A connection whose greeting has been read. */
export type LoginConnection = Readonly<{
  send: (payload: Buffer, sequence: number) => void;
  next: () => Promise<Buffer>;
  /** If this is set, the login asks for TLS first. */
  startTls?: (() => Promise<void> | void) | undefined;
}>;

/** Runs a whole login. Rejects as `connection` does, or with MYSQL_PROTOCOL. */
export async function logIn(connection: LoginConnection, options: ClientLoginOptions): Promise<LoginResult> {
  const { send, next, startTls } = connection;
  const capabilities = (options.capabilities | (startTls === undefined ? 0 : CAPABILITY.SSL)) >>> 0;
  const login = new ClientLogin({ ...options, capabilities });
  const response = login.first();
  let sequence = 1;
  if (startTls !== undefined) {
    send(sslRequestOf(response), sequence++);
    await startTls();
  }
  send(response, sequence++);
  for (;;) {
    const step = login.next(await next());
    sequence += 1;
    if (step.kind === 'send') send(step.payload, sequence++);
    else if (step.kind !== 'wait') return step;
  }
}

const PACKET_BYTES_MAX = 0x4000_0000;
const CLEAR_PLUGIN = 'mysql_clear_password';
/** sha256_password asks for the RSA key with this byte. caching_sha2_password uses another one. */
const SHA256_REQUEST_PUBLIC_KEY = 1;

/** Answers the server's packets of one login. It does no I/O. */
export class ClientLogin {
  readonly #options: ClientLoginOptions;
  #plugin: string;
  #nonce: Uint8Array;

  constructor(options: ClientLoginOptions) {
    // The caller may erase its password meanwhile, and the login must not go on with a wrong one.
    const credentials = { ...options.credentials, password: Buffer.from(options.credentials.password) };
    this.#options = { ...options, credentials };
    this.#plugin = options.greeting.authPlugin;
    this.#nonce = options.greeting.scramble;
  }

  /** Returns the handshake response. */
  first(): Buffer {
    const { credentials, database = '', capabilities, charset, attributes } = this.#options;
    const native = this.#plugin === AUTH_PLUGIN.NATIVE || credentials.passwordIsSha1 === true;
    this.#plugin = native ? AUTH_PLUGIN.NATIVE : AUTH_PLUGIN.CACHING_SHA2;
    return encodeHandshakeResponse({
      user: credentials.user,
      rawNames: credentials.rawNames,
      authResponse: this.#scramble(),
      plugin: this.#plugin,
      ...(database === '' ? {} : { database }),
      ...(attributes === undefined ? {} : { attributes }),
      capabilities,
      charset,
      maxPacket: PACKET_BYTES_MAX,
    });
  }

  /** Throws MYSQL_PROTOCOL. */
  next(payload: Buffer): ClientLoginStep {
    const step = this.#answer(payload);
    if (step.kind !== 'send' && step.kind !== 'wait') this.#options.credentials.password.fill(0);
    return step;
  }

  #answer(payload: Buffer): ClientLoginStep {
    if (isErr(payload)) return { kind: 'refused', err: Buffer.from(payload) };
    if (isOk(payload)) return { kind: 'ok', ok: Buffer.from(payload) };
    if (isAuthSwitch(payload)) {
      const { plugin, scramble } = parseAuthSwitch(payload);
      this.#plugin = plugin;
      this.#nonce = Buffer.from(scramble);
      return this.#answerSwitch();
    }
    if (isAuthMoreData(payload)) return this.#more(parseAuthMoreData(payload));
    const what = payload[0] === 0x02 ? 'a second factor' : `packet ${payload.subarray(0, 4).toString('hex')}`;
    return { kind: 'unable', why: `the server asks for ${what}, which cannot be supplied`, needsMore: true };
  }

  #scramble(): Buffer {
    const { password, passwordIsSha1 } = this.#options.credentials;
    if (passwordIsSha1 === true) return scrambleNativeSha1(password, this.#nonce);
    return this.#plugin === AUTH_PLUGIN.NATIVE
      ? scrambleNative(password, this.#nonce)
      : scrambleCachingSha2(password, this.#nonce);
  }

  #answerSwitch(): ClientLoginStep {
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
          why: `the account's plugin ${this.#plugin.slice(0, 64)} does not use a password`,
          needsMore: true,
        };
    }
  }

  #more(data: Buffer): ClientLoginStep {
    const { secure, credentials, encrypt } = this.#options;
    if (data.length === 1 && data[0] === FAST_AUTH_OK) return { kind: 'wait' };
    if (data.length === 1 && data[0] === FULL_AUTH) {
      if (secure) return { kind: 'send', payload: clearPassword(credentials.password) };
      return { kind: 'send', payload: Buffer.from([REQUEST_PUBLIC_KEY]) };
    }
    if (encrypt === undefined) return { kind: 'unable', why: 'the server asks for the password, and there is no TLS' };
    try {
      const masked = maskPassword(clearPassword(credentials.password), this.#nonce);
      return { kind: 'send', payload: encrypt(data.toString('latin1'), masked) };
    } catch {
      return { kind: 'unable', why: 'the server sent an invalid public key' };
    }
  }
}
