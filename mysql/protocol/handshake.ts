/** Encodes and parses the packets of a login. */
import { PhxError } from '../../base/errors.ts';
import { ByteReader } from '../byte-reader.ts';
import { cstring, encodeLenencBytes, u16le, u32le } from '../lenenc.ts';
import { CAPABILITY, hasCapability } from './capabilities.ts';

/** The greeting, which a server sends as the first packet of a connection (protocol 10). */
export type Handshake = Readonly<{
  serverVersion: string;
  connectionId: number;
  /** 20 bytes, none of them 0. */
  scramble: Uint8Array;
  authPlugin: string;
  capabilities: number;
  charset: number;
  status: number;
}>;

/** The user and database of a login as the client wrote them, in its character set. */
export type RawNames = Readonly<{ user: Buffer; database: Buffer }>;

/** The client's answer (protocol 41). */
export type HandshakeResponse = Readonly<{
  user: string;
  authResponse: Uint8Array;
  plugin: string;
  database?: string;
  attributes?: Readonly<Record<string, string>>;
  capabilities: number;
  charset: number;
  /** The size of the largest packet that the client accepts, in bytes. */
  maxPacket: number;
  /** The level, from 1 to 22, if the client asks for ZSTD_COMPRESSION_ALGORITHM. */
  zstdLevel?: number;
  /** Present only if the names are not UTF-8, in which case `user` and `database` have lost some characters. */
  rawNames?: RawNames | undefined;
}>;

export type AuthSwitch = Readonly<{ plugin: string; scramble: Uint8Array }>;

export const SCRAMBLE_BYTES = 20;
const PROTOCOL_VERSION = 10;
const SCRAMBLE_HEAD_BYTES = 8;
const SSL_REQUEST_BYTES = 32;
const AUTH_SWITCH = 0xfe;
const AUTH_MORE_DATA = 0x01;

/*
 * 0a | server version\0 | connection id u32 | scramble[0..8] | 00 | capabilities low u16 | charset u8 | status u16 |
 * capabilities high u16 | scramble length + 1 u8 | 10 zeros | scramble[8..20] 00 | plugin\0
 */
export function encodeHandshake(handshake: Handshake): Buffer {
  if (handshake.scramble.length !== SCRAMBLE_BYTES) {
    throw new PhxError('MYSQL_PROTOCOL', `encode handshake: scramble has ${handshake.scramble.length} bytes, not 20`);
  }
  return Buffer.concat([
    Buffer.from([PROTOCOL_VERSION]),
    cstring(handshake.serverVersion),
    u32le(handshake.connectionId),
    handshake.scramble.subarray(0, SCRAMBLE_HEAD_BYTES),
    Buffer.from([0]),
    u16le(handshake.capabilities & 0xffff),
    Buffer.from([handshake.charset & 0xff]),
    u16le(handshake.status),
    u16le(handshake.capabilities >>> 16),
    Buffer.from([SCRAMBLE_BYTES + 1]),
    Buffer.alloc(10),
    handshake.scramble.subarray(SCRAMBLE_HEAD_BYTES),
    Buffer.from([0]),
    cstring(handshake.authPlugin),
  ]);
}

/** Throws MYSQL_PROTOCOL. A server that refuses the connection sends an ERR instead, so check isErr first. */
export function parseHandshake(payload: Uint8Array): Handshake {
  const reader = new ByteReader(payload, 'handshake');
  const version = reader.u8();
  if (version !== PROTOCOL_VERSION) throw reader.bad(`protocol version ${version}, not ${PROTOCOL_VERSION}`);
  const serverVersion = reader.cstring();
  const connectionId = reader.u32();
  const head = reader.bytes(SCRAMBLE_HEAD_BYTES);
  reader.skip(1);
  const low = reader.u16();
  const charset = reader.u8();
  const status = reader.u16();
  const capabilities = (low | (reader.u16() << 16)) >>> 0;
  if (!hasCapability(capabilities, CAPABILITY.PROTOCOL_41 | CAPABILITY.SECURE_CONNECTION)) {
    throw reader.bad('the server does not speak protocol 4.1');
  }
  const scrambleLength = reader.u8();
  reader.skip(10);
  const tail = reader.bytes(Math.max(13, scrambleLength - SCRAMBLE_HEAD_BYTES));
  const authPlugin = hasCapability(capabilities, CAPABILITY.PLUGIN_AUTH) ? reader.cstring() : '';
  const scramble = Buffer.concat([head, tail]).subarray(0, SCRAMBLE_BYTES);
  return { serverVersion, connectionId, scramble, authPlugin, capabilities, charset, status };
}

