// This file recognises the binlog events that prepare, commit or roll back an XA transaction.

import { constants, zstdDecompressSync } from 'node:zlib';
import { PhxError } from '../../base/errors.ts';
import { asBuffer } from '../byte-reader.ts';
import {
  EVENT_HEADER_BYTES,
  EVENT_TYPE,
  parseEventHeader,
  parseQuery,
  parseTransactionPayload,
  parseXaPrepare,
} from './binlog-event.ts';
import { isIgnorable } from './unknown-events.ts';

/**
 * The effect of one binlog transaction on an XA transaction. A one-phase commit leaves nothing prepared.
 *
 *   XA START … XA END, XA_PREPARE event ──► prepare ──┬─► XA COMMIT query   ──► commit
 *   (plain, or all inside a compressed payload)       └─► XA ROLLBACK query ──► rollback
 */
export type XaStep = Readonly<{
  /** 'unclear' means that the transaction may be an XA PREPARE, but it is compressed and cannot be inspected. */
  kind: 'prepare' | 'commit' | 'rollback' | 'unclear';
  xid: string;
}>;

/** A compressed XA transaction that is larger than this is not decompressed to see how it ends. */
export const XA_PAYLOAD_BYTES_MAX = 256 * 1024 * 1024;
/** The longest text that formatXid writes: 64 bytes each of gtrid and bqual in hex, and the format id. */
export const XID_CHARS_MAX = 2 * (64 * 2 + 3) + 2 + 10;

const RESOLVED = /^XA (COMMIT|ROLLBACK) X'([0-9a-f]*)',X'([0-9a-f]*)',(\d+)$/i;
const STARTED = /^XA START X'([0-9a-f]*)',X'([0-9a-f]*)',(\d+)$/i;
/**
 * The fixed part of a query event is: thread u32 | seconds u32 | database length u8 | error u16 | status length u16.
 */
const QUERY_FIXED_BYTES = 13;
const XA = Buffer.from('XA ');
const ZSTD = 0;
const UNCOMPRESSED = 255;
const UNCLEAR: XaStep = { kind: 'unclear', xid: '' };

/** Formats an xid as the statements in the binlog do, so that it has the same text wherever it was read. */
export function formatXid(gtrid: string, bqual: string, formatId: number): string {
  return `X'${gtrid.toLowerCase()}',X'${bqual.toLowerCase()}',${formatId}`;
}

/** Returns the xid in a row of XA RECOVER CONVERT XID. Its `data` column is 0x, then gtrid and bqual in hex. */
export function xidOfRow(row: Readonly<Record<string, unknown>>): string {
  const data = String(row['data']).replace(/^0x/i, '');
  const gtridChars = Number(row['gtrid_length']) * 2;
  const bqualChars = Number(row['bqual_length']) * 2;
  // The format id has 64 bits. A number is not exact beyond 2^53, but such an id never gets into the log.
  const formatId = Number(row['formatID']);
  if (!/^[0-9a-f]*$/i.test(data) || data.length !== gtridChars + bqualChars || !Number.isInteger(formatId)) {
    throw new PhxError('MYSQL_PROTOCOL', `read XA RECOVER: ${JSON.stringify(row).slice(0, 200)} is not a valid XID`);
  }
  return formatXid(data.slice(0, gtridChars), data.slice(gtridChars), formatId);
}

/**
 * Returns the XA step that `event` performs, or null if it performs none. `event` is one of the events that follow a
 * transaction's GTID event. Throws BINLOG_CORRUPT.
 */
export function xaStepOf(event: Uint8Array, withCrc = true): XaStep | null {
  switch (event[4]) {
    case EVENT_TYPE.XA_PREPARE: {
      const { onePhase, gtrid, bqual, formatId } = parseXaPrepare(event, withCrc);
      return onePhase ? null : { kind: 'prepare', xid: formatXid(hex(gtrid), hex(bqual), formatId) };
    }
    case EVENT_TYPE.QUERY: {
      if (!beginsWithXa(event)) return null;
      const { sql } = parseQuery(event, withCrc);
      refuseUnreplicable(STARTED.exec(sql)?.[3]);
      const [, word = '', gtrid = '', bqual = '', formatId] = RESOLVED.exec(sql) ?? [];
      if (word === '') return null;
      return {
        kind: word.toUpperCase() === 'COMMIT' ? 'commit' : 'rollback',
        xid: formatXid(gtrid, bqual, Number(formatId)),
      };
    }
    case EVENT_TYPE.TRANSACTION_PAYLOAD:
      return stepInPayload(event, withCrc);
    default:
      return null;
  }
}

/** Checks whether a query begins with "XA " without decoding the event, because most queries are BEGIN. */
function beginsWithXa(event: Uint8Array): boolean {
  const bytes = asBuffer(event);
  if (bytes.length < EVENT_HEADER_BYTES + QUERY_FIXED_BYTES) return false;
  const databaseBytes = bytes.readUInt8(EVENT_HEADER_BYTES + 8);
  const statusBytes = bytes.readUInt16LE(EVENT_HEADER_BYTES + 11);
  const at = EVENT_HEADER_BYTES + QUERY_FIXED_BYTES + statusBytes + databaseBytes + 1;
  return bytes[at] === XA[0] && bytes.subarray(at, at + XA.length).equals(XA);
}

