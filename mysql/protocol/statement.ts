/** Parses and rewrites the commands of prepared statements and query attributes (WL#12542), as far as a proxy must. */

import { ByteReader } from '../byte-reader.ts';
import { u32le } from '../lenenc.ts';
import { SERVER_STATUS } from './capabilities.ts';
import { COMMAND } from './command.ts';

/** A flag of COM_STMT_EXECUTE: a parameter count follows, even if all parameters are query attributes. */
const PARAMETER_COUNT_AVAILABLE = 0x08;
/** This is MySQL's limit. */
const PARAMETERS_MAX = 65_535;

const CURSOR_TYPES = 0x07;

export type ExecuteLayout = Readonly<{
  statementId: number;
  /** The client asks for a cursor, and will get the rows with COM_STMT_FETCH. */
  cursor: boolean;
  /** The offset of the flag that says whether types follow. Null if there are no parameters. */
  typesFlagAt: number | null;
  /** The types of the parameters. Null if the server has to remember them from an earlier execution. */
  types: Buffer | null;
}>;

/**
 * Parses COM_STMT_EXECUTE:
 *
 *   17 | id u32 | flags u8 | iterations u32 | [count lenenc] | [null bitmap | types flag u8 | [types] | values]
 *
 * `parameters` is the prepared statement's count, and `attributes` says whether QUERY_ATTRIBUTES was negotiated. The
 * beginning of a long command is enough if it holds the types. Throws MYSQL_PROTOCOL.
 */
export function parseExecute(payload: Uint8Array, parameters: number, attributes: boolean): ExecuteLayout {
  const reader = new ByteReader(payload, 'COM_STMT_EXECUTE');
  if (reader.u8() !== COMMAND.STMT_EXECUTE) throw reader.bad('it is another command');
  const statementId = reader.u32();
  const flags = reader.u8();
  const cursor = (flags & CURSOR_TYPES) !== 0;
  reader.skip(4);
  let count = parameters;
  if (attributes && (parameters > 0 || (flags & PARAMETER_COUNT_AVAILABLE) !== 0)) count = reader.lenenc();
  if (count === 0) return { statementId, cursor, typesFlagAt: null, types: null };
  if (count > PARAMETERS_MAX) throw reader.bad(`${count} parameters`);
  reader.skip((count + 7) >> 3);
  const typesFlagAt = reader.offset;
  const follow = reader.u8();
  if (follow > 1) throw reader.bad(`${follow} where 0 or 1 says whether types follow`);
  if (follow === 0) return { statementId, cursor, typesFlagAt, types: null };
  const from = reader.offset;
  for (let i = 0; i < count; i += 1) {
    reader.skip(2);
    if (attributes) reader.lenencBytes();
  }
  return { statementId, cursor, typesFlagAt, types: Buffer.from(payload.subarray(from, reader.offset)) };
}

/**
 * The first parameter of a COM_STMT_EXECUTE as text, if it is a number or a string. There may be at most eight
 * parameters and query attributes. Throws MYSQL_PROTOCOL.
 */
export function firstParameter(payload: Buffer, layout: ExecuteLayout, types: Buffer): string | null {
  const { typesFlagAt } = layout;
  // The bitmap of NULL values has one byte, behind the ten of the head and the count that attributes add.
  if (typesFlagAt === null || typesFlagAt > 12 || (payload[typesFlagAt - 1]! & 1) === 1) return null;
  const reader = new ByteReader(payload, 'COM_STMT_EXECUTE');
  reader.skip(typesFlagAt + 1 + (layout.types?.length ?? 0));
  const type = types[0]!;
  const size = VALUE_BYTES.get(type) ?? 0;
  if (size === -1) return reader.lenencBytes().toString('latin1');
  if (size <= 0 || type === TYPE_FLOAT) return null;
  const bytes = reader.bytes(size);
  if (type === TYPE_DOUBLE) return String(bytes.readDoubleLE());
  const unsigned = (types[1]! & 0x80) !== 0;
  if (size === 8) return String(unsigned ? bytes.readBigUInt64LE() : bytes.readBigInt64LE());
  return String(unsigned ? bytes.readUIntLE(0, size) : bytes.readIntLE(0, size));
}

const TYPE_FLOAT = 0x04;
const TYPE_DOUBLE = 0x05;

/** Rewrites the command for another server: it gets that server's statement id, and `types` if it has none. */
export function rewriteExecute(payload: Buffer, layout: ExecuteLayout, id: number, types: Buffer | null): Buffer {
  if (types === null || layout.types !== null || layout.typesFlagAt === null) return withStatementId(payload, id);
  const at = layout.typesFlagAt;
  return withStatementId(
    Buffer.concat([payload.subarray(0, at), Buffer.from([1]), types, payload.subarray(at + 1)]),
    id,
  );
}