/** Returns the connection id in a server's first bytes, or null if they are no greeting, such as a refusal. */
export function connectionIdInGreeting(packet: Buffer): number | null {
  const payloadAt = 4;
  const idAt = packet.indexOf(0, payloadAt) + 1;
  return packet[payloadAt] === PROTOCOL_VERSION && idAt > 0 && idAt + 4 <= packet.length
    ? packet.readUInt32LE(idAt)
    : null;
}

/** Says whether a packet asks for TLS. Such a packet is only the fixed head of a response, with the SSL flag. */
export function isSslRequest(payload: Uint8Array): boolean {
  if (payload.length !== SSL_REQUEST_BYTES) return false;
  return hasCapability(new ByteReader(payload, 'TLS request').u32(), CAPABILITY.SSL | CAPABILITY.PROTOCOL_41);
}

/**
 * Returns the TLS request that precedes `response`, which is its fixed head. The server parses the response by the
 * flags of the request, so with other flags it would mistake the database for the plugin.
 */
export const sslRequestOf = (response: Buffer): Buffer => response.subarray(0, SSL_REQUEST_BYTES);

/*
 * capabilities u32 | max packet u32 | charset u8 | 23 zeros | user\0 | auth response (lenenc, or u8 length) |
 * [database\0] | [plugin\0] | [lenenc size of attributes | (lenenc key | lenenc value)*] | [zstd level u8]
 * CONNECT_WITH_DB, PLUGIN_AUTH and CONNECT_ATTRS follow from what is there.
 */
export function encodeHandshakeResponse(response: HandshakeResponse): Buffer {
  const database = response.database;
  const attributes = response.attributes;
  const optional = CAPABILITY.CONNECT_WITH_DB | CAPABILITY.CONNECT_ATTRS;
  const capabilities =
    ((response.capabilities & ~optional) |
      CAPABILITY.PROTOCOL_41 |
      CAPABILITY.SECURE_CONNECTION |
      CAPABILITY.PLUGIN_AUTH |
      CAPABILITY.PLUGIN_AUTH_LENENC_CLIENT_DATA |
      (database === undefined ? 0 : CAPABILITY.CONNECT_WITH_DB) |
      (attributes === undefined ? 0 : CAPABILITY.CONNECT_ATTRS)) >>>
    0;
  const parts: Buffer[] = [
    u32le(capabilities),
    u32le(response.maxPacket),
    Buffer.from([response.charset & 0xff]),
    Buffer.alloc(23),
    nameBytes(response.user, response.rawNames?.user),
    encodeLenencBytes(response.authResponse),
  ];
  if (database !== undefined) parts.push(nameBytes(database, response.rawNames?.database));
  parts.push(cstring(response.plugin));
  if (attributes !== undefined) {
    const pairs = Object.entries(attributes).flatMap(([key, value]) => [
      encodeLenencBytes(key),
      encodeLenencBytes(value),
    ]);
    parts.push(encodeLenencBytes(Buffer.concat(pairs)));
  }
  return Buffer.concat(parts);
}

function nameBytes(name: string, raw: Buffer | undefined): Buffer {
  return raw?.toString() === name ? Buffer.concat([raw, Buffer.from([0])]) : cstring(name);
}

/** Reads a NUL-terminated name from `reader`, which reads `payload`, without decoding it. */
export function readName(reader: ByteReader, payload: Uint8Array): Buffer {
  const from = reader.offset;
  reader.cstring();
  return Buffer.from(payload.subarray(from, reader.offset - 1));
}

/** Returns the property `rawNames` if decoding the names as UTF-8 would change them. */
export function rawNamesOf(user: Buffer, database: Buffer): Readonly<{ rawNames?: RawNames }> {
  return [user, database].every((name) => Buffer.from(name.toString()).equals(name))
    ? {}
    : { rawNames: { user, database } };
}

