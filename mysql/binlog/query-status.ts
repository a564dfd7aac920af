/** Reads a query event with its status variables, which lie between its fixed fields and its default schema. */
import { ByteReader } from '../byte-reader.ts';
import { EVENT_HEADER_BYTES } from './binlog-event.ts';

export const STATUS_CODE = {
  SQL_MODE: 1,
  CHARSET: 4,
  TIME_ZONE: 5,
  CATALOG: 6,
  INVOKER: 11,
  UPDATED_SCHEMAS: 12,
  EXPLICIT_DEFAULTS: 16,
  DDL_XID: 17,
  REQUIRE_PRIMARY_KEY: 19,
} as const;
/** The size in bytes, by code, of the other variables that have a fixed one and can come before DDL_XID. */
const FIXED_BYTES: Readonly<Record<number, number>> = { 0: 4, 3: 4, 7: 2, 8: 2, 9: 8, 10: 4, 13: 3, 19: 1 };
/** As the number of updated schemas, this means that their names are left out. */
const TOO_MANY_SCHEMAS = 254;

export type QueryStatus = {
  /** The session's sql_mode as MySQL's bit mask. */
  sqlMode: bigint;
  /** The id of a collation of character_set_client, in which the statement is written. */
  clientCollation: number;
  /** Where among the status variables that id stands. The id of collation_connection follows it. */
  collationsAt?: number;
  /** Where the value of explicit_defaults_for_timestamp stands, if it was logged. */
  explicitDefaultsAt?: number;
  /** Where DDL_XID or the first unknown variable stands, or else the end of the variables. */
  endOfEarlyVariables: number;
  /** The schemas that the statement changed, as the data dictionary spells them. */
  updatedSchemas: string[];
  /**
   * The statement committed a change of the data dictionary, which MySQL logs with an XID. A CREATE … IF NOT EXISTS
   * that found its object is logged without one.
   */
  hasDdlXid: boolean;
};

export type QueryWithStatus = Readonly<QueryStatus & { schema: string; statement: Buffer }>;

/**
 * `event` lacks its checksum, and may lack the end of its statement too.
 * @throws PhxError if it ends before the statement begins
 */
export function readQueryWithStatus(event: Uint8Array): QueryWithStatus {
  const body = new ByteReader(event, 'query event');
  body.skip(EVENT_HEADER_BYTES + 8); // The thread id and the execution time follow the header.
  const schemaBytes = body.u8();
  body.skip(2); // This is the error code.
  const variables = new ByteReader(body.bytes(body.u16()), 'status variables');
  const status: QueryStatus = {
    sqlMode: 0n,
    clientCollation: 0,
    updatedSchemas: [],
    hasDdlXid: false,
    endOfEarlyVariables: 0,
  };
  while (variables.remaining > 0 && readVariable(variables, status)) status.endOfEarlyVariables = variables.offset;
  const schema = body.text(schemaBytes);
  body.skip(1);
  return { ...status, schema, statement: body.bytes(body.remaining) };
}

/** Returns false at DDL_XID and at an unknown code. MySQL writes the codes that it added later after DDL_XID. */
function readVariable(variables: ByteReader, status: QueryStatus): boolean {
  const code = variables.u8();
  switch (code) {
    case STATUS_CODE.SQL_MODE:
      status.sqlMode = variables.u64big();
      return true;
    case STATUS_CODE.CHARSET:
      status.collationsAt = variables.offset;
      status.clientCollation = variables.u16();
      variables.skip(4);
      return true;
    case STATUS_CODE.EXPLICIT_DEFAULTS:
      status.explicitDefaultsAt = variables.offset;
      variables.skip(1);
      return true;
    case STATUS_CODE.TIME_ZONE:
    case STATUS_CODE.CATALOG:
      variables.skip(variables.u8());
      return true;
    case STATUS_CODE.INVOKER:
      variables.skip(variables.u8());
      variables.skip(variables.u8());
      return true;
    case STATUS_CODE.UPDATED_SCHEMAS: {
      const count = variables.u8();
      status.updatedSchemas = Array.from({ length: count === TOO_MANY_SCHEMAS ? 0 : count }, () => variables.cstring());
      return true;
    }
    case STATUS_CODE.DDL_XID:
      status.hasDdlXid = true;
      return false;
    default: {
      const bytes = FIXED_BYTES[code];
      if (bytes !== undefined) variables.skip(bytes);
      return bytes !== undefined;
    }
  }
}
