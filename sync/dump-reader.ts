// Turns the packets of mysqld's binlog dump into batches to append and positions to acknowledge.

import { PhxError } from '../base/errors.ts';
import { invariant } from '../base/invariant.ts';
import { EVENT_TYPE, endOfEvent, parseEventHeader, parseHeartbeat, parseRotate } from '../mysql/binlog/binlog-event.ts';
import { connectionIdIn } from '../mysql/binlog/transaction-origin.ts';
import { type StreamItem, TransactionAssembler } from '../mysql/binlog/transaction-stream.ts';
import { isErr, parseErr } from '../mysql/protocol/result.ts';
import { parseDumpPacket } from '../mysql/protocol/semi-sync.ts';

/** mysqld has refused to send an event of a transaction, and always will. `connectionId` is 0 if it is not known. */
export class OversizedEvent extends PhxError {
  readonly connectionId: number;

  constructor(message: string, connectionId: number) {
    super('MYSQL_PROTOCOL', message);
    this.connectionId = connectionId;
  }
}

/** A dump ignores the server's max_allowed_packet and uses the largest value, so this text means 1 GiB. */
const EVENT_TOO_LARGE = 'log event entry exceeded max_allowed_packet';

/** The end of an event in the master's binlog. An ack names such a position. */
export type BinlogPosition = Readonly<{ file: string; position: number }>;

export function samePosition(a: BinlogPosition | null, b: BinlogPosition | null): boolean {
  return a !== null && b !== null && a.file === b.file && a.position === b.position;
}

/** The largest part of a transaction in one item. It takes 0.2 s at 10 Mbit/s, and a renewal may wait behind it. */
export const CHUNK_BYTES = 256 * 1024;
/** The largest append. A node on a thin link may have to fetch it later, in one piece and ahead of a renewal. */
export const APPEND_BYTES_MAX = 2 * CHUNK_BYTES;
/**
 * Sync stops reading from mysqld when this many bytes wait to be appended, and resumes below half of it. More would make
 * their buffers costly to free (base/system/heap.ts).
 */
export const PENDING_BYTES_MAX = 4 * 1024 * 1024;

export type Batch = Readonly<{
  items: readonly StreamItem[];
  /** The end of the last transaction that this batch completes, or null if it completes none. */
  ackUpTo: BinlogPosition | null;
  bytes: number;
  transactions: number;
  /** The time at which each of the completed transactions arrived. */
  arrived: readonly number[];
  /** For each of them, the time from when mysqld began to write it to the binlog until it arrived. */
  shippedMs: readonly number[];
}>;

/** An item that waits to be appended. `end`, `arrivedAt` and `shippedMs` are set only if it ends a transaction. */
type Pending = Readonly<{
  item: StreamItem;
  bytes: number;
  end: BinlogPosition | null;
  arrivedAt: number;
  shippedMs: number;
}>;

/**
 * The state of one dump stream. This class does no I/O.
 *
 * Packets become pending items, and pending items become batches in flight. When a batch has been applied, its
 * last complete transaction is acknowledged.
 *
 * A heartbeat is acknowledged too if nothing is pending or in flight, because everything before it has then been
 * applied. This repeats an ack that was lost with the previous connection (docs/SCHEDULES.md 18).
 */
export class DumpReader {
  readonly #assembler: TransactionAssembler;
  readonly #pending: Pending[] = [];
  #pendingBytes = 0;
  #file = '';
  /** The end of the last event in `#file`. */
  #position = 0;
  /** The oldest comes first. */
  readonly #inFlight: Batch[] = [];
  #inFlightBytes = 0;
  #acked: BinlogPosition | null = null;
  #waiting = 0;
  /** The connection of the transaction that is arriving, as its BEGIN has it, or 0. */
  #connectionId = 0;
  #skipFile: string;
  readonly #now: () => number;
  readonly #wall: () => number;

  /**
   * `currentFile` is the binlog file that the log is already in for this epoch, or '' if there is none. The start of
   * that file is not logged a second time. `now` and `wall` are used only for metrics.
   */
  constructor(currentFile: string, now: () => number = () => 0, wall: () => number = () => 0, serverUuid = '') {
    this.#assembler = new TransactionAssembler({ chunkBytes: CHUNK_BYTES, serverUuid });
    this.#skipFile = currentFile;
    this.#now = now;
    this.#wall = wall;
  }

  /** The binlog file that the stream has reached. */
  get file(): string {
    return this.#file;
  }

  get pendingBytes(): number {
    return this.#pendingBytes;
  }

  /** The number of complete transactions that have not been applied yet. Each is a waiting commit. */
  get waiting(): number {
    return this.#waiting;
  }

  /** The arrival time of the oldest waiting transaction, or null if none is waiting. */
  get oldestArrivedAt(): number | null {
    const first =
      this.#inFlight.find(({ arrived }) => arrived.length > 0)?.arrived[0] ??
      this.#pending.find(({ end }) => end !== null)?.arrivedAt;
    return first ?? null;
  }

  get inFlightBytes(): number {
    return this.#inFlightBytes;
  }

