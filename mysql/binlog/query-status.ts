/** Reads the status variables of a query event, which lie between its fixed fields and its default schema. */
import { ByteReader } from '../byte-reader.ts';
import { EVENT_HEADER_BYTES } from './binlog-event.ts';

/** The thread id, the execution time, the length of the schema's name and the error code. */
const FIXED_FIELD_BYTES = 11;

const CODE = { TIME_ZONE: 5, CATALOG: 6, INVOKER: 11, UPDATED_SCHEMAS: 12, DDL_XID: 17 } as const;
/** The size in bytes, by code, of the variables that have a fixed one and can come before DDL_XID. */
const FIXED_BYTES: Readonly<Record<number, number>> = { 0: 4, 1: 8, 3: 4, 4: 6, 7: 2, 8: 2, 9: 8, 10: 4, 13: 3, 16: 1 };
/** As the number of updated schemas, this means that their names are left out. */
const TOO_MANY_SCHEMAS = 254;

/**
 * Whether the statement committed a change of the data dictionary, which MySQL logs with an XID. A CREATE … IF NOT
 * EXISTS that found its object is logged without one.
 * @throws PhxError if the event is truncated
 */
export function hasDdlXid(event: Uint8Array): boolean {
  const body = new ByteReader(event, 'query event');
  body.skip(EVENT_HEADER_BYTES + FIXED_FIELD_BYTES);
  const status = new ByteReader(body.bytes(body.u16()), 'status variables');
  while (status.remaining > 0) {
    const code = status.u8();
    if (code === CODE.DDL_XID) return true;
    if (!skipValue(status, code)) return false;
  }
  return false;
}

/** Returns false for an unknown code. MySQL writes the codes that it added later after DDL_XID. */
function skipValue(status: ByteReader, code: number): boolean {
  switch (code) {
    case CODE.TIME_ZONE:
    case CODE.CATALOG:
      status.skip(status.u8());
      return true;
    case CODE.INVOKER:
      status.skip(status.u8());
      status.skip(status.u8());
      return true;
    case CODE.UPDATED_SCHEMAS: {
      const count = status.u8();
      for (let left = count === TOO_MANY_SCHEMAS ? 0 : count; left > 0; ) if (status.u8() === 0) left -= 1;
      return true;
    }
    default: {
      const bytes = FIXED_BYTES[code];
      if (bytes !== undefined) status.skip(bytes);
      return bytes !== undefined;
    }
  }
}
