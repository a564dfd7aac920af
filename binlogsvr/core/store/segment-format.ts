/**
 * The records of the segment files (store format 3). A segment is a run of records followed by zeros. The records of
 * one synced write form a group, and a group never spans two segments. All numbers are big-endian.
 *
 *   head    0  marker     u32   a random number of this store; the parser searches for it to get past damage
 *           4  head crc   u32   over bytes 8 to 37, seeded with the record's place, so a misplaced record is invalid
 *           8  kind       u8
 *           9  last       u8    1 in the last record of a group
 *          10  length     u32   of the payload
 *          14  back       u32   bytes between the start of the group and this record
 *          18  position   u64   bytes of all earlier records in all segments, so every lost record leaves a hole
 *          26  seq        u64   the acceptor's dense sequence number, or 0 for a record outside that sequence
 *          34  body crc   u32   over the body; the index keeps a copy
 *   body   38  instance   u64
 *          46  ballot     u64
 *          54  payload
 */
import { crc32 } from '@node-rs/crc32';
import type { Ballot, InstanceId } from '../../../base/brands.ts';
import { getU64, putU64 } from './bytes.ts';

export const KIND = {
  /** An accepted or learned value. */
  entry: 1,
  promise: 2,
  /** An entry of putMeta. The payload is JSON: [key, value]. */
  meta: 3,
  /** A purge or an installed snapshot. The payload is the PurgePoint as JSON. */
  base: 4,
  /** A chosen value that was fetched again from a peer. */
  repair: 5,
  /** Stands for a chosen value that migration found damaged. The payload is its old slot as JSON, or empty. */
  damaged: 6,
} as const;
export type Kind = (typeof KIND)[keyof typeof KIND];

const HEAD_CRC_AT = 4;
const KIND_AT = 8;
const LAST_AT = 9;
const LENGTH_AT = 10;
const BACK_AT = 14;
const POSITION_AT = 18;
const SEQ_AT = 26;
const BODY_CRC_AT = 34;
const BODY_AT = 38;
const BALLOT_AT = 46;
export const HEADER_BYTES = 54;

/** A place in the segment files. `position` counts the bytes of all records before it. */
export type Place = Readonly<{ segment: number; offset: number; position: number }>;

/** Where a record lies, how long its payload is, and the checksum of its body. */
export type Slot = Place & Readonly<{ length: number; crc: number }>;

/** The contents of a record. */
export type Content = Readonly<{ kind: Kind; seq: number; instance: InstanceId; ballot: Ballot; payload: Uint8Array }>;

export type ParsedRecord = Content &
  Readonly<{
    slot: Slot;
    /** The position of the first record of its group. */
    group: number;
    last: boolean;
    /** False if only the head is sound. Then instance, ballot and payload cannot be trusted. */
    intact: boolean;
  }>;

export function groupBytes(records: readonly Content[]): number {
  let bytes = 0;
  for (const { payload } of records) bytes += HEADER_BYTES + payload.length;
  return bytes;
}

/** Encodes one group, which will be written at `start`, at the beginning of `into`. Returns each record's slot. */
export function encodeGroup(into: Buffer, marker: number, start: Place, records: readonly Content[]): Slot[] {
  const slots: Slot[] = [];
  const { segment } = start;
  let at = 0;
  for (const { kind, seq, instance, ballot, payload } of records) {
    const { length } = payload;
    const offset = start.offset + at;
    const position = start.position + at;
    const end = at + HEADER_BYTES + length;
    putU64(into, instance, at + BODY_AT);
    putU64(into, ballot, at + BALLOT_AT);
    into.set(payload, at + HEADER_BYTES);
    const crc = crc32(into.subarray(at + BODY_AT, end));
    into.writeUInt32BE(marker, at);
    into[at + KIND_AT] = kind;
    into[at + LAST_AT] = slots.length === records.length - 1 ? 1 : 0;
    into.writeUInt32BE(length, at + LENGTH_AT);
    into.writeUInt32BE(at, at + BACK_AT);
    putU64(into, position, at + POSITION_AT);
    putU64(into, seq, at + SEQ_AT);
    into.writeUInt32BE(crc, at + BODY_CRC_AT);
    into.writeUInt32BE(headCrc(into, at, segment, offset), at + HEAD_CRC_AT);
    slots.push({ segment, offset, position, length, crc });
    at = end;
  }
  return slots;
}

/** Parses the record at `bytes[at]`, which lies at `offset` of `segment`. Returns null if no sound head is there. */
export function parseRecord(bytes: Buffer, at: number, segment: number, offset: number): ParsedRecord | null {
  if (at + HEADER_BYTES > bytes.length) return null;
  if (bytes.readUInt32BE(at + HEAD_CRC_AT) !== headCrc(bytes, at, segment, offset)) return null;
  const kind = bytes[at + KIND_AT] as Kind;
  if (kind < KIND.entry || kind > KIND.damaged) return null;
  const length = bytes.readUInt32BE(at + LENGTH_AT);
  const position = getU64(bytes, at + POSITION_AT);
  const crc = bytes.readUInt32BE(at + BODY_CRC_AT);
  const end = at + HEADER_BYTES + length;
  return {
    kind,
    seq: getU64(bytes, at + SEQ_AT),
    instance: getU64(bytes, at + BODY_AT) as InstanceId,
    ballot: getU64(bytes, at + BALLOT_AT) as Ballot,
    payload: bytes.subarray(at + HEADER_BYTES, end),
    slot: { segment, offset, position, length, crc },
    group: position - bytes.readUInt32BE(at + BACK_AT),
    last: bytes[at + LAST_AT] === 1,
    intact: end <= bytes.length && crc32(bytes.subarray(at + BODY_AT, end)) === crc,
  };
}

/** Yields every record with a sound head in a segment file from offset `from` on, also those that follow damage. */
export function* parseSegment(bytes: Buffer, marker: number, segment: number, from: number): Generator<ParsedRecord> {
  const pattern = Buffer.alloc(4);
  pattern.writeUInt32BE(marker);
  for (let at = bytes.indexOf(pattern, from); at >= 0;) {
    const record = parseRecord(bytes, at, segment, at);
    if (record !== null) yield record;
    at = bytes.indexOf(pattern, record === null ? at + 1 : at + HEADER_BYTES + record.slot.length);
  }
}

/** Returns the ballot field of a damaged record, which may itself be the damage, or null if it cannot be a ballot. */
export function ballotIn(record: Buffer): Ballot | null {
  if (record.length < HEADER_BYTES) return null;
  const ballot = getU64(record, BALLOT_AT);
  return Number.isSafeInteger(ballot) ? (ballot as Ballot) : null;
}

/** Tells whether the slot was made for a record with this instance, ballot and value. */
export function fitsSlot(slot: Slot, instance: InstanceId, ballot: Ballot, value: Uint8Array): boolean {
  const numbers = Buffer.allocUnsafe(HEADER_BYTES - BODY_AT);
  putU64(numbers, instance, 0);
  putU64(numbers, ballot, BALLOT_AT - BODY_AT);
  return value.length === slot.length && crc32(Buffer.concat([numbers, value])) === slot.crc;
}

/** The place that follows a record. */
export function endOf({ segment, offset, position, length }: Slot): Place {
  return { segment, offset: offset + HEADER_BYTES + length, position: position + HEADER_BYTES + length };
}

function headCrc(bytes: Buffer, at: number, segment: number, offset: number): number {
  const seed = (bytes.readUInt32BE(at) + Math.imul(segment, 0x9e37_79b1) + offset) >>> 0;
  return crc32(bytes.subarray(at + KIND_AT, at + BODY_AT), seed);
}
