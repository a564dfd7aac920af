/**
 * Reads and writes the header that a load balancer puts before a client's first byte, in both versions of HAProxy's
 * "The PROXY protocol" (proxy-protocol.txt).
 *
 *   v1   PROXY TCP4 192.0.2.7 192.0.2.1 51000 3306\r\n      or PROXY UNKNOWN ...\r\n; at most 107 bytes
 *   v2   signature (12) | version 2, command | family, protocol | length u16 | addresses | TLVs
 */

import { isIP, type Socket } from 'node:net';
import { plainAddress } from '../../base/connections-by-subnet.ts';
import { isLoopback } from '../../base/topology.ts';

export type HeaderResult =
  /** The header is not complete yet. */
  | Readonly<{ kind: 'more' }>
  /** The header is the first `length` bytes. `source` is null for a health check or an unknown client. */
  | Readonly<{ kind: 'header'; length: number; source: HeaderSource | null }>
  | Readonly<{ kind: 'invalid'; reason: string }>;

export type HeaderSource = Readonly<{ address: string; port: number }>;

const V1_BYTES_MAX = 107;
const V1_START = Buffer.from('PROXY ');
const V2_SIGNATURE = Buffer.from([0x0d, 0x0a, 0x0d, 0x0a, 0x00, 0x0d, 0x0a, 0x51, 0x55, 0x49, 0x54, 0x0a]);
const V2_FIXED_BYTES = 16;
/** This limit includes TLVs, such as certificate fields. The length field would allow 64 KiB. */
const V2_BYTES_MAX = 4096;

const MORE: HeaderResult = { kind: 'more' };
const invalid = (reason: string): HeaderResult => ({ kind: 'invalid', reason });

/** Parses the header from everything that a connection has sent so far. */
export function parseProxyHeader(bytes: Buffer): HeaderResult {
  if (isStartOf(bytes, V2_SIGNATURE)) return parseV2(bytes);
  if (isStartOf(bytes, V1_START)) return parseV1(bytes);
  return invalid(bytes.length === 0 ? 'nothing was sent' : 'the first bytes are no PROXY header');
}

function isStartOf(bytes: Buffer, wanted: Buffer): boolean {
  const length = Math.min(bytes.length, wanted.length);
  return length > 0 && bytes.compare(wanted, 0, length, 0, length) === 0;
}

function parseV1(bytes: Buffer): HeaderResult {
  const end = bytes.subarray(0, V1_BYTES_MAX).indexOf('\r\n');
  if (end < 0) return bytes.length < V1_BYTES_MAX ? MORE : invalid(`a line of more than ${V1_BYTES_MAX} bytes`);
  const length = end + 2;
  const line = bytes.toString('latin1', 0, end);
  const [, family, source = '', destination = '', sourcePort = '', destinationPort = '', ...more] = line.split(' ');
  if (family === 'UNKNOWN') return { kind: 'header', length, source: null };
  const version = { TCP4: 4, TCP6: 6 }[family ?? ''];
  const addresses = version !== undefined && isIP(source) === version && isIP(destination) === version;
  if (!addresses || !isPort(sourcePort) || !isPort(destinationPort) || more.length > 0) {
    return invalid(`not understood: ${JSON.stringify(line)}`);
  }
  return { kind: 'header', length, source: { address: source, port: Number(sourcePort) } };
}

const isPort = (text: string): boolean => /^(0|[1-9]\d{0,4})$/.test(text) && Number(text) <= 65_535;

function parseV2(bytes: Buffer): HeaderResult {
  if (bytes.length < V2_FIXED_BYTES) return MORE;
  const command = bytes[12]!;
  if (command >> 4 !== 2) return invalid(`version ${command >> 4} of the PROXY protocol`);
  const length = V2_FIXED_BYTES + bytes.readUInt16BE(14);
  if (length > V2_BYTES_MAX) return invalid(`a header of ${length} bytes, but the limit is ${V2_BYTES_MAX}`);
  if ((command & 0x0f) > 1) return invalid(`command ${command & 0x0f}`);
  if (bytes.length < length) return MORE;
  const local = (command & 0x0f) === 0;
  const family = bytes[13]! >> 4;
  if (local || (family !== 1 && family !== 2)) return { kind: 'header', length, source: null };
  const addressBytes = family === 1 ? 4 : 16;
  if (length - V2_FIXED_BYTES < 2 * addressBytes + 4) return invalid(`addresses cut off after ${length} bytes`);
  const raw = bytes.subarray(V2_FIXED_BYTES, V2_FIXED_BYTES + addressBytes);
  const port = bytes.readUInt16BE(V2_FIXED_BYTES + 2 * addressBytes);
  return { kind: 'header', length, source: { address: family === 1 ? raw.join('.') : ipv6Text(raw), port } };
}

const MAPPED_V4 = Buffer.from('00000000000000000000ffff', 'hex');

/** Formats an address as sockets do (RFC 5952). A mapped IPv4 address becomes plain IPv4. */
function ipv6Text(raw: Buffer): string {
  if (raw.subarray(0, 12).equals(MAPPED_V4)) return raw.subarray(12).join('.');
  const groups = Array.from({ length: 8 }, (_, i) => raw.readUInt16BE(2 * i).toString(16));
  return new URL(`http://[${groups.join(':')}]`).hostname.slice(1, -1);
}

/** This header tells the receiver to use the addresses of the connection itself. */
const LOCAL = Buffer.concat([V2_SIGNATURE, Buffer.from([0x20, 0, 0, 0])]);

/**
 * Returns the header that tells the connected `server` about a client. It names no client on loopback, because Percona
 * Server refuses such a header: accounts of localhost are trusted more.
 */
export function headerFor(client: HeaderSource, server: Socket): Buffer {
  if (isLoopback(client.address)) return LOCAL;
  return encodeProxyHeader(client, {
    address: plainAddress(server.remoteAddress ?? ''),
    port: server.remotePort ?? 0,
  });
}

/** Encodes a header of version 2. It carries no addresses if the two belong to different families. */
export function encodeProxyHeader(source: HeaderSource, destination: HeaderSource): Buffer {
  const family = isIP(source.address);
  if (family === 0 || family !== isIP(destination.address)) return LOCAL;
  const body = Buffer.concat([ipBytes(source.address), ipBytes(destination.address), Buffer.alloc(4)]);
  body.writeUInt16BE(source.port, body.length - 4);
  body.writeUInt16BE(destination.port, body.length - 2);
  const fixed = Buffer.from([0x21, family === 4 ? 0x11 : 0x21, 0, body.length]);
  return Buffer.concat([V2_SIGNATURE, fixed, body]);
}

function ipBytes(address: string): Buffer {
  if (isIP(address) === 4) return Buffer.from(address.split('.').map(Number));
  const full = new URL(`http://[${address.split('%')[0]}]`).hostname.slice(1, -1);
  const [head = '', tail] = full.split('::');
  const left = head === '' ? [] : head.split(':');
  const right = tail === undefined || tail === '' ? [] : tail.split(':');
  const zeros = Array.from({ length: 8 - left.length - right.length }, () => '0');
  const bytes = Buffer.alloc(16);
  for (const [i, group] of [...left, ...zeros, ...right].entries())
    bytes.writeUInt16BE(Number.parseInt(group, 16), 2 * i);
  return bytes;
}
