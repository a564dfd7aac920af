// The layout of table map events and rows events.

import { ByteReader } from '../byte-reader.ts';
import { EVENT_CRC_BYTES, EVENT_HEADER_BYTES, EVENT_TYPE, sealEvent } from './binlog-event.ts';
import { typeOfEvent } from './row-transaction.ts';

/*
 * A table map is:
 *   header | table id u48 | flags u16 | schema and table, each as: length u8, text, 0 | columns … | CRC-32
 * A rows event has one bitmap of the columns that its rows hold, or two if it is an update:
 *   header | table id u48 | flags u16 | extra data: length u16, which counts itself | number of columns lenenc |
 *   bitmaps | rows | CRC-32
 */
export const TABLE_ID_BYTES = 6;
export const ROWS_FLAGS_AT = EVENT_HEADER_BYTES + TABLE_ID_BYTES;
/** The offset of a table map's names, and of a rows event's extra data. */
export const AFTER_FLAGS_AT = ROWS_FLAGS_AT + 2;

export const ROWS_FLAG = {
  ENDS_STATEMENT: 0x01,
  NO_FOREIGN_KEY_CHECKS: 0x02,
  NO_UNIQUE_CHECKS: 0x04,
  /** From MySQL 9.6 on the master logs the rows that a cascade changes. */
  CASCADES_ARE_LOGGED: 0x10,
} as const;

/** The first byte of a length-encoded integer that goes on for two more. A table has at most 4,096 columns. */
const TWO_BYTE_LENENC = 0xfc;

const ROWS_EVENTS: ReadonlySet<number | undefined> = new Set([
  EVENT_TYPE.WRITE_ROWS,
  EVENT_TYPE.UPDATE_ROWS,
  EVENT_TYPE.PARTIAL_UPDATE_ROWS,
  EVENT_TYPE.DELETE_ROWS,
]);

export const isRowsEvent = (event: Buffer): boolean => ROWS_EVENTS.has(typeOfEvent(event));

/** Returns the id of the table that a table map or a rows event is about, or null if the event is too short. */
export function tableIdOf(event: Buffer): number | null {
  return event.length < AFTER_FLAGS_AT + EVENT_CRC_BYTES ? null : event.readUIntLE(EVENT_HEADER_BYTES, TABLE_ID_BYTES);
}

export const rowsFlagsOf = (event: Buffer): number =>
  (event[ROWS_FLAGS_AT] ?? 0) | ((event[ROWS_FLAGS_AT + 1] ?? 0) << 8);

/** Returns the rows event with these flags. It is a copy if that changes anything. */
export function withRowsFlags(event: Buffer, flags: number): Buffer {
  if (rowsFlagsOf(event) === flags || tableIdOf(event) === null) return event;
  const copy = Buffer.from(event);
  copy.writeUInt16LE(flags, ROWS_FLAGS_AT);
  return sealEvent(copy);
}

/** Does the same for one flag, which it sets or clears. */
export const withRowsFlag = (event: Buffer, flag: number, on: boolean): Buffer =>
  withRowsFlags(event, on ? rowsFlagsOf(event) | flag : rowsFlagsOf(event) & ~flag);

export const endsStatement = (event: Buffer): boolean =>
  isRowsEvent(event) && (rowsFlagsOf(event) & ROWS_FLAG.ENDS_STATEMENT) !== 0;

/** Returns rows events of which only the last one ends the statement, and only if `ends` is true. */
export const withStatementEnd = (events: readonly Buffer[], ends: boolean): Buffer[] =>
  events.map((event, i) => withRowsFlag(event, ROWS_FLAG.ENDS_STATEMENT, ends && i === events.length - 1));

/** Returns the schema and the name in a table map. @throws PhxError BINLOG_CORRUPT */
export function tableNameOf(map: Buffer): Readonly<{ schema: string; table: string }> {
  const reader = new ByteReader(map, 'table map event', 'BINLOG_CORRUPT');
  reader.skip(AFTER_FLAGS_AT);
  const schema = reader.text(reader.u8());
  reader.skip(1);
  return { schema, table: reader.text(reader.u8()) };
}

/** One text for both names, which stays unambiguous if they contain dots. */
export const qualifiedName = (schema: string, table: string): string => JSON.stringify([schema, table]);

export function qualifiedNameOf(map: Buffer): string {
  const { schema, table } = tableNameOf(map);
  return qualifiedName(schema, table);
}

/** Returns the schema and the name in a table map as raw bytes, which are good only for comparing. */
export function rawTableNameOf(map: Buffer): string {
  const nameAt = AFTER_FLAGS_AT + (map[AFTER_FLAGS_AT] ?? 0) + 2;
  return map.toString('latin1', AFTER_FLAGS_AT, nameAt + 1 + (map[nameAt] ?? 0));
}

/**
 * Returns the offset of the first row of an insert, update or delete whose rows hold every column of their table.
 * Returns null for any other event.
 */
export function fullRowsAt(event: Buffer): number | null {
  const type = typeOfEvent(event);
  if (type !== EVENT_TYPE.WRITE_ROWS && type !== EVENT_TYPE.UPDATE_ROWS && type !== EVENT_TYPE.DELETE_ROWS) return null;
  const end = event.length - EVENT_CRC_BYTES;
  if (end < AFTER_FLAGS_AT + 2) return null;
  let at = AFTER_FLAGS_AT + event.readUInt16LE(AFTER_FLAGS_AT);
  if (at < AFTER_FLAGS_AT + 2 || at + 3 > end) return null;
  const first = event[at] as number;
  if (first > TWO_BYTE_LENENC) return null;
  const columns = first === TWO_BYTE_LENENC ? event.readUInt16LE(at + 1) : first;
  at += first === TWO_BYTE_LENENC ? 3 : 1;
  for (let bitmaps = type === EVENT_TYPE.UPDATE_ROWS ? 2 : 1; bitmaps > 0; bitmaps -= 1) {
    for (let left = columns; left > 0; left -= 8, at += 1) {
      const all = left >= 8 ? 0xff : (1 << left) - 1;
      if (((event[at] ?? 0) & all) !== all) return null;
    }
  }
  return at < end ? at : null;
}
