/** Exchanges packets with a client until the port has what it needs to log in at servers in the client's name. */

import { PhxError } from '../../../base/errors.ts';
import type { Logger } from '../../../base/ports.ts';
import { AUTH_PLUGIN, recoverNative } from '../../../mysql/protocol/auth.ts';
import { encodeAuthSwitch, type RawNames } from '../../../mysql/protocol/handshake.ts';
import { encodePacket } from '../../../mysql/protocol/packet.ts';
import type { Logins } from '../../net/logins.ts';
import type { Backend } from '../../routing/view.ts';
import { matchedAddress } from '../accounts/address-rule.ts';
import { LOGIN_ERROR, LoginRefused, portError } from '../accounts/login-errors.ts';
import type { ClientChannel } from '../connections/client-channel.ts';
import type { Credentials } from '../connections/server-connection.ts';
import type { ServersHost } from '../servers/host.ts';
import type { Access } from './access.ts';
import type { CredentialCache } from './credential-cache.ts';
import { type LoginStep, PasswordRequest } from './password-request.ts';
import type { PortKeys } from './port-keys.ts';

/** What a login needs from its port (split-port.ts). */
export interface LoginHost extends ServersHost {
  readonly log: Logger;
  readonly logins: Logins;
  readonly keys: PortKeys;
  readonly passwords: CredentialCache;
  readonly access: Access;
  /** Logins without TLS are refused. */
  readonly requireTls: boolean;
  readonly random: (bytes: number) => Buffer;
}

/** Connection attributes alone may take 64 KiB. */
const PACKET_BYTES_MAX = 128 * 1024;
const SHA1_BYTES = 20;

class ClientLeft extends Error {}

/** Sends and receives the packets of one login, and knows the sequence number of the port's next packet. */
export class LoginExchange {
  readonly #channel: ClientChannel;
  sequence: number;

  private constructor(channel: ClientChannel, sequence: number) {
    this.#channel = channel;
    this.sequence = sequence;
  }

  /** Returns null if the client leaves. A packet that `steps` cannot parse ends in LoginRefused. */
  static async run<T>(
    channel: ClientChannel,
    sequence: number,
    steps: (exchange: LoginExchange) => Promise<T>,
  ): Promise<T | null> {
    const exchange = new LoginExchange(channel, sequence);
    try {
      return await steps(exchange);
    } catch (error) {
      if (error instanceof ClientLeft) return null;
      if (error instanceof LoginRefused || !(error instanceof PhxError)) throw error;
      throw exchange.refusal(LOGIN_ERROR.BAD_HANDSHAKE, '08S01', error.message);
    }
  }

  ask(payload: Buffer): Promise<Buffer> {
    this.#channel.write(encodePacket(payload, this.sequence & 0xff));
    this.sequence += 1;
    return this.read();
  }

  async read(): Promise<Buffer> {
    // The client's packet takes a number even if it is too large to be read.
    this.sequence += 1;
    const packet = await this.#channel.packet(PACKET_BYTES_MAX);
    if (packet === null) throw new ClientLeft();
    this.sequence = packet.sequence + 1;
    return packet.payload;
  }

  refusal(errno: number, sqlState: string, message: string): LoginRefused {
    return new LoginRefused(portError(errno, sqlState, message), this.sequence);
  }
}

/** What the client said in its handshake response or in COM_CHANGE_USER, and on which connection. */
export type LoginRequest = Readonly<{
  user: string;
  rawNames?: RawNames | undefined;
  plugin: string;
  /** The client's answer to `nonce`, or null if it has not seen the nonce yet. */
  authResponse: Uint8Array | null;
  /** The client understands a request to switch to another plugin. */
  canSwitch: boolean;
  nonce: Buffer;
  address: string;
  secure: boolean;
  /** The server that the login will go to, if there is one. */
  server: Backend | null;
}>;

/** `last` is a packet that must precede the OK. */
type Authenticated = Readonly<{ credentials: Credentials; last: Buffer | null }>;

