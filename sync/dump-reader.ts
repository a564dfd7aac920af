import { PhxError } from '../base/errors.ts';
import { invariant } from '../base/invariant.ts';
import { EVENT_TYPE, endOfEvent, parseEventHeader, parseHeartbeat, parseRotate } from '../mysql/binlog/binlog-event.ts';
import { type StreamItem, TransactionAssembler } from '../mysql/binlog/transaction-stream.ts';
import { isErr, parseErr } from '../mysql/protocol/result.ts';
import { parseDumpPacket } from '../mysql/protocol/semi-sync.ts';

/** Where in the master's binlog something ends; what an ack names. */
export type BinlogPosition = Readonly<{ file: string; position: number }>;

export function samePosition(a: BinlogPosition | null, b: BinlogPosition | null): boolean {
  return a !== null && b !== null && a.file === b.file && a.position === b.position;
}

/** Largest piece of a transaction in one item; a larger one travels in chunks. */
export const CHUNK_BYTES = 1024 * 1024;
/** Most bytes of one append: several must drain between two renewals. */
export const APPEND_BYTES_MAX = 2 * 1024 * 1024;
/** Bytes waiting for an append at which reading from mysqld stops; it goes on below half of it. */
export const PENDING_BYTES_MAX = 16 * 1024 * 1024;

export type Batch = Readonly<{
  items: readonly StreamItem[];
  /** End of the last transaction completed in it, or null. */
  ackUpTo: BinlogPosition | null;
  transactions: number;
  /** When each of the completed transactions had arrived. */
  arrived: readonly number[];
  /** How long each had been under way then, since its server began to write it to the binlog. */
  shippedMs: readonly number[];
}>;

/** `arrivedAt`: of a transaction that ends with it. */
type Pending = Readonly<{
  item: StreamItem;
  bytes: number;
  end: BinlogPosition | null;
  arrivedAt: number;
  shippedMs: number;
}>;

/**
 * One dump stream, decided without I/O: packets in, batches to append and positions to ack out.
 *
 *   packets ──► pending items ──► batch in flight ──(applied)──► ack of its last complete transaction
 *                    │                                               ▲
 *                    └── heartbeat: acked when nothing is pending ───┘   (docs/SCHEDULES.md 18: an ack lost with the
 *                        or in flight, so everything before it is applied    old connection is thereby repeated)
 */
export class DumpReader {
  readonly #assembler = new TransactionAssembler({ chunkBytes: CHUNK_BYTES });
  readonly #pending: Pending[] = [];
  #pendingBytes = 0;
  #file = '';
  /** End of the last event in `#file`. */
  #position = 0;
  #inFlight: Batch | null = null;
  #acked: BinlogPosition | null = null;
  #waiting = 0;
  #skipFile: string;
  readonly #now: () => number;
  readonly #wall: () => number;

  /** `currentFile`: the file the log is already in for this epoch, '' if none; its start is not logged twice. `now` and `wall` only for measures. */
  constructor(currentFile: string, now: () => number = () => 0, wall: () => number = () => 0) {
    this.#skipFile = currentFile;
    this.#now = now;
    this.#wall = wall;
  }

  get pendingBytes(): number {
    return this.#pendingBytes;
  }

  /** Complete transactions that are not applied yet: each a commit that waits. */
  get waiting(): number {
    return this.#waiting;
  }

  /** When the first of those had arrived; null: none waits. */
  get oldestArrivedAt(): number | null {
    const first = this.#inFlight?.arrived[0] ?? this.#pending.find(({ end }) => end !== null)?.arrivedAt;
    return first ?? null;
  }

  /** Whether take() would return an append. */
  get canTake(): boolean {
    return this.#inFlight === null && this.#pending.length > 0;
  }

  get idle(): boolean {
    return this.#pending.length === 0 && this.#inFlight === null;
  }

  /**
   * Takes one packet of the stream; returns a position to ack now, if it was a heartbeat of a drained stream.
   * @throws PhxError MYSQL_PROTOCOL, BINLOG_CORRUPT (every event's checksum is verified): the stream must be dropped.
   */
  packet(payload: Buffer): BinlogPosition | null {
    if (isErr(payload)) {
      const { errno, message } = parseErr(payload);
      throw new PhxError('MYSQL_PROTOCOL', `mysqld ended the dump: ${message} (${errno})`);
    }
    if (payload[0] === 0xfe && payload.length < 9) throw new PhxError('MYSQL_DOWN', 'mysqld ended the dump');
    const { event } = parseDumpPacket(payload, { semiSync: true });
    const items = this.#assembler.push(event);
    const header = parseEventHeader(event, 0);
    if (header.type === EVENT_TYPE.HEARTBEAT || header.type === EVENT_TYPE.HEARTBEAT_V2) {
      return this.#heartbeat(parseHeartbeat(event));
    }
    if (header.type === EVENT_TYPE.ROTATE) {
      const { file, position } = parseRotate(event);
      this.#file = file;
      this.#position = position;
    } else if (header.logPos !== 0) {
      this.#position = endOfEvent(this.#position, header.logPos);
    }
    for (const item of items) this.#enqueue(item, { file: this.#file, position: this.#position });
    return null;
  }

  /** The next append, or null while one is in flight or nothing is pending: one append per round trip. */
  take(): Batch | null {
    if (!this.canTake) return null;
    const items: StreamItem[] = [];
    let bytes = 0;
    let ackUpTo: BinlogPosition | null = null;
    const arrived: number[] = [];
    const shippedMs: number[] = [];
    while (this.#pending.length > 0) {
      const next = this.#pending[0] as Pending;
      if (items.length > 0 && bytes + next.bytes > APPEND_BYTES_MAX) break;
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
    this.#inFlight = { items, ackUpTo, transactions: arrived.length, arrived, shippedMs };
    return this.#inFlight;
  }

  /** The batch in flight was applied; returns the position to ack, cumulative. */
  applied(): BinlogPosition | null {
    invariant(this.#inFlight !== null, 'applied without a batch in flight');
    const position = this.#inFlight.ackUpTo;
    this.#waiting -= this.#inFlight.transactions;
    this.#inFlight = null;
    if (position !== null) this.#acked = position;
    return position;
  }

  /**
   * mysqld trusts an ack, so it must name exactly what the heartbeat names: between the rotate event at the end of a file
   * and the next file's beginning a heartbeat still speaks of the old one, and its position would cover the new one.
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
