// Recognises plain row transactions, and edits their GTID events for batched apply.

import { uuidToBytes } from '../gtid/gtid.ts';
import { encodeLenenc } from '../lenenc.ts';
import { EVENT_CRC_BYTES, EVENT_HEADER_BYTES, EVENT_TYPE, sealEvent } from './binlog-event.ts';

/*
 * This file reads and rewrites the few event fields that batched apply needs. It uses fixed offsets because it runs for
 * every transaction. An untagged GTID event of MySQL 8.0.2 and later is:
 *
 *   header | flags u8 | uuid 16 | gno u64 | 2 | last_committed u64 | sequence_number u64 |
 *   commit time u56 (top bit: the original commit time follows) | transaction length lenenc |
 *   server versions … | CRC-32
 */
const TYPE_AT = 4;
const UUID_AT = EVENT_HEADER_BYTES + 1;
const GNO_AT = UUID_AT + 16;
const LAST_COMMITTED_AT = GNO_AT + 8 + 1;
const SEQUENCE_AT = LAST_COMMITTED_AT + 8;
const COMMIT_TIME_AT = SEQUENCE_AT + 8;
const COMMIT_TIME_BYTES = 7;
/** The size in bytes of a length-encoded integer that begins with 0xfc, 0xfd or 0xfe. */
const LENENC_BYTES: Readonly<Record<number, number>> = { 252: 3, 253: 4, 254: 9 };

/**
 * A query event is:
 *   header | thread u32 | seconds u32 | database length u8 | error u16 | status length u16 | status | database 00 | SQL
 */
const DATABASE_LENGTH_AT = EVENT_HEADER_BYTES + 8;
const STATUS_LENGTH_AT = DATABASE_LENGTH_AT + 3;
const STATUS_AT = STATUS_LENGTH_AT + 2;
/**
 * The status variables that MySQL writes first, in MySQL's order, and their sizes. A 'counted' variable begins with its
 * length.
 */
const STATUS = { flags: 0, sqlMode: 1, catalog: 6, autoIncrement: 3, charset: 4, timeZone: 5 } as const;
const STATUS_BYTES: ReadonlyMap<number, number | 'counted'> = new Map<number, number | 'counted'>([
  [STATUS.flags, 4],
  [STATUS.sqlMode, 8],
  [STATUS.catalog, 'counted'],
  [STATUS.autoIncrement, 4],
  [STATUS.charset, 6],
  [STATUS.timeZone, 'counted'],
]);

const ROW_EVENTS: ReadonlySet<number | undefined> = new Set([
  EVENT_TYPE.TABLE_MAP,
  EVENT_TYPE.ROWS_QUERY,
  EVENT_TYPE.WRITE_ROWS,
  EVENT_TYPE.UPDATE_ROWS,
  EVENT_TYPE.PARTIAL_UPDATE_ROWS,
  EVENT_TYPE.DELETE_ROWS,
]);

/**
 * A transaction may run in parallel with others once all transactions up to `lastCommitted` have committed. Both
 * numbers restart in each binlog file.
 */
export type LogicalClock = Readonly<{ lastCommitted: number; sequence: number }>;

/** The settings in a BEGIN event that can change how row events are applied, for example in a functional index. */
export type RowContext = Readonly<{
  /** The raw bytes of the session flags and sql_mode. */
  modes: string;
  /** This is '' if the transaction used no time zone. */
  timeZone: string;
}>;

/** A plain row transaction consists of a GTID event, BEGIN, only table maps and row events, and an XID event. */
export type RowTransaction = Readonly<{
  gno: number;
  clock: LogicalClock;
  context: RowContext;
  bytes: number;
  events: readonly Buffer[];
}>;

export const typeOfEvent = (event: Buffer | undefined): number | undefined => event?.[TYPE_AT];

/** Returns null unless `event` is an untagged GTID event that editGtidEvent can change. */
export function clockOf(event: Buffer): LogicalClock | null {
  if (typeOfEvent(event) !== EVENT_TYPE.GTID || lengthFieldOf(event) === null) return null;
  return { lastCommitted: readNumber(event, LAST_COMMITTED_AT), sequence: readNumber(event, SEQUENCE_AT) };
}

export function sameServer(a: RowTransaction, b: RowTransaction): boolean {
  return (a.events[0] as Buffer).compare(b.events[0] as Buffer, UUID_AT, GNO_AT, UUID_AT, GNO_AT) === 0;
}

/**
 * Returns null unless `events` is a plain row transaction. That rules out DDL, XA, savepoints, CREATE TABLE … SELECT,
 * tagged GTIDs, and compressed or incomplete transactions.
 */