/** Rejects with LoginRefused. */
export function authenticate(exchange: LoginExchange, host: LoginHost, request: LoginRequest): Promise<Authenticated> {
  return loggingFailure(host, request.user, request.address, obtainCredentials(exchange, host, request));
}

/** Passes on the outcome of one part of a login, and logs it if it is a refusal. */
export async function loggingFailure<T>(host: LoginHost, user: string, address: string, part: Promise<T>): Promise<T> {
  try {
    return await part;
  } catch (error) {
    if (error instanceof LoginRefused) {
      const { errno, message: reason } = error;
      host.logins.failed.note(host.log, { address: matchedAddress(address), user, errno, reason });
    }
    throw error;
  }
}

async function obtainCredentials(
  exchange: LoginExchange,
  host: LoginHost,
  request: LoginRequest,
): Promise<Authenticated> {
  const { user, rawNames, address, plugin, nonce, secure, authResponse } = request;
  if (!host.access.mayConnect(user, address)) {
    const why = `account '${user.slice(0, 64)}' may not connect from ${address} (access rules of this port)`;
    throw exchange.refusal(LOGIN_ERROR.HOST_NOT_ALLOWED, 'HY000', why);
  }
  const identity = { user, rawNames, overTls: secure };
  const login = new PasswordRequest({
    nonce,
    secure,
    recall: (asked, response) => host.passwords.recall(user, asked, response),
    rsa: host.keys,
  });
  let step: LoginStep = login.begin(plugin, authResponse);
  // A client with TLS that already speaks caching_sha2_password can always send its password.
  if (step.kind === 'send' && !(secure && plugin === AUTH_PLUGIN.CACHING_SHA2)) {
    const hashes = await nativeHashes(host, request);
    if (hashes.length > 0) {
      return { credentials: { ...identity, ...(await nativePassword(exchange, host, request, hashes)) }, last: null };
    }
  }
  if (step.kind === 'send' && !request.canSwitch) {
    const why = `this client supports only ${AUTH_PLUGIN.NATIVE}, which the account does not use; upgrade the client`;
    throw exchange.refusal(LOGIN_ERROR.UNSUPPORTED_AUTH, '08004', why);
  }
  while (step.kind === 'send') step = await login.next(await exchange.ask(step.payload));
  if (step.kind === 'refused') throw exchange.refusal(LOGIN_ERROR.ACCESS_DENIED, '28000', step.why);
  return { credentials: { ...identity, password: step.password }, last: step.last };
}

/** Returns the account's hashes if it uses mysql_native_password, and otherwise none. */
async function nativeHashes(host: LoginHost, { server, user, address }: LoginRequest): Promise<readonly Buffer[]> {
  if (server === null) return [];
  // If the server is gone, the login goes on with caching_sha2_password and then finds the next server.
  const account = await host.accounts.find(server, user, address).catch(() => 'unknown' as const);
  if (typeof account !== 'object' || account.plugin !== AUTH_PLUGIN.NATIVE) return [];
  return account.hashes.map((hash) => Buffer.from(hash.slice(1), 'hex'));
}

/**
 * Clients of such an account may know no other plugin, or may refuse to fetch an RSA key. The port needs neither: the
 * stored hash and the client's answer together give SHA1(password), which is enough to log in at any server.
 */
async function nativePassword(
  exchange: LoginExchange,
  host: LoginHost,
  { plugin, authResponse, nonce }: LoginRequest,
  hashes: readonly Buffer[],
): Promise<Pick<Credentials, 'password' | 'passwordIsSha1'>> {
  const response =
    plugin === AUTH_PLUGIN.NATIVE && authResponse !== null
      ? authResponse
      : await exchange.ask(encodeAuthSwitch({ plugin: AUTH_PLUGIN.NATIVE, scramble: nonce }));
  if (response.length === 0) return { password: Buffer.alloc(0) };
  const sha1 = hashes.map((hash) => recoverNative(hash, nonce, response)).find((each) => each !== null);
  // A wrong password goes to the server as a wrong one, so that the server counts it and words the error.
  return { password: sha1 ?? host.random(SHA1_BYTES), passwordIsSha1: true };
}
