// Reads and replaces the SQL text of a query event, without decoding its character set.

import { EVENT_CRC_BYTES, EVENT_HEADER_BYTES, EVENT_TYPE, sealEvent } from './binlog-event.ts';
import { typeOfEvent } from './row-transaction.ts';

/*
 * A query event is:
 *   header | thread u32 | seconds u32 | database length u8 | error u16 | status length u16 | status | database 00 | SQL
 */
const DATABASE_LENGTH_AT = EVENT_HEADER_BYTES + 8;
export const STATUS_LENGTH_AT = DATABASE_LENGTH_AT + 3;
export const STATUS_AT = STATUS_LENGTH_AT + 2;

export const TRANSACTION_CONTROL = /^(BEGIN$|COMMIT$|ROLLBACK\b|SAVEPOINT |XA )/;

const sqlAt = (event: Buffer): number =>
  STATUS_AT + event.readUInt16LE(STATUS_LENGTH_AT) + (event[DATABASE_LENGTH_AT] as number) + 1;

/** Returns the text of a query event, with one character for each byte, or null for any other event. */
export function sqlIn(event: Buffer): string | null {
  if (typeOfEvent(event) !== EVENT_TYPE.QUERY || event.length < STATUS_AT) return null;
  return event.toString('latin1', sqlAt(event), event.length - EVENT_CRC_BYTES);
}

/**
 * Returns the text of DDL or of an account statement, with one character for each byte. Returns null for any other
 * event, and for the statements that begin and end transactions.
 */
export function ddlIn(event: Buffer): string | null {
  const sql = sqlIn(event);
  return sql === null || TRANSACTION_CONTROL.test(sql) ? null : sql;
}

/** Returns a copy of a query event with other text, in the form that ddlIn returns. */
export function withDdl(event: Buffer, sql: string): Buffer {
  const parts = [event.subarray(0, sqlAt(event)), Buffer.from(sql, 'latin1'), Buffer.alloc(EVENT_CRC_BYTES)];
  return sealEvent(Buffer.concat(parts));
}

const NO_BACKSLASH_ESCAPES = 0x10_0000;
/** MySQL writes the session's flags first (code 0, four bytes), and then its sql_mode (code 1, eight bytes). */
const SQL_MODE_AT = STATUS_AT + 6;

/** Whether a backslash in a string of this query event escapes the next character. */
export const hasBackslashEscapes = (event: Buffer): boolean =>
  event[SQL_MODE_AT - 1] !== 1 || (event.readUInt32LE(SQL_MODE_AT) & NO_BACKSLASH_ESCAPES) === 0;

/** Returns the query event, or a copy of it without NO_BACKSLASH_ESCAPES in its sql_mode. */
export function withBackslashEscapes(event: Buffer): Buffer {
  if (hasBackslashEscapes(event)) return event;
  const copy = Buffer.from(event);
  copy.writeInt32LE(event.readInt32LE(SQL_MODE_AT) & ~NO_BACKSLASH_ESCAPES, SQL_MODE_AT);
  return sealEvent(copy);
}
