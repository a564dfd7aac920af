/**
 * Finds where the rows of a rows event begin and end. It skips over the values, using the lengths in the table map, and
 * does not decode them. It follows the manual of MySQL's binlog event classes (Table_map_event, Rows_event).
 */
import { ByteReader } from '../byte-reader.ts';
import { EVENT_CRC_BYTES, EVENT_TYPE, sealEvent } from './binlog-event.ts';
import { typeOfEvent } from './row-transaction.ts';
import { AFTER_FLAGS_AT } from './rows-event.ts';

/** A value has either a fixed size in bytes, or a length prefix of `prefix` bytes. */
type Size = Readonly<{ fixed: number }> | Readonly<{ prefix: number }>;
/** A column is null if its type is unknown. */
type Column = Size | null;

/** `hasStrings` is true if some column has a variable length. */
export type RowLayout = Readonly<{ columns: readonly Column[]; hasStrings: boolean; jsonColumns: number }>;

const JSON_TYPE = 245;
/** This bit in the options of a partial update's after image says that a bit for each JSON column follows. */
const PARTIAL_JSON = 1;

function afterFlags(event: Buffer, what: string): ByteReader {
  const reader = new ByteReader(event.subarray(0, event.length - EVENT_CRC_BYTES), what, 'BINLOG_CORRUPT');
  reader.skip(AFTER_FLAGS_AT);
  return reader;
}

/**
 * Reads the columns of a table map. After the two names it has: number of columns | types | metadata.
 * @throws PhxError BINLOG_CORRUPT
 */
export function layoutOf(map: Buffer): RowLayout {
  const reader = afterFlags(map, 'table map event');
  for (let names = 0; names < 2; names += 1) reader.skip(reader.u8() + 1);
  const types = reader.bytes(reader.lenenc());
  const metadata = new ByteReader(reader.bytes(reader.lenenc()), 'table map metadata', 'BINLOG_CORRUPT');
  const columns: Column[] = [];
  let jsonColumns = 0;
  for (const type of types) {
    columns.push(columnOf(type, metadata));
    if (type === JSON_TYPE) jsonColumns += 1;
  }
  return { columns, hasStrings: columns.some((size) => size !== null && 'prefix' in size), jsonColumns };
}

/** An insert or a deletion has only one image, which counts as `before` here. */
export type Row = Readonly<{ before: Buffer; after: Buffer | null }>;

/** Whether each image holds the whole value of every column. */
type Fullness = Readonly<{ before: boolean; after: boolean }>;

export type SplitRows = Readonly<{ head: Buffer; rows: readonly Row[]; isFull: Fullness }>;

/**
 * Splits a rows event into its rows and everything before them. Returns null if the rows cannot be told apart, as with
 * an unknown column type.
 * @throws PhxError BINLOG_CORRUPT
 */
export function rowsOf(event: Buffer, layout: RowLayout): SplitRows | null {
  const rows: Row[] = [];
  const walked = walkRows(event, layout, (from, middle, to) => {
    rows.push({ before: event.subarray(from, middle), after: middle === to ? null : event.subarray(middle, to) });
  });
  return walked === null ? null : { head: event.subarray(0, walked.rowsAt), rows, isFull: walked.isFull };
}

/** `image` must hold every column. */
export const isNull = (image: Buffer, column: number): boolean => bit(image, 0, column);

/** Builds a rows event from the parts that rowsOf returns. */
export function withRows(head: Buffer, rows: readonly Row[]): Buffer {
  const images = rows.flatMap(({ before, after }) => (after === null ? [before] : [before, after]));
  return sealEvent(Buffer.concat([head, ...images, Buffer.alloc(EVENT_CRC_BYTES)]));
}

/**
 * Tells `onRow` where each row begins, where its first image ends, and where the row ends. Returns null as rowsOf does.
 */
