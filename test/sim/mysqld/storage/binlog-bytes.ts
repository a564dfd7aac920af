// Encodes and decodes the binlog events of simulated transactions.

import {
  EVENT_CRC_BYTES,
  EVENT_FLAG_IN_USE,
  EVENT_HEADER_BYTES,
  EVENT_TYPE,
  encodeEvent,
  eventCrc,
  parseEventHeader,
  parseGtidEvent,
} from '../../../../mysql/binlog/binlog-event.ts';
import { ddlIn } from '../../../../mysql/binlog/ddl-event.ts';
import { formatGtid, uuidToBytes } from '../../../../mysql/gtid/gtid.ts';
import { encodeLenenc, u16le, u32le, u64le } from '../../../../mysql/lenenc.ts';
import { cellOf, SCHEMA, STATEMENT_KEY } from './tables.ts';

/** The values that a simulated transaction writes, by key. */
export type Writes = Readonly<Record<string, string>>;
export type LoggedTransaction = Readonly<{ gtid: string; writes: Writes }>;
/** A transaction with its checksum. To the log, the same GTID with another checksum is another transaction. */
export type CutTransaction = LoggedTransaction & Readonly<{ crc: number }>;

const SERVER_VERSION = '9.7.4';
/** MySQL 9.x has one length per event type up to GTID_TAGGED. The values do not matter here. */
const POST_HEADER_LENGTHS = Buffer.alloc(42, 0);

/** The event has the in-use flag set. BinlogLog clears the flag when it closes the file. */
export function encodeFormatDescription(serverId: number, timestamp: number, start: number): Buffer {
  const version = Buffer.alloc(50);
  version.write(SERVER_VERSION);
  const body = [u16le(4), version, u32le(timestamp), Buffer.from([19]), POST_HEADER_LENGTHS, Buffer.from([1])];
  const event = encodeEvent({
    type: EVENT_TYPE.FORMAT_DESCRIPTION,
    serverId,
    timestamp,
    flags: EVENT_FLAG_IN_USE,
    body: Buffer.concat(body),
  });
  return placed(event, start);
}

/** Keys with this prefix are inserted once. An applier that finds one present is applying a transaction twice. */
export const INSERTED_KEY = 'inserted ';

/** The table id and the flags of a rows event that ends its statement. The dump server reads the flags. */
const ROWS_HEAD = Buffer.from([1, 0, 0, 0, 0, 0, 1, 0]);

/** A transaction that writes a number to this key also has that many bytes of rows in a table that nobody reads. */
export const FILLER_KEY = 'filler';
const FILLER_TABLE = 2;
const FILLER_EVENT_BYTES = 64 * 1024;

function fillerEvents(writes: Writes, serverId: number, timestamp: number): readonly Buffer[] {
  return Array.from({ length: Number(writes[FILLER_KEY] ?? 0) / FILLER_EVENT_BYTES }, () => {
    const body = Buffer.alloc(FILLER_EVENT_BYTES).fill(FILLER_TABLE, 0, 1);
    return encodeEvent({ type: EVENT_TYPE.WRITE_ROWS, serverId, timestamp, body });
  });
}

/** The map of a table with one INT column. */
const tableMapBody = (table: string): Buffer =>
  Buffer.concat([
    ROWS_HEAD,
    ...[SCHEMA, table].flatMap((name) => [Buffer.from([name.length]), Buffer.from(`${name}\0`)]),
    Buffer.from([1, 3, 0, 0]),
  ]);

