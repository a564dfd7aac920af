/** Greets a client in a server's name, and learns who the client is. session-login.ts goes on from there. */

import { newSessionId } from '../../../base/messages/proxy-session.ts';
import { AUTH_PLUGIN } from '../../../mysql/protocol/auth.ts';
import { CAPABILITY, CHARSET_UTF8MB4, hasCapability } from '../../../mysql/protocol/capabilities.ts';
import type { ChangeUser } from '../../../mysql/protocol/change-user.ts';
import { type Compression, compressionOf, ZSTD_LEVEL_MAX } from '../../../mysql/protocol/compressed.ts';
import {
  encodeHandshake,
  type HandshakeResponse,
  isSslRequest,
  parseHandshakeResponse,
  SCRAMBLE_BYTES,
} from '../../../mysql/protocol/handshake.ts';
import type { HeaderSource } from '../../net/proxy-header.ts';
import { LOGIN_ERROR } from '../accounts/login-errors.ts';
import type { BackendSession } from '../connections/backend-session.ts';
import type { ClientChannel } from '../connections/client-channel.ts';
import { sessionAttribute } from '../servers/kill.ts';
import type { Identity } from '../servers/session-opener.ts';
import { authenticate, LoginExchange, type LoginHost } from './authenticate.ts';

/** The capabilities of a server that clients are offered. The port cannot pass on a second factor. */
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
    CAPABILITY.OPTIONAL_RESULTSET_METADATA |
    CAPABILITY.ZSTD_COMPRESSION_ALGORITHM |
    CAPABILITY.QUERY_ATTRIBUTES) >>>
  0;

/** The client's capabilities that are passed on to servers. NEEDED adds those that the port itself needs. */
const PASSED_ON =
  OFFERED &
  ~(
    CAPABILITY.SSL |
    CAPABILITY.COMPRESS |
    CAPABILITY.ZSTD_COMPRESSION_ALGORITHM |
    CAPABILITY.CONNECT_WITH_DB |
    CAPABILITY.CONNECT_ATTRS
  );
const NEEDED = CAPABILITY.SESSION_TRACK | CAPABILITY.PLUGIN_AUTH;

/** Each connection that the port makes for a client has its address and TCP port in this attribute. */
export const CLIENT_ATTRIBUTE = 'phxsql_client';

export type Greeted = Readonly<{
  identity: Identity;
  /** The capabilities that were negotiated with the client. */
  capabilities: number;
  database: string;
  /** The compression that starts after the OK. Null leaves the connection as it is. */
  compression: Compression | null;
  /** A packet that must precede the OK. `sequence` is the number of the first packet still to be sent. */
  last: Buffer | null;
  sequence: number;
}>;

/** Returns null if the client leaves. Rejects with LoginRefused. */
export function greet(
  channel: ClientChannel,
  server: BackendSession,
  host: LoginHost,
  client: HeaderSource,
): Promise<Greeted | null> {
  const nonce = newNonce(host);
  const { greeting } = server.connection;
  const offered = ((greeting.capabilities & OFFERED) | CAPABILITY.SSL) >>> 0;
  const sessionId = newSessionId(host.random);
  const hello = encodeHandshake({
    ...greeting,
    connectionId: sessionId,
    scramble: nonce,
    authPlugin: AUTH_PLUGIN.CACHING_SHA2,
    capabilities: offered,
  });
  return LoginExchange.run(channel, 0, async (exchange) => {
    let payload = await exchange.ask(hello);
    if (isSslRequest(payload)) {
      await channel.startTls(await host.keys.secureContext());
      payload = await exchange.read();
    }
    const response = parseHandshakeResponse(payload);
    return identify(exchange, { channel, server, host, client }, { response, offered, nonce, sessionId });
  });
}

/** The greeting that a client got, and its answer. */
type Introduction = Readonly<{ response: HandshakeResponse; offered: number; nonce: Buffer; sessionId: number }>;
type Parties = Readonly<{ channel: ClientChannel; server: BackendSession; host: LoginHost; client: HeaderSource }>;

/** Does the same for a client that the dump port has greeted. `sequence` is that of the next packet to the client. */
export function continueGreeting(
  parties: Parties,
  introduction: Introduction & Readonly<{ sequence: number }>,
): Promise<Greeted | null> {
  return LoginExchange.run(parties.channel, introduction.sequence, (exchange) =>
    identify(exchange, parties, introduction),
  );
}