/** Throws MYSQL_PROTOCOL on anything but a protocol 41 response. An empty `plugin` means that the client named none. */
export function parseHandshakeResponse(payload: Uint8Array): HandshakeResponse {
  const reader = new ByteReader(payload, 'handshake response');
  const capabilities = reader.u32();
  if (!hasCapability(capabilities, CAPABILITY.PROTOCOL_41)) throw reader.bad('the client does not speak protocol 4.1');
  const maxPacket = reader.u32();
  const charset = reader.u8();
  reader.skip(23);
  const user = readName(reader, payload);
  let authResponse: Buffer;
  if (hasCapability(capabilities, CAPABILITY.PLUGIN_AUTH_LENENC_CLIENT_DATA)) authResponse = reader.lenencBytes();
  else if (hasCapability(capabilities, CAPABILITY.SECURE_CONNECTION)) authResponse = reader.bytes(reader.u8());
  else authResponse = Buffer.from(reader.cstring());
  // A client may set CONNECT_WITH_DB and PLUGIN_AUTH and yet end the packet here; the server takes that as empty.
  const database =
    hasCapability(capabilities, CAPABILITY.CONNECT_WITH_DB) && reader.remaining > 0
      ? readName(reader, payload)
      : Buffer.alloc(0);
  const plugin = hasCapability(capabilities, CAPABILITY.PLUGIN_AUTH) && reader.remaining > 0 ? reader.cstring() : '';
  const attributes =
    hasCapability(capabilities, CAPABILITY.CONNECT_ATTRS) && reader.remaining > 0
      ? readAttributes(reader.lenencBytes())
      : {};
  const zstd = hasCapability(capabilities, CAPABILITY.ZSTD_COMPRESSION_ALGORITHM) && reader.remaining > 0;
  return {
    user: user.toString(),
    authResponse,
    plugin,
    ...(database.length === 0 ? {} : { database: database.toString() }),
    ...rawNamesOf(user, database),
    attributes,
    capabilities,
    charset,
    maxPacket,
    ...(zstd ? { zstdLevel: reader.u8() } : {}),
  };
}

/** Parses connection attributes: (lenenc key | lenenc value)*. */
export function readAttributes(bytes: Uint8Array): Readonly<Record<string, string>> {
  const attributes: Record<string, string> = Object.create(null) as Record<string, string>;
  const pairs = new ByteReader(bytes, 'connection attributes');
  while (pairs.remaining > 0) {
    const key = pairs.lenencBytes().toString('utf8');
    attributes[key] = pairs.lenencBytes().toString('utf8');
  }
  return attributes;
}

/** fe | plugin\0 | scramble | 00 */
export function encodeAuthSwitch(request: AuthSwitch): Buffer {
  return Buffer.concat([Buffer.from([AUTH_SWITCH]), cstring(request.plugin), request.scramble, Buffer.from([0])]);
}

export function isAuthSwitch(payload: Uint8Array): boolean {
  return payload[0] === AUTH_SWITCH && payload.length > 1;
}

export function parseAuthSwitch(payload: Uint8Array): AuthSwitch {
  const reader = new ByteReader(payload, 'auth switch');
  const marker = reader.u8();
  if (marker !== AUTH_SWITCH) throw reader.bad(`begins with ${marker}`);
  const plugin = reader.cstring();
  const rest = reader.rest();
  return { plugin, scramble: rest.at(-1) === 0 ? rest.subarray(0, -1) : rest };
}

/** 01 | data; for caching_sha2_password `data` is FAST_AUTH_OK or FULL_AUTH. */
export function encodeAuthMoreData(data: Uint8Array | number): Buffer {
  return Buffer.concat([Buffer.from([AUTH_MORE_DATA]), typeof data === 'number' ? Buffer.from([data]) : data]);
}

export function isAuthMoreData(payload: Uint8Array): boolean {
  return payload[0] === AUTH_MORE_DATA;
}

export function parseAuthMoreData(payload: Uint8Array): Buffer {
  const reader = new ByteReader(payload, 'auth data');
  const marker = reader.u8();
  if (marker !== AUTH_MORE_DATA) throw reader.bad(`begins with ${marker}`);
  return reader.rest();
}
