// This file groups the events of a binlog dump into transactions, and splits large transactions into chunks.

import { crc32 } from '@node-rs/crc32';
import { PhxError } from '../../base/errors.ts';
import { asBuffer } from '../byte-reader.ts';
import { formatGtid } from '../gtid/gtid.ts';
import {
  CHECKSUM_CRC32,
  checkEventCrc,
  EVENT_TYPE,
  isGtidEvent,
  parseFormatDescription,
  parseGtidEvent,
  parseRotate,
} from './binlog-event.ts';
import { ddlIn } from './ddl-event.ts';
import { isUnknownType, requireIgnorable } from './unknown-events.ts';
import { type XaStep, xaStepOf } from './xa.ts';

export const DEFAULT_CHUNK_BYTES = 1024 * 1024;

export type StreamItem =
  /**
   * The following items belong to this binlog file. `formatDescription` is the file's format description event as it
   * was sent, including the checksum.
   */
  | Readonly<{ kind: 'file'; name: string; formatDescription: Uint8Array; tellsXa: true }>
  /**
   * A chunk of a transaction, or a whole one if both `first` and `last` are set. In the last chunk, `crc` is the CRC-32
   * of the whole transaction. In the others it is 0.
   */
  | Readonly<{
      kind: 'part';
      gtid: string;
      first: boolean;
      last: boolean;
      crc: number;
      events: Uint8Array;
      /** The XA step that this transaction performs, if any. Only the last chunk has it. */
      xa?: XaStep;
      /** A client of this server has performed that step. It was not replicated from another one. */
      isOwnXa?: true;
      /** The transaction may change a definition or an account. Only the last chunk says so. */
      defines?: true;
    }>;

type Open = {
  readonly gtid: string;
  /** The number of bytes that are still to come, according to the GTID event. */
  bytesLeft: number;
  /** The CRC-32 of the chunks that were returned so far. */
  crc: number;
  first: boolean;
  /** The chunk that is being filled. It is allocated at its final size, and `filled` counts the bytes in it. */
  chunk: Buffer;
  filled: number;
  xa: XaStep | null;
  defines: boolean;
};

/**
 * Applications run these all day, and no replica gets another definition from them. A master logs the last one whenever
 * it stops its event scheduler.
 */
const DEFINES_NOTHING =
  /^\s*(?:(?:TRUNCATE|ANALYZE|FLUSH|DROP\s+(?:TABLE|EVENT))\s|CREATE TABLE IF NOT EXISTS mysql\.)/i;

/**
 * Splits a stream of binlog events into transactions.
 *
 *              rotate (name)      format description ► file
 *   start ───────────────► named ─────────────────────────► between ◄────────────┐
 *                            ▲              rotate              │ gtid event     │ the length it announced
 *                            └──────────────────────────────────┤                │ is reached ► part (last)
 *                                                               └──► inside ─────┘
 *                                                                      └ a chunk is full ► part
 *
 * The GTID event gives the length of its transaction, so the assembler finds the end without interpreting the events.
 * The events must add up to exactly that length. Each event's checksum is verified before any of its bytes are
 * returned. The assembler holds one chunk and one event in memory. After an error, the caller must drop the stream.
 */
export class TransactionAssembler {
  readonly #chunkBytes: number;
  readonly #serverUuid: string;
  #name: string | null = null;
  #described = false;
  #open: Open | null = null;
  #commitUs = 0;

  /** `serverUuid` is that of the server whose binlog this is. */
  constructor(options: Readonly<{ chunkBytes?: number; serverUuid?: string }> = {}) {
    this.#serverUuid = options.serverUuid ?? '';
    this.#chunkBytes = options.chunkBytes ?? DEFAULT_CHUNK_BYTES;
  }

  /** Whether a transaction has begun and not ended. */
  get inTransaction(): boolean {
    return this.#open !== null;
  }

  /**
   * The time at which the server began to write the newest transaction to its binlog, in microseconds since the Unix
   * epoch. It is 0 if the time is unknown.
   */
  get commitUs(): number {
    return this.#commitUs;
  }

  /** The name of the current binlog file, or null before the first rotate event. */
  get file(): string | null {
    return this.#name;
  }