export function walkRows(
  event: Buffer,
  { columns, jsonColumns }: RowLayout,
  onRow: (from: number, middle: number, to: number) => void,
): Readonly<{ rowsAt: number; isFull: Fullness }> | null {
  const type = typeOfEvent(event);
  const isPartial = type === EVENT_TYPE.PARTIAL_UPDATE_ROWS;
  const reader = afterFlags(event, 'rows event');
  reader.skip(reader.u16() - 2);
  const width = reader.lenenc();
  if (columns.length !== width || columns.includes(null)) return null;
  const image = (): readonly Size[] => {
    const present = reader.bytes((width + 7) >> 3);
    return columns.filter((_, i) => bit(present, 0, i)) as Size[];
  };
  const first = image();
  const after = isPartial || type === EVENT_TYPE.UPDATE_ROWS ? image() : null;
  // Rows without any column take no bytes, so the loop below would never end.
  if (first.length === 0 && !after?.length) return null;
  const end = event.length - EVENT_CRC_BYTES;
  const rowsAt = end - reader.remaining;
  let at = rowsAt;
  while (at < end) {
    const from = at;
    const middle = stepOver(event, from, first);
    at = middle;
    if (isPartial) at += 1 + ((event[at] ?? 0) & PARTIAL_JSON ? (jsonColumns + 7) >> 3 : 0);
    if (after !== null) at = stepOver(event, at, after);
    onRow(from, middle, at);
  }
  const isFull = { before: first.length === width, after: !isPartial && (after ?? first).length === width };
  return at === end ? { rowsAt, isFull } : null;
}

const bit = (bytes: Uint8Array, from: number, i: number): boolean =>
  (((bytes[from + (i >> 3)] ?? 0) >> (i & 7)) & 1) === 1;

/**
 * Returns the offset after one row image. An image has a NULL bit for each present column, and then the values that are
 * not NULL.
 */
function stepOver(body: Uint8Array, from: number, image: readonly Size[]): number {
  let at = from + ((image.length + 7) >> 3);
  for (let i = 0; i < image.length; i += 1) {
    if (bit(body, from, i)) continue;
    const size = image[i] as Size;
    if ('fixed' in size) {
      at += size.fixed;
      continue;
    }
    let length = 0;
    for (let k = size.prefix - 1; k >= 0; k -= 1) length = length * 256 + (body[at + k] ?? 0);
    at += size.prefix + length;
  }
  return at;
}

const FIXED: Readonly<Record<number, number>> = {
  1: 1,
  2: 2,
  3: 4,
  6: 0,
  7: 4,
  8: 8,
  9: 3,
  10: 3,
  11: 3,
  12: 8,
  13: 1,
  14: 3,
};
const fixed = (bytes: number): Size => ({ fixed: bytes });
const fraction = (digits: number): number => (digits + 1) >> 1;
/** The bytes that a DECIMAL needs for zero to nine digits. */
const DIGITS = [0, 1, 1, 2, 2, 3, 3, 4, 4, 4] as const;
const digits = (n: number): number => Math.floor(n / 9) * 4 + (DIGITS[n % 9] as number);

/** Returns the size of a column whose `type` is an enum_field_types value, and consumes its part of `metadata`. */
function columnOf(type: number, metadata: ByteReader): Column {
  const known = FIXED[type];
  if (known !== undefined) return fixed(known);
  switch (type) {
    case 4: // FLOAT
    case 5: // DOUBLE
      return fixed(metadata.u8());
    case 15: // VARCHAR
      return { prefix: metadata.u16() < 256 ? 1 : 2 };
    case 16: {
      // BIT: the metadata holds the number of extra bits, and then the number of whole bytes.
      const over = metadata.u8();
      return fixed(metadata.u8() + (over > 0 ? 1 : 0));
    }
    case 17: // TIMESTAMP2
      return fixed(4 + fraction(metadata.u8()));
    case 18: // DATETIME2
      return fixed(5 + fraction(metadata.u8()));
    case 19: // TIME2
      return fixed(3 + fraction(metadata.u8()));
    case 242: // VECTOR
    case JSON_TYPE:
    case 252: // BLOB
    case 255: // GEOMETRY
      return { prefix: metadata.u8() };
    case 246: {
      const precision = metadata.u8();
      const scale = metadata.u8();
      return fixed(digits(precision - scale) + digits(scale));
    }
    case 247: // ENUM
    case 248: // SET
    case 253: // VAR_STRING
    case 254:
      return stringOf(metadata.u8(), metadata.u8());
    default:
      return null;
  }
}

/**
 * Returns the size of a CHAR, BINARY, ENUM or SET column. `folded` is the type, with the upper bits of a large length
 * folded into it. `low` is the low byte of the length.
 */
function stringOf(folded: number, low: number): Column {
  const high = ((folded & 0x30) ^ 0x30) << 4;
  const type = folded | 0x30;
  if (type === 247 || type === 248) return fixed(low);
  return { prefix: high + low < 256 ? 1 : 2 };
}
