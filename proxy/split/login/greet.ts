import { PhxError } from '../../../base/errors.ts';
import { AUTH_PLUGIN } from '../../../mysql/protocol/auth.ts';
import { CAPABILITY, hasCapability } from '../../../mysql/protocol/capabilities.ts';
import type { ChangeUser } from '../../../mysql/protocol/change-user.ts';
import { type Compression, compressionOf, ZSTD_LEVEL_MAX } from '../../../mysql/protocol/compressed.ts';
import {
  encodeAuthSwitch,
  encodeHandshake,
  isSslRequest,
  parseHandshakeResponse,
  SCRAMBLE_BYTES,
} from '../../../mysql/protocol/handshake.ts';
import { encodePacket } from '../../../mysql/protocol/packet.ts';
import { encodeErr } from '../../../mysql/protocol/result.ts';
import type { BackendSession } from '../backend.ts';
import type { ClientChannel } from '../channel.ts';
import type { SplitHost } from '../host.ts';
import { newSessionId, sessionAttribute } from '../kill.ts';
import type { Identity } from '../servers.ts';
import { ClientLogin } from './client-login.ts';

/** Connection attributes may be 64 KiB. */
const LOGIN_PACKET_BYTES_MAX = 128 * 1024;

/**
 * What of a server's capabilities clients are offered. Not: a second factor (this port ends the connection), metadata left out on
 * demand (answers would have to be read otherwise).
 */
const OFFERED =
  (CAPABILITY.LONG_PASSWORD |
    CAPABILITY.FOUND_ROWS |
    CAPABILITY.LONG_FLAG |
    CAPABILITY.CONNECT_WITH_DB |
    CAPABILITY.NO_SCHEMA |
    CAPABILITY.COMPRESS |
    CAPABILITY.ODBC |
    CAPABILITY.LOCAL_FILES |
    CAPABILITY.IGNORE_SPACE |
    CAPABILITY.PROTOCOL_41 |
    CAPABILITY.INTERACTIVE |
    CAPABILITY.SSL |
    CAPABILITY.IGNORE_SIGPIPE |
    CAPABILITY.TRANSACTIONS |
    CAPABILITY.RESERVED |
    CAPABILITY.SECURE_CONNECTION |
    CAPABILITY.MULTI_STATEMENTS |
    CAPABILITY.MULTI_RESULTS |
    CAPABILITY.PS_MULTI_RESULTS |
    CAPABILITY.PLUGIN_AUTH |
    CAPABILITY.CONNECT_ATTRS |
    CAPABILITY.PLUGIN_AUTH_LENENC_CLIENT_DATA |
    CAPABILITY.CAN_HANDLE_EXPIRED_PASSWORDS |
    CAPABILITY.SESSION_TRACK |
    CAPABILITY.DEPRECATE_EOF |
    CAPABILITY.ZSTD_COMPRESSION_ALGORITHM |
    CAPABILITY.QUERY_ATTRIBUTES) >>>
  0;

/** Of what a client has negotiated, what a server is to know; what this port needs of servers is added. */
const PASSED_ON =
  OFFERED &
  ~(
    CAPABILITY.SSL |
    CAPABILITY.COMPRESS |
    CAPABILITY.ZSTD_COMPRESSION_ALGORITHM |
    CAPABILITY.CONNECT_WITH_DB |
    CAPABILITY.CONNECT_ATTRS |
    CAPABILITY.SESSION_TRACK |
    CAPABILITY.DEPRECATE_EOF
  );
const NEEDED = CAPABILITY.SESSION_TRACK | CAPABILITY.DEPRECATE_EOF | CAPABILITY.PLUGIN_AUTH;

export type Greeted = Readonly<{
  identity: Identity;
  /** As negotiated with the client. */
  capabilities: number;
  database: string;
  /** From behind the OK on; null: as before. */
  compression: Compression | null;
  /** Goes before the OK; then its sequence. */
  last: Buffer | null;
  sequence: number;
}>;

/** Says hello in a server's name and hears who the client is. Null: it left. Rejects with what to tell the client (LoginRefused). */
export async function greet(
  channel: ClientChannel,
  server: BackendSession,
  host: SplitHost,
  client: Readonly<{ address: string; port: number }>,
): Promise<Greeted | null> {
  const nonce = newNonce(host);
  const { greeting } = server;
  const offered = ((greeting.capabilities & OFFERED) | CAPABILITY.SSL) >>> 0;
  const sessionId = newSessionId(host.random);
  const hello = encodeHandshake({
    ...greeting,
    connectionId: sessionId,
    scramble: nonce,
    authPlugin: AUTH_PLUGIN.CACHING_SHA2,
    capabilities: offered,
  });
  channel.write(encodePacket(hello, 0));
  let packet = await channel.packet(LOGIN_PACKET_BYTES_MAX);
  if (packet === null) return null;
  if (isSslRequest(packet.payload)) {
    await channel.startTls(await host.keys.secureContext());
    packet = await channel.packet(LOGIN_PACKET_BYTES_MAX);
    if (packet === null) return null;
  }
  const response = parseHandshakeResponse(packet.payload);
  const capabilities = (response.capabilities & offered) >>> 0;
  const compression = compressionOf(capabilities, response.zstdLevel ?? 0);
  if (compression?.algorithm === 'zstd' && (compression.level < 1 || compression.level > ZSTD_LEVEL_MAX)) {
    const why = `zstd compression of level ${compression.level}, not 1 to ${ZSTD_LEVEL_MAX}`;
    throw new LoginRefused(1835, 'HY000', why, packet.sequence + 1);
  }
  if (host.requireTls && !channel.secure) {
    throw new LoginRefused(3159, 'HY000', 'this port takes no connections without TLS', packet.sequence + 1);
  }
  const said = {
    user: response.user,
    plugin: hasCapability(capabilities, CAPABILITY.PLUGIN_AUTH) ? response.plugin : '',
    authResponse: response.authResponse,
  };
  const login = await authenticate(channel, host, client.address, said, nonce, packet.sequence);
  if (login === null) return null;
  return {
    identity: {
      client,
      sessionId,
      credentials: { user: response.user, password: login.password },
      capabilities: serverCapabilities(capabilities),
      charset: response.charset,
      attributes: attributesFor(response.attributes ?? {}, client, sessionId),
    },
    capabilities,
    database: response.database ?? '',
    compression,
    last: login.last,
    sequence: login.sequence,
  };
}