  /**
   * Takes one whole event, including its checksum. The event may be a view of a socket's buffer, because the assembler
   * copies whatever it keeps or returns. Throws BINLOG_CORRUPT or MYSQL_UNSUITABLE.
   */
  push(event: Uint8Array): StreamItem[] {
    const header = checkEventCrc(event);
    const { type, logPos } = header;
    if (type === EVENT_TYPE.HEARTBEAT || type === EVENT_TYPE.HEARTBEAT_V2) return [];
    if (this.#open !== null) {
      if (isGtidEvent(type) || type === EVENT_TYPE.ROTATE || type === EVENT_TYPE.FORMAT_DESCRIPTION) {
        throw corrupt(`event of type ${type} inside ${this.#open.gtid}, ${this.#open.bytesLeft} bytes before its end`);
      }
      return this.#add(this.#open, event);
    }
    if (isGtidEvent(type)) return this.#begin(event);
    switch (type) {
      case EVENT_TYPE.ROTATE:
        this.#name = parseRotate(event).file;
        this.#described = false;
        return [];
      case EVENT_TYPE.FORMAT_DESCRIPTION:
        return [this.#describe(event)];
      case EVENT_TYPE.PREVIOUS_GTIDS:
      case EVENT_TYPE.STOP:
        return [];
      default:
        if (!isUnknownType(type)) throw corrupt(`event of type ${type} ending at ${logPos} belongs to no transaction`);
        requireIgnorable(header);
        return [];
    }
  }

  #describe(event: Uint8Array): StreamItem {
    if (this.#name === null) throw corrupt('a format description before any rotate event');
    if (parseFormatDescription(event).checksum !== CHECKSUM_CRC32) {
      throw corrupt(`${this.#name} is written without checksums`, 'binlog_checksum must be CRC32');
    }
    this.#described = true;
    return { kind: 'file', name: this.#name, formatDescription: Buffer.from(event), tellsXa: true };
  }

  #begin(event: Uint8Array): StreamItem[] {
    const { gtid, transactionLength, immediateCommitUs } = parseGtidEvent(event);
    if (gtid === null) throw corrupt('a transaction without GTID', 'gtid_mode must be ON');
    if (!this.#described) throw corrupt(`${formatGtid(gtid)} comes before any format description`);
    if (transactionLength < event.length) {
      throw corrupt(
        `${formatGtid(gtid)} announces ${transactionLength} bytes, its first event has ${event.length}`,
        'the source must be MySQL 8.0.26 or later',
      );
    }
    const open: Open = {
      gtid: formatGtid(gtid),
      bytesLeft: transactionLength,
      crc: 0,
      first: true,
      chunk: Buffer.allocUnsafe(Math.min(transactionLength, this.#chunkBytes)),
      filled: 0,
      xa: null,
      defines: false,
    };
    this.#open = open;
    this.#commitUs = immediateCommitUs;
    return this.#add(open, event);
  }

  #add(open: Open, event: Uint8Array): StreamItem[] {
    if (event.length > open.bytesLeft) {
      throw corrupt(`${open.gtid} ends ${event.length - open.bytesLeft} bytes beyond the length it announced`);
    }
    open.xa ??= xaStepOf(event);
    open.defines ||= mayDefine(event);
    const items: StreamItem[] = [];
    for (let from = 0; from < event.length;) {
      if (open.filled === open.chunk.length) {
        items.push(partOf(open, false, this.#serverUuid));
        open.first = false;
        open.chunk = Buffer.allocUnsafe(Math.min(open.bytesLeft, this.#chunkBytes));
        open.filled = 0;
      }
      const count = Math.min(event.length - from, open.chunk.length - open.filled);
      open.chunk.set(count === event.length ? event : event.subarray(from, from + count), open.filled);
      open.filled += count;
      open.bytesLeft -= count;
      from += count;
    }
    if (open.bytesLeft === 0) {
      items.push(partOf(open, true, this.#serverUuid));
      this.#open = null;
    }
    return items;
  }
}

function mayDefine(event: Uint8Array): boolean {
  const sql = event[4] === EVENT_TYPE.QUERY ? ddlIn(asBuffer(event)) : null;
  return sql !== null && !DEFINES_NOTHING.test(sql);
}

/** Returns the full chunk as a stream item and adds it to the transaction's checksum. */
function partOf(open: Open, last: boolean, serverUuid: string): StreamItem {
  const { gtid, first, chunk: events, xa, defines } = open;
  open.crc = crc32(events, open.crc);
  const crc = last ? open.crc : 0;
  const part = { kind: 'part', gtid, first, last, crc, events } as const;
  if (!last || xa === null) return last && defines ? { ...part, defines } : part;
  return gtid.startsWith(`${serverUuid}:`) ? { ...part, xa, isOwnXa: true } : { ...part, xa };
}

function corrupt(message: string, hint?: string): PhxError {
  return new PhxError('BINLOG_CORRUPT', `read binlog stream: ${message}`, hint === undefined ? {} : { hint });
}
