import { PhxError } from '../../base/errors.ts';

/** Name of one transaction: `uuid:gno` or `uuid:tag:gno`. uuid and tag in lower case; tag is '' where there is none. */
export type Gtid = Readonly<{ uuid: string; tag: string; gno: number }>;

export const TAG_LENGTH_MAX = 32;
/** MySQL counts to 2^63 - 2; above 2^53 - 1 a number is not exact here, and no server gets there. */
export const GNO_MAX = Number.MAX_SAFE_INTEGER;

const UUID_CHARS = 36;
const UUID = /^[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}$/;
const TAG = /^[a-z_][a-z0-9_]{0,31}$/;
const DECIMAL = /^[1-9][0-9]{0,18}$/;
/** No tag, and a number that is certainly exact. */
const USUAL = /^[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}:[1-9][0-9]{0,14}$/;

export const isUuid = (text: string): boolean => UUID.test(text);
export const isTag = (text: string): boolean => TAG.test(text);

/** A transaction number; throws GTID_INVALID. Leading zeros are refused: MySQL reads them as octal. */
export function parseGno(text: string): number {
  if (!DECIMAL.test(text))
    throw new PhxError('GTID_INVALID', `parse gtid: '${excerpt(text)}' is no transaction number`);
  const gno = Number(text);
  if (gno > GNO_MAX) throw new PhxError('GTID_INVALID', `parse gtid: number ${text} is above 2^53 - 1`);
  return gno;
}

export function parseGtid(text: string): Gtid {
  // The usual form, as it is in the log with each transaction.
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

/** `uuid` or `uuid:tag`: the part of a GTID that numbers are counted under. Sorts as MySQL sorts. */
export function sidOf(gtid: Readonly<{ uuid: string; tag: string }>): string {
  return gtid.tag === '' ? gtid.uuid : `${gtid.uuid}:${gtid.tag}`;
}

/** The last answer of uuidFromBytes: one master's transactions all have the same UUID. */
let lastUuid: Readonly<{ bytes: Buffer; text: string }> | null = null;

/** 16 bytes as text. */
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

/** Enough of a wrong text to recognise it in an error message. */
export function excerpt(text: string): string {
  return text.length > 80 ? `${text.slice(0, 77)}...` : text;
}