/**
 * Finds the XA step in a compressed transaction. An XA transaction begins with XA START, so for all other transactions
 * only the first block is decompressed. A payload that cannot be inspected is reported as 'unclear': it must not stop
 * the stream, and callers must not assume anything about it.
 */
function stepInPayload(event: Uint8Array, withCrc: boolean): XaStep | null {
  const { compression, uncompressedBytes, payload } = parseTransactionPayload(event, withCrc);
  if (compression !== ZSTD && compression !== UNCOMPRESSED) return UNCLEAR;
  const plain = compression === UNCOMPRESSED;
  const head = plain ? payload : inflate(payload.subarray(0, firstBlockEnd(payload)), FIRST_BLOCK_BYTES_MAX);
  const known = head === null ? null : afterIgnorable(head);
  if (known === null) return UNCLEAR;
  const xid = startedIn(known);
  if (xid === null) return null;
  if (uncompressedBytes > XA_PAYLOAD_BYTES_MAX) return { kind: 'unclear', xid };
  const events = plain ? payload : inflate(payload, XA_PAYLOAD_BYTES_MAX);
  if (events === null) return { kind: 'unclear', xid };
  let step: XaStep | null = null;
  for (let at = 0; at < events.length;) {
    const { type, size } = parseEventHeader(events, at);
    if (type === EVENT_TYPE.XA_PREPARE) step = xaStepOf(events.subarray(at, at + size), false);
    at += size;
  }
  return step;
}

/** Returns `events` from the first one on that is not ignorable, or null if they end before its header does. */
function afterIgnorable(events: Uint8Array): Uint8Array | null {
  for (let at = 0; at + EVENT_HEADER_BYTES <= events.length;) {
    const header = parseEventHeader(events, at);
    if (!isIgnorable(header)) return events.subarray(at);
    at += header.size;
  }
  return null;
}

/** Returns the xid if `events` begins with XA START, and null otherwise. */
function startedIn(events: Uint8Array): string | null {
  const { type, size } = parseEventHeader(events);
  const first = events.subarray(0, size);
  if (type !== EVENT_TYPE.QUERY || first.length < size || !beginsWithXa(first)) return null;
  const [, gtrid, bqual = '', formatId] = STARTED.exec(parseQuery(first, false).sql) ?? [];
  refuseUnreplicable(formatId);
  return gtrid === undefined ? null : formatXid(gtrid, bqual, Number(formatId));
}

/**
 * Throws if a format id is too large to replicate. mysqld accepts 64 bits, but the XA PREPARE event has only 32. Every
 * replica would prepare a different xid from the one that is committed later, and would stop with error 1397. Such a
 * transaction must not get into the log. It is lost, and its client never gets an acknowledgement.
 */
function refuseUnreplicable(formatId: string | undefined): void {
  if (formatId === undefined || Number(formatId) <= FORMAT_ID_MAX) return;
  throw new PhxError(
    'BINLOG_CORRUPT',
    `XA START with format id ${formatId}: no replica can follow beyond ${FORMAT_ID_MAX}`,
  );
}

const FORMAT_ID_MAX = 0xffff_ffff;
const FIRST_BLOCK_BYTES_MAX = 128 * 1024;
const RLE_BLOCK = 1;

/**
 * Returns the offset at which the first block of a zstd frame ends. A frame begins as follows (RFC 8878):
 *   magic u32 | descriptor u8 | [window u8] | [dictionary] | [size] | block: last 1 bit, type 2 bits, size 21 bits
 */
function firstBlockEnd(frame: Uint8Array): number {
  const descriptor = frame[4] ?? 0;
  const singleSegment = (descriptor & 0x20) !== 0;
  const sizeBytes = [singleSegment ? 1 : 0, 2, 4, 8][descriptor >> 6] as number;
  const dictionaryBytes = [0, 1, 2, 4][descriptor & 3] as number;
  const at = 5 + (singleSegment ? 0 : 1) + dictionaryBytes + sizeBytes;
  const block = (frame[at] ?? 0) | ((frame[at + 1] ?? 0) << 8) | ((frame[at + 2] ?? 0) << 16);
  return at + 3 + (((block >> 1) & 3) === RLE_BLOCK ? 1 : block >> 3);
}

/**
 * Decompresses a payload, or as much of a truncated one as there is. Returns null if the payload is invalid or the
 * result would exceed `maxOutputLength`.
 */
function inflate(payload: Uint8Array, maxOutputLength: number): Uint8Array | null {
  try {
    return zstdDecompressSync(payload, { finishFlush: constants.ZSTD_e_flush, maxOutputLength });
  } catch {
    return null;
  }
}

const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString('hex');