async function identify(
  exchange: LoginExchange,
  { channel, server, host, client }: Parties,
  { response, offered, nonce, sessionId }: Introduction,
): Promise<Greeted> {
  const capabilities = (response.capabilities & offered) >>> 0;
  const compression = compressionOf(capabilities, response.zstdLevel ?? 0);
  if (compression?.algorithm === 'zstd' && (compression.level < 1 || compression.level > ZSTD_LEVEL_MAX)) {
    const why = `zstd compression of level ${compression.level}, not 1 to ${ZSTD_LEVEL_MAX}`;
    throw exchange.refusal(LOGIN_ERROR.MALFORMED_PACKET, 'HY000', why);
  }
  if (host.requireTls && !channel.secure) {
    throw exchange.refusal(LOGIN_ERROR.INSECURE_TRANSPORT, 'HY000', 'this port requires TLS (see [split] require_tls)');
  }
  const canSwitch = hasCapability(capabilities, CAPABILITY.PLUGIN_AUTH);
  const { credentials, last } = await authenticate(exchange, host, {
    ...response,
    plugin: canSwitch ? response.plugin : AUTH_PLUGIN.NATIVE,
    canSwitch,
    nonce,
    address: client.address,
    secure: channel.secure,
    server: server.target,
  });
  return {
    identity: {
      client,
      sessionId,
      credentials,
      capabilities: serverCapabilities(capabilities),
      charset: response.charset,
      attributes: attributesFor(response.attributes ?? {}, client, sessionId),
    },
    capabilities,
    database: response.database ?? '',
    compression,
    last,
    sequence: exchange.sequence,
  };
}

/** Does the same for COM_CHANGE_USER. */
export function greetAgain(
  channel: ClientChannel,
  host: LoginHost,
  client: HeaderSource,
  change: ChangeUser,
  before: Readonly<{ identity: Identity; capabilities: number }>,
): Promise<Greeted | null> {
  return LoginExchange.run(channel, 1, async (exchange) => {
    if (!hasCapability(before.capabilities, CAPABILITY.PLUGIN_AUTH)) {
      const why = 'on this port, COM_CHANGE_USER needs a client that supports authentication plugins';
      throw exchange.refusal(LOGIN_ERROR.UNSUPPORTED_AUTH, '08004', why);
    }
    const master = host.routeMaster();
    const route = master.kind === 'target' ? master : host.routeReplica();
    const { credentials, last } = await authenticate(exchange, host, {
      ...change,
      // The command answers the nonce of the handshake, which the port does not keep.
      authResponse: null,
      canSwitch: true,
      nonce: newNonce(host),
      address: client.address,
      secure: channel.secure,
      server: route.kind === 'target' ? route.target : null,
    });
    const charset = change.charset ?? before.identity.charset;
    return {
      identity: {
        ...before.identity,
        credentials,
        // A login at a server has one byte for the collation. All collations with larger numbers belong to utf8mb4.
        charset: charset > 0xff ? CHARSET_UTF8MB4 : charset,
        attributes: attributesFor(change.attributes, client, before.identity.sessionId),
      },
      capabilities: before.capabilities,
      database: change.database,
      compression: null,
      last,
      sequence: exchange.sequence,
    };
  });
}

export function serverCapabilities(capabilities: number): number {
  return ((capabilities & PASSED_ON) | NEEDED) >>> 0;
}

/**
 * Adds the address of the client to its attributes, because the server sees only the proxy. The added ones come first,
 * because the server truncates a long list.
 */
function attributesFor(
  attributes: Readonly<Record<string, string>>,
  client: Readonly<{ address: string; port: number }>,
  sessionId: number,
): Readonly<Record<string, string>> {
  const ours = { [CLIENT_ATTRIBUTE]: `${client.address}:${client.port}`, ...sessionAttribute(sessionId) };
  return { ...ours, ...attributes, ...ours };
}

/** Returns 20 random bytes. As in mysqld, none is 0 or a dollar sign. */
function newNonce(host: LoginHost): Buffer {
  return Buffer.from(
    host
      .random(SCRAMBLE_BYTES)
      .map((byte) => 33 + (byte % 90))
      .map((byte) => (byte === 0x24 ? 33 : byte)),
  );
}