/** The statement id of COM_STMT_EXECUTE, _FETCH, _RESET, _CLOSE or _SEND_LONG_DATA. */
export function statementIdOf(payload: Uint8Array): number {
  const reader = new ByteReader(payload, 'statement command');
  reader.skip(1);
  return reader.u32();
}

/** Returns a copy with another statement id, or the payload itself if it has that id. */
export function withStatementId(payload: Buffer, id: number): Buffer {
  if (payload.readUInt32LE(1) === id) return payload;
  const copy = Buffer.from(payload);
  copy.writeUInt32LE(id, 1);
  return copy;
}

/** Encodes a command that consists of a statement id, such as COM_STMT_CLOSE. */
export function encodeStatementCommand(command: number, id: number): Buffer {
  return Buffer.concat([Buffer.from([command]), u32le(id)]);
}

export type Prepared = Readonly<{ statementId: number; columns: number; parameters: number }>;

/** 00 | id u32 | columns u16 | parameters u16 | ... */
export function parsePrepared(payload: Uint8Array): Prepared {
  const reader = new ByteReader(payload, 'answer to COM_STMT_PREPARE');
  if (reader.u8() !== 0) throw reader.bad('it is no OK');
  return { statementId: reader.u32(), columns: reader.u16(), parameters: reader.u16() };
}

/** The size of a binary value by its type. -1 means that a lenenc length comes first, and -2 a one-byte length. */
const VALUE_BYTES: ReadonlyMap<number, number> = new Map([
  ...([0x01, 0xf4] as const).map((type) => [type, 1] as const), // TINY, BOOL
  ...([0x02, 0x0d] as const).map((type) => [type, 2] as const), // SHORT, YEAR
  ...([0x03, 0x04, 0x09] as const).map((type) => [type, 4] as const), // LONG, FLOAT, INT24
  ...([0x05, 0x08] as const).map((type) => [type, 8] as const), // DOUBLE, LONGLONG
  [0x06, 0], // NULL
  ...([0x07, 0x0a, 0x0b, 0x0c] as const).map((type) => [type, -2] as const), // TIMESTAMP, DATE, TIME, DATETIME
  ...([0x00, 0x0f, 0x10, 0xf2, 0xf5, 0xf6, 0xf7, 0xf8, 0xf9, 0xfa, 0xfb, 0xfc, 0xfd, 0xfe, 0xff] as const).map(
    (type) => [type, -1] as const,
  ),
]);

/**
 * The offset of the SQL text in a COM_QUERY. Throws MYSQL_PROTOCOL. With QUERY_ATTRIBUTES the text follows this:
 *
 *   count lenenc | set count lenenc (1) | [null bitmap | types flag u8 (1) | (type u16, name lenenc)* | values]
 */
export function queryTextAt(payload: Uint8Array, attributes: boolean): number {
  if (!attributes) return 1;
  if (payload[1] === 0 && payload[2] === 1) return 3;
  const reader = new ByteReader(payload, 'query attributes');
  reader.skip(1);
  const count = reader.lenenc();
  reader.lenenc();
  if (count === 0) return reader.offset;
  if (count > PARAMETERS_MAX) throw reader.bad(`${count} attributes`);
  const nulls = reader.bytes((count + 7) >> 3);
  if (reader.u8() !== 1) throw reader.bad('attributes without types');
  const types: number[] = [];
  for (let i = 0; i < count; i += 1) {
    types.push(reader.u16() & 0xff);
    reader.lenencBytes();
  }
  types.forEach((type, i) => {
    if (((nulls[i >> 3]! >> (i & 7)) & 1) === 1) return;
    const bytes = VALUE_BYTES.get(type);
    if (bytes === undefined) throw reader.bad(`attribute of type ${type}`);
    if (bytes === -1) reader.lenencBytes();
    else reader.skip(bytes === -2 ? reader.u8() : bytes);
  });
  return reader.offset;
}

/** Encodes a COM_QUERY without attributes. `attributes` says whether QUERY_ATTRIBUTES was negotiated. */
export function encodeQueryFor(sql: string, attributes: boolean): Buffer {
  return Buffer.concat([Buffer.from(attributes ? [COMMAND.QUERY, 0, 1] : [COMMAND.QUERY]), Buffer.from(sql)]);
}

/** Takes the beginning of any command. */
export const asksForCursor = (payload: Uint8Array): boolean =>
  payload[0] === COMMAND.STMT_EXECUTE && ((payload[5] ?? 0) & CURSOR_TYPES) !== 0;

/**
 * Whether the status behind the columns says that a command which asked for a cursor has got one. A stored program
 * that opens a cursor of its own sets the same flag, but a CALL has more results.
 */
export const showsCursor = (status: number): boolean =>
  (status & (SERVER_STATUS.CURSOR_EXISTS | SERVER_STATUS.MORE_RESULTS)) === SERVER_STATUS.CURSOR_EXISTS;