  /** Tells whether something is pending, and whether it may go in flight beside the batches that are. */
  canTake(window: number, budgetBytes = APPEND_BYTES_MAX): boolean {
    return this.#pending.length > 0 && this.#inFlight.length < window && this.#inFlightBytes < budgetBytes;
  }

  get idle(): boolean {
    return this.#pending.length === 0 && this.#inFlight.length === 0;
  }

  /**
   * Handles one packet of the stream. If it is a heartbeat and the stream is idle, returns a position to ack now.
   * @throws PhxError MYSQL_PROTOCOL, MYSQL_DOWN, or BINLOG_CORRUPT (every event's checksum is verified). The caller
   * must then drop the stream.
   */
  packet(payload: Buffer): BinlogPosition | null {
    if (isErr(payload)) {
      const { errno, message } = parseErr(payload);
      const reason = `mysqld ended the dump: ${message} (${errno})`;
      if (!message.includes(EVENT_TOO_LARGE)) throw new PhxError('MYSQL_PROTOCOL', reason);
      throw new OversizedEvent(reason, this.#connectionId);
    }
    if (payload[0] === 0xfe && payload.length < 9) throw new PhxError('MYSQL_DOWN', 'mysqld ended the dump');
    const { event } = parseDumpPacket(payload, { semiSync: true });
    const items = this.#assembler.push(event);
    const header = parseEventHeader(event, 0);
    if (header.type === EVENT_TYPE.HEARTBEAT || header.type === EVENT_TYPE.HEARTBEAT_V2) {
      return this.#heartbeat(parseHeartbeat(event));
    }
    if (header.type === EVENT_TYPE.QUERY) this.#connectionId = Number(connectionIdIn(event)) || 0;
    if (header.type === EVENT_TYPE.ROTATE) {
      const { file, position } = parseRotate(event);
      this.#file = file;
      this.#position = position;
    } else if (header.logPos !== 0) {
      this.#position = endOfEvent(this.#position, header.logPos);
    }
    if (!this.#assembler.inTransaction) this.#connectionId = 0;
    for (const item of items) this.#enqueue(item, { file: this.#file, position: this.#position });
    return null;
  }

  /** Returns the next batch, which is in flight from now on. Its last item may exceed the budget. */
  take(budgetBytes = Number.POSITIVE_INFINITY): Batch {
    const items: StreamItem[] = [];
    let bytes = 0;
    let ackUpTo: BinlogPosition | null = null;
    const arrived: number[] = [];
    const shippedMs: number[] = [];
    while (this.#pending.length > 0) {
      const next = this.#pending[0] as Pending;
      const isFull = bytes + next.bytes > APPEND_BYTES_MAX || this.#inFlightBytes + bytes >= budgetBytes;
      if (items.length > 0 && isFull) break;
      this.#pending.shift();
      items.push(next.item);
      bytes += next.bytes;
      if (next.end !== null) {
        ackUpTo = next.end;
        arrived.push(next.arrivedAt);
        shippedMs.push(next.shippedMs);
      }
    }
    this.#pendingBytes -= bytes;
    this.#inFlightBytes += bytes;
    const batch = { items, ackUpTo, bytes, transactions: arrived.length, arrived, shippedMs };
    this.#inFlight.push(batch);
    return batch;
  }

  /** Records that the oldest batch was applied, and returns the position to ack. An ack covers all earlier ones. */
  applied(batch: Batch): BinlogPosition | null {
    invariant(this.#inFlight.shift() === batch, 'an append was applied before an earlier one');
    const position = batch.ackUpTo;
    this.#waiting -= batch.transactions;
    this.#inFlightBytes -= batch.bytes;
    if (position !== null) this.#acked = position;
    return position;
  }

  /**
   * mysqld trusts every ack, so the ack must name exactly the heartbeat's file and position. Between the rotate event
   * at the end of a file and the start of the next file, a heartbeat still refers to the old file. Acknowledging its
   * position under the new file's name would cover transactions that have not arrived.
   */
  #heartbeat({ file, position: end }: Readonly<{ file: string; position: number }>): BinlogPosition | null {
    const position: BinlogPosition = { file, position: end };
    if (
      !this.idle ||
      file === '' ||
      file !== this.#file ||
      position.position === 0 ||
      samePosition(position, this.#acked)
    )
      return null;
    this.#acked = position;
    return position;
  }

  #enqueue(item: StreamItem, end: BinlogPosition): void {
    if (item.kind === 'file') {
      const known = item.name === this.#skipFile;
      this.#skipFile = '';
      if (known) return;
    }
    const bytes = item.kind === 'part' ? item.events.length : item.formatDescription.length;
    const ends = item.kind === 'part' && item.last;
    const shippedMs = ends ? Math.max(0, this.#wall() - this.#assembler.commitUs / 1000) : 0;
    this.#pending.push({ item, bytes, end: ends ? end : null, arrivedAt: ends ? this.#now() : 0, shippedMs });
    if (ends) this.#waiting += 1;
    this.#pendingBytes += bytes;
  }
}