/** Returns BEGIN, a row event with the writes as JSON, and an XID event. DDL is one query event with them in a comment. */
function eventsOf(
  writes: Writes,
  { serverId, timestamp, sequence, connectionId }: Readonly<Record<EventFact, number>>,
): readonly Buffer[] {
  const event = (type: number, ...body: Buffer[]): Buffer =>
    encodeEvent({ type, serverId, timestamp, body: Buffer.concat(body) });
  // The execution time, the schema, the error and the status variables are all empty.
  const query = (sql: string): Buffer =>
    event(EVENT_TYPE.QUERY, u32le(connectionId), Buffer.alloc(10), Buffer.from(sql));
  const { [STATEMENT_KEY]: statement, ...cells } = writes;
  if (statement !== undefined) return [query(`${statement} /* ${JSON.stringify(cells)} */`)];
  const table = cellOf(Object.keys(writes)[0] ?? '')?.table;
  return [
    query('BEGIN'),
    ...fillerEvents(writes, serverId, timestamp),
    ...(table === undefined ? [] : [event(EVENT_TYPE.TABLE_MAP, tableMapBody(table))]),
    event(EVENT_TYPE.WRITE_ROWS, ROWS_HEAD, Buffer.from(JSON.stringify(writes))),
    event(EVENT_TYPE.XID, u64le(sequence)),
  ];
}

type EventFact = 'serverId' | 'timestamp' | 'sequence' | 'connectionId';

/** Encodes a GTID event and the events behind it, for file offset `start`. */
export function encodeTransaction(
  transaction: Readonly<{
    uuid: string;
    gno: number;
    writes: Writes;
    serverId: number;
    timestamp: number;
    sequence: number;
    start: number;
    connectionId?: number;
  }>,
): Buffer {
  const { uuid, gno, writes, serverId, timestamp, sequence, start, connectionId = 1 } = transaction;
  const gtid = (length: number): Buffer =>
    encodeEvent({
      type: EVENT_TYPE.GTID,
      serverId,
      timestamp,
      body: Buffer.concat([
        Buffer.from([0]),
        uuidToBytes(uuid),
        u64le(gno),
        Buffer.from([2]),
        u64le(sequence - 1),
        u64le(sequence),
        u64le(timestamp * 1_000_000).subarray(0, 7),
        encodeLenenc(length),
        u32le(90_704),
      ]),
    });
  const tail = eventsOf(writes, { serverId, timestamp, sequence, connectionId });
  const rest = tail.reduce((sum, { length }) => sum + length, 0);
  // The GTID event holds the transaction's length, and its own size depends on how many bytes that number takes.
  let head = gtid(rest);
  for (let before = 0; before !== head.length;) {
    before = head.length;
    head = gtid(rest + before);
  }
  const events = [head, ...tail];
  let end = start;
  return Buffer.concat(
    events.map((event) => {
      const at = end;
      end += event.length;
      return placed(event, at);
    }),
  );
}

/** Sets the end position and the checksum of an event that begins at file offset `start`. */
export function placed(event: Buffer, start: number): Buffer {
  event.writeUInt32LE(start + event.length, 13);
  event.writeUInt32LE(eventCrc(event), event.length - 4);
  return event;
}

/** Decodes the GTID and the writes of a transaction or a batch. Throws if the events are neither. */
export function decodeTransaction(events: readonly Buffer[]): LoggedTransaction {
  const first = events[0];
  if (first === undefined) throw new Error('a transaction without events');
  const { gtid } = parseGtidEvent(first);
  if (gtid === null) throw new Error('a transaction without GTID');
  const [, cells] = /\/\* (.*) \*\/$/.exec((events.length === 2 && ddlIn(events[1] as Buffer)) || '') ?? [];
  const writes: Record<string, string> = cells === undefined ? {} : JSON.parse(cells);
  for (const event of events) {
    if (parseEventHeader(event).type !== EVENT_TYPE.WRITE_ROWS || event[EVENT_HEADER_BYTES] === FILLER_TABLE) continue;
    Object.assign(
      writes,
      JSON.parse(event.toString('utf8', EVENT_HEADER_BYTES + ROWS_HEAD.length, event.length - EVENT_CRC_BYTES)),
    );
  }
  return { gtid: formatGtid(gtid), writes };
}

const EVENT_SIZE_OFFSET = 9;

/** Decodes the concatenated events of one transaction, as a scripted mysqld writes them. */
export function decodeEvents(events: Uint8Array): Writes {
  const bytes = Buffer.from(events);
  const parts: Buffer[] = [];
  for (let at = 0; at < bytes.length;) {
    const size = bytes.readUInt32LE(at + EVENT_SIZE_OFFSET);
    parts.push(bytes.subarray(at, at + size));
    at += size;
  }
  return decodeTransaction(parts).writes;
}
