// This file parses and formats single GTIDs and their UUIDs.

import { PhxError } from '../../base/errors.ts';

/**
 * The identifier of one transaction: `uuid:gno` or `uuid:tag:gno`. The UUID and the tag are in lower case, and `tag` is
 * '' if there is none.
 */
export type Gtid = Readonly<{ uuid: string; tag: string; gno: number }>;

export const TAG_LENGTH_MAX = 32;
/** MySQL allows up to 2^63 - 2, but a JavaScript number is exact only up to 2^53 - 1. No real server gets that far. */
export const GNO_MAX = Number.MAX_SAFE_INTEGER;

const UUID_CHARS = 36;
const UUID = /^[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}$/;
const TAG = /^[a-z_][a-z0-9_]{0,31}$/;
const DECIMAL = /^[1-9][0-9]{0,18}$/;
/** Matches an untagged GTID whose number is short enough to be exact. */
const USUAL = /^[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}:[1-9][0-9]{0,14}$/;

export const isUuid = (text: string): boolean => UUID.test(text);
export const isTag = (text: string): boolean => TAG.test(text);

/** Parses a transaction number, or throws GTID_INVALID. It refuses leading zeros, which MySQL reads as octal. */
export function parseGno(text: string): number {
  if (!DECIMAL.test(text))
    throw new PhxError('GTID_INVALID', `parse gtid: '${excerpt(text)}' is not a valid transaction number`);
  const gno = Number(text);
  if (gno > GNO_MAX) throw new PhxError('GTID_INVALID', `parse gtid: number ${text} is above 2^53 - 1`);
  return gno;
}

export function parseGtid(text: string): Gtid {
  // This is the fast path for the usual form, which the log stores with each transaction.
  if (USUAL.test(text)) return { uuid: text.slice(0, UUID_CHARS), tag: '', gno: Number(text.slice(UUID_CHARS + 1)) };
  const fields = text.trim().toLowerCase().split(':');
  const uuid = fields[0] ?? '';
  const tag = fields.length === 3 ? fields[1]! : '';
  const gno = fields.at(-1) ?? '';
  if ((fields.length !== 2 && fields.length !== 3) || !isUuid(uuid) || (fields.length === 3 && !isTag(tag))) {
    throw new PhxError('GTID_INVALID', `parse gtid: '${excerpt(text)}' is not uuid:number or uuid:tag:number`);
  }
  return { uuid, tag, gno: parseGno(gno) };
}

export function formatGtid(gtid: Gtid): string {
  return `${sidOf(gtid)}:${gtid.gno}`;
}

/** Returns the prefix `uuid` or `uuid:tag`, under which transactions are numbered. Prefixes sort in MySQL's order. */
export function sidOf(gtid: Readonly<{ uuid: string; tag: string }>): string {
  return gtid.tag === '' ? gtid.uuid : `${gtid.uuid}:${gtid.tag}`;
}

/** Caches the last result of uuidFromBytes, because all transactions of one master have the same UUID. */
let lastUuid: Readonly<{ bytes: Buffer; text: string }> | null = null;

/** Formats 16 bytes as a UUID. */
export function uuidFromBytes(bytes: Uint8Array): string {
  if (lastUuid !== null && sameBytes(lastUuid.bytes, bytes)) return lastUuid.text;
  const copy = Buffer.from(bytes);
  const hex = copy.toString('hex');
  const text = `${hex.slice(0, 8)}-${hex.slice(8, 12)}-${hex.slice(12, 16)}-${hex.slice(16, 20)}-${hex.slice(20)}`;
  lastUuid = { bytes: copy, text };
  return text;
}

function sameBytes(a: Uint8Array, b: Uint8Array): boolean {
  for (let i = 0; i < a.length; i += 1) if (a[i] !== b[i]) return false;
  return a.length === b.length;
}

export function uuidToBytes(uuid: string): Buffer {
  return Buffer.from(uuid.replaceAll('-', ''), 'hex');
}

/** Shortens an invalid text so that an error message can quote it. */
export function excerpt(text: string): string {
  return text.length > 80 ? `${text.slice(0, 77)}...` : text;
}
