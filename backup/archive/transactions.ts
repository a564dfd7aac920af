// Groups binlog events into transactions, whether they come from the dump port or from an archived file.

import { PhxError } from '../../base/errors.ts';
import { EVENT_TYPE, isGtidEvent, parseEventHeader, parseGtidEvent } from '../../mysql/binlog/binlog-event.ts';
import { typeOfEvent } from '../../mysql/binlog/row-transaction.ts';
import { isUnknownType, requireIgnorable } from '../../mysql/binlog/unknown-events.ts';
import { formatGtid, type Gtid } from '../../mysql/gtid/gtid.ts';

/** A larger transaction is passed on in several parts, so that memory use does not depend on its size. */
const PART_BYTES = 1024 * 1024;

export type Transaction = Readonly<{
  gtid: Gtid;
  /** The log's position after this transaction (files.ts). */
  position: number;
  /** The time of the commit on the master. */
  commitMs: number;
  commitUs: number;
  /** Its number in the master's binlog file, by which the applier decides what may run in parallel. */
  sequence: number;
  bytes: number;
  /** The format description event of the master's binlog file. */
  description: Buffer;
}>;

/** Whole events of one transaction. Most transactions are a single part, which is both `first` and `last`. */
export type Part = Readonly<{ transaction: Transaction; first: boolean; last: boolean; events: Buffer[] }>;

/** Two histories can have the same GTID at one position, but not with the same time (history.ts). */
export const isSameCommit = (a: Transaction, b: Transaction): boolean =>
  a.commitUs === b.commitUs && formatGtid(a.gtid) === formatGtid(b.gtid);

const BETWEEN_TRANSACTIONS: ReadonlySet<number> = new Set([
  EVENT_TYPE.ROTATE,
  EVENT_TYPE.FORMAT_DESCRIPTION,
  EVENT_TYPE.PREVIOUS_GTIDS,
  EVENT_TYPE.STOP,
]);

/** A transaction ends where the next one or the next file begins, or where the caller ends the stream. */
export class TransactionGrouper {
  #position: number;
  #description: Buffer | null = null;
  #open: Transaction | null = null;
  #first = true;
  #events: Buffer[] = [];
  #bytes = 0;
  /** The bytes of the open transaction that are still to come, according to its GTID event. */
  #bytesLeft = 0;

  /** `position` is the log's position before the first transaction. */
  constructor(position: number) {
    this.#position = position;
  }

  get position(): number {
    return this.#position;
  }

  /** Returns the parts that `events` completes. @throws PhxError BINLOG_CORRUPT, MYSQL_UNSUITABLE */
  push(events: readonly Buffer[]): Part[] {
    const parts: Part[] = [];
    for (const event of events) {
      const type = typeOfEvent(event) ?? 0;
      if (type === EVENT_TYPE.HEARTBEAT || type === EVENT_TYPE.HEARTBEAT_V2) continue;
      if (BETWEEN_TRANSACTIONS.has(type)) {
        this.#emit(parts, true);
        if (type === EVENT_TYPE.FORMAT_DESCRIPTION) this.#description = Buffer.from(event);
        continue;
      }
      if (isUnknownType(type) && (this.#open === null || this.#bytesLeft === 0)) {
        requireIgnorable(parseEventHeader(event));
        continue;
      }
      if (isGtidEvent(type)) {
        this.#emit(parts, true);
        this.#begin(event);
      } else if (this.#open === null) {
        throw new PhxError('BINLOG_CORRUPT', `an event of type ${type} belongs to no transaction`);
      } else if (this.#bytes >= PART_BYTES) this.#emit(parts, false);
      this.#events.push(event);
      this.#bytes += event.length;
      this.#bytesLeft -= event.length;
    }
    return parts;
  }

  /** Returns the last part. Call it only when the stream is known to be complete. */
  end(): Part[] {
    const parts: Part[] = [];
    this.#emit(parts, true);
    return parts;
  }

  #begin(event: Buffer): void {
    const { gtid, immediateCommitUs, sequenceNumber: sequence, transactionLength: bytes } = parseGtidEvent(event);
    const description = this.#description;
    if (gtid === null || description === null) {
      throw new PhxError('BINLOG_CORRUPT', 'a transaction has no GTID, or no format description before it');
    }
    this.#position += 1;
    const commitMs = Math.floor(immediateCommitUs / 1000);
    this.#open = {
      gtid,
      position: this.#position,
      commitMs,
      commitUs: immediateCommitUs,
      sequence,
      bytes,
      description,
    };
    this.#first = true;
    this.#bytesLeft = bytes;
  }

  #emit(parts: Part[], last: boolean): void {
    if (this.#open === null) return;
    parts.push({ transaction: this.#open, first: this.#first, last, events: this.#events });
    this.#first = false;
    this.#events = [];
    this.#bytes = 0;
    if (last) this.#open = null;
  }
}