/** COM_CHANGE_USER: as a login, with a nonce of its own. */
export async function greetAgain(
  channel: ClientChannel,
  host: SplitHost,
  client: Readonly<{ address: string; port: number }>,
  change: ChangeUser,
  before: Readonly<{ identity: Identity; capabilities: number }>,
): Promise<Greeted | null> {
  const nonce = newNonce(host);
  // What it sent answers the nonce of the handshake, which is not kept.
  channel.write(encodePacket(encodeAuthSwitch({ plugin: AUTH_PLUGIN.CACHING_SHA2, scramble: nonce }), 1));
  const answer = await channel.packet(LOGIN_PACKET_BYTES_MAX);
  if (answer === null) return null;
  const said = { user: change.user, plugin: AUTH_PLUGIN.CACHING_SHA2, authResponse: answer.payload };
  const login = await authenticate(channel, host, client.address, said, nonce, answer.sequence);
  if (login === null) return null;
  return {
    identity: {
      ...before.identity,
      credentials: { user: change.user, password: login.password },
      charset: change.charset === null ? before.identity.charset : change.charset & 0xff,
      attributes: attributesFor(change.attributes, client, before.identity.sessionId),
    },
    capabilities: before.capabilities,
    database: change.database,
    compression: null,
    last: login.last,
    sequence: login.sequence,
  };
}

type Said = Readonly<{ user: string; plugin: string; authResponse: Uint8Array }>;

async function authenticate(
  channel: ClientChannel,
  host: SplitHost,
  address: string,
  said: Said,
  nonce: Buffer,
  lastSequence: number,
): Promise<Readonly<{ password: Buffer; last: Buffer | null; sequence: number }> | null> {
  const { user } = said;
  if (!host.access.mayConnect(user, address)) {
    const why = `account '${user.slice(0, 64)}' may not connect from ${address} (access rules of this port)`;
    throw new LoginRefused(1130, 'HY000', why, lastSequence + 1);
  }
  const login = new ClientLogin({
    user,
    nonce,
    secure: channel.secure,
    recall: (asked, response) => host.passwords.recall(user, asked, response),
    rsa: host.keys,
  });
  let step = login.begin(said.plugin, said.authResponse);
  let sequence = lastSequence + 1;
  while (step.kind === 'send') {
    channel.write(encodePacket(step.payload, sequence & 0xff));
    const answer = await channel.packet(LOGIN_PACKET_BYTES_MAX);
    if (answer === null) return null;
    sequence = answer.sequence + 1;
    step = await login.next(answer.payload);
  }
  if (step.kind === 'refused') throw new LoginRefused(1045, '28000', step.why, sequence);
  return { password: step.password, last: step.last, sequence };
}

/** What to tell a client in place of OK. */
export class LoginRefused extends PhxError {
  readonly packet: Buffer;

  constructor(errno: number, sqlState: string, message: string, sequence: number) {
    super('MYSQL_AUTH', message);
    this.packet = encodePacket(encodeErr({ errno, sqlState, message: `phxsql: ${message}` }), sequence & 0xff);
  }
}

export function serverCapabilities(capabilities: number): number {
  return ((capabilities & PASSED_ON) | NEEDED) >>> 0;
}

/** The client's own, and where it comes from: the server sees only this proxy. Ours first, as the server cuts what is too long. */
function attributesFor(
  attributes: Readonly<Record<string, string>>,
  client: Readonly<{ address: string; port: number }>,
  sessionId: number,
): Readonly<Record<string, string>> {
  const ours = { phxsql_client: `${client.address}:${client.port}`, ...sessionAttribute(sessionId) };
  return { ...ours, ...attributes, ...ours };
}

/** 20 bytes, none of them 0 or a dollar sign. */
function newNonce(host: SplitHost): Buffer {
  return Buffer.from(
    host
      .random(SCRAMBLE_BYTES)
      .map((byte) => 33 + (byte % 90))
      .map((byte) => (byte === 0x24 ? 33 : byte)),
  );
}