export function asRowTransaction(events: readonly Buffer[]): RowTransaction | null {
  const [head, begin] = events;
  if (head === undefined || begin === undefined || typeOfEvent(events.at(-1)) !== EVENT_TYPE.XID) return null;
  const clock = clockOf(head);
  const context = contextOf(begin);
  if (clock === null || context === null) return null;
  let bytes = 0;
  for (let i = 0; i < events.length; i += 1) {
    const event = events[i] as Buffer;
    if (i >= 2 && i < events.length - 1 && !ROW_EVENTS.has(typeOfEvent(event))) return null;
    bytes += event.length;
  }
  return { gno: readNumber(head, GNO_AT), clock, context, bytes, events };
}

/** Returns null unless `event` is a BEGIN. */
function contextOf(event: Buffer): RowContext | null {
  if (typeOfEvent(event) !== EVENT_TYPE.QUERY || event.length < STATUS_AT) return null;
  const statusEnd = STATUS_AT + event.readUInt16LE(STATUS_LENGTH_AT);
  const sqlAt = statusEnd + (event[DATABASE_LENGTH_AT] as number) + 1;
  const sqlEnd = event.length - EVENT_CRC_BYTES;
  if (sqlEnd - sqlAt !== 'BEGIN'.length || event.toString('latin1', sqlAt, sqlEnd) !== 'BEGIN') return null;
  let modesEnd = STATUS_AT;
  let timeZone = '';
  for (let at = STATUS_AT; at < statusEnd;) {
    const variable = event[at] as number;
    const size = STATUS_BYTES.get(variable);
    if (size === undefined) break;
    const end = at + 1 + (size === 'counted' ? 1 + (event[at + 1] as number) : size);
    if (variable === STATUS.flags || variable === STATUS.sqlMode) modesEnd = end;
    else if (variable === STATUS.timeZone) timeZone = event.toString('latin1', at + 2, end);
    at = end;
  }
  return { modes: event.toString('latin1', STATUS_AT, modesEnd), timeZone };
}

export type GtidEdit = Readonly<{
  clock: LogicalClock;
  uuid?: string;
  gno?: number;
  /** The new size of the events that follow the GTID event, if it has changed. */
  bodyBytes?: number;
}>;

/** Returns an edited copy of an event that clockOf accepts, with its size and checksum updated. */
export function editGtidEvent(event: Buffer, { clock, uuid, gno, bodyBytes }: GtidEdit): Buffer {
  const out = bodyBytes === undefined ? Buffer.from(event) : withBodyBytes(event, bodyBytes);
  if (uuid !== undefined) out.set(uuidToBytes(uuid), UUID_AT);
  if (gno !== undefined) writeNumber(out, gno, GNO_AT);
  writeNumber(out, clock.lastCommitted, LAST_COMMITTED_AT);
  writeNumber(out, clock.sequence, SEQUENCE_AT);
  return sealEvent(out);
}

/**
 * Returns a copy of a GTID event with a new transaction length. That length includes the GTID event, whose size in turn
 * depends on how many bytes the length takes.
 */
function withBodyBytes(event: Buffer, bodyBytes: number): Buffer {
  const { from, to } = lengthFieldOf(event) as Span;
  const others = event.length - (to - from) + bodyBytes;
  let length = encodeLenenc(others + 1);
  for (let assumed = 1; assumed !== length.length;) {
    assumed = length.length;
    length = encodeLenenc(others + assumed);
  }
  return Buffer.concat([event.subarray(0, from), length, event.subarray(to)]);
}

type Span = Readonly<{ from: number; to: number }>;

function lengthFieldOf(event: Buffer): Span | null {
  const hasOriginalTime = ((event[COMMIT_TIME_AT + COMMIT_TIME_BYTES - 1] ?? 0) & 0x80) !== 0;
  const from = COMMIT_TIME_AT + (hasOriginalTime ? 2 : 1) * COMMIT_TIME_BYTES;
  const to = from + (LENENC_BYTES[event[from] ?? 0] ?? 1);
  return to <= event.length - EVENT_CRC_BYTES ? { from, to } : null;
}

const U32_RANGE = 2 ** 32;

function readNumber(bytes: Buffer, at: number): number {
  return bytes.readUInt32LE(at) + bytes.readUInt32LE(at + 4) * U32_RANGE;
}

function writeNumber(bytes: Buffer, value: number, at: number): void {
  bytes.writeUInt32LE(value % U32_RANGE, at);
  bytes.writeUInt32LE(Math.floor(value / U32_RANGE), at + 4);
}
