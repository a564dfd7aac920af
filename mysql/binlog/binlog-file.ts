// This file scans a binlog file for its complete transactions, and finds an incomplete or damaged tail.

import { crc32 } from 'node:zlib';
import { crc32c } from '@node-rs/crc32';
import { PhxError } from '../../base/errors.ts';
import { asBuffer } from '../byte-reader.ts';
import { formatGtid } from '../gtid/gtid.ts';
import type { GtidSet } from '../gtid/gtid-set.ts';
import {
  CHECKSUM_CRC32,
  checkEventCrc,
  EVENT_CRC_BYTES,
  EVENT_HEADER_BYTES,
  EVENT_TYPE,
  type EventHeader,
  type FormatDescription,
  isGtidEvent,
  parseEventHeader,
  parseFormatDescription,
  parseGtidEvent,
  parsePreviousGtids,
  parseRotate,
} from './binlog-event.ts';
import { isUnknownType, requireIgnorable } from './unknown-events.ts';

/** The cluster's max_binlog_size. mysqld rotates the binlog after the group commit that reaches this size. */
export const BINLOG_FILE_BYTES_MAX = 128 * 1024 * 1024;

/**
 * A complete transaction in a binlog file. It occupies the bytes [startOffset, endOffset), and `crc` is their CRC-32.
 * Each event ends with its own CRC-32, so that of a whole transaction depends only on the sizes of its events. `content`
 * is a CRC-32C, which tells two transactions of the same shape apart.
 * `replicated` is set if another server committed it first, so these are not its original bytes. It is absent if the
 * transaction originated on this server.
 */
export type ScannedTransaction = Readonly<{
  gtid: string;
  startOffset: number;
  endOffset: number;
  crc: number;
  content: number;
  replicated?: true;
}>;

export const BINLOG_MAGIC: Uint8Array = Uint8Array.of(0xfe, 0x62, 0x69, 0x6e);
const ENCRYPTED_MAGIC: Uint8Array = Uint8Array.of(0xfd, 0x62, 0x69, 0x6e);
const MAGIC_BYTES = 4;
/**
 * The scanner holds an event in memory to decode it. The largest such event is a previous-GTIDs event with a very
 * fragmented set.
 */
export const DECODED_EVENT_BYTES_MAX = 256 * 1024 * 1024;

const DECODED: ReadonlySet<number> = new Set([
  EVENT_TYPE.FORMAT_DESCRIPTION,
  EVENT_TYPE.PREVIOUS_GTIDS,
  EVENT_TYPE.ROTATE,
  EVENT_TYPE.GTID,
  EVENT_TYPE.ANONYMOUS_GTID,
  EVENT_TYPE.GTID_TAGGED,
]);

type Open = {
  readonly gtid: string;
  readonly startOffset: number;
  readonly replicated: boolean;
  bytesLeft: number;
  crc: number;
  content: number;
};

/**
 * Finds the complete transactions in one local binlog file. The caller pushes its bytes in chunks of any size.
 *
 *   magic ──► header ──► decoded body ──┐
 *               ▲  └───► passing body ──┤   (only a running checksum is kept, so large events need no memory)
 *               └───────────────────────┘
 *                    └─ a wrong checksum or length ──► corrupt: the rest is ignored
 *
 * The damage that a crash leaves is reported as a result and is not thrown. After `end()`, `truncatedAt` says where the
 * usable part ends, and `corrupt` identifies an event that is damaged rather than cut off. The scanner throws
 * BINLOG_ENCRYPTED or BINLOG_CORRUPT if the file is not a readable binlog at all or holds anonymous transactions.
 * It throws MYSQL_UNSUITABLE for an intact event between transactions that it neither knows nor may ignore.
 */
export class BinlogFileScanner {
  #offset = 0;
  /** The offset at which the current event began, and the number of its bytes that are still to come. */
  #eventStart = MAGIC_BYTES;
  #eventLeft = 0;
  #header: EventHeader | null = null;
  /** The buffered bytes of the magic number, of an incomplete header, or of an event that will be decoded. */
  #held: Buffer[] = [];
  /** The number of buffers in `#held` that are our own copies rather than views of a pushed chunk. */
  #owned = 0;
  #heldBytes = 0;
  #heldWanted = MAGIC_BYTES;
  #eventCrc = 0;
  #tail = Buffer.alloc(EVENT_CRC_BYTES);
  #stage: 'magic' | 'header' | 'decoded' | 'passing' | 'stopped' = 'magic';
  #open: Open | null = null;
  #formatDescription: FormatDescription | null = null;
  #previousGtids: GtidSet | null = null;
  #endsWith: 'rotate' | 'stop' | null = null;
  #nextFile: string | null = null;
  #corrupt: Readonly<{ offset: number; reason: string }> | null = null;
  #truncatedAt: number | null = null;

  /** This is null until the first event has been read. */
  get formatDescription(): FormatDescription | null {
    return this.#formatDescription;
  }

  /** True if the server has not closed this file, because it is still writing it or because it crashed. */
  get inUse(): boolean {
    return this.#formatDescription?.inUse ?? false;
  }

  /** The GTIDs that were executed before this file, or null until that event has been read. */
  get previousGtids(): GtidSet | null {
    return this.#previousGtids;
  }

  /** Says whether a rotation (to `nextFile`) or a clean shutdown closed the file. It is null if neither did. */
  get endsWith(): 'rotate' | 'stop' | null {
    return this.#endsWith;
  }

  get nextFile(): string | null {
    return this.#nextFile;
  }

  /** The first damaged event, or null. A file that merely ends too early is not damaged. */
  get corrupt(): Readonly<{ offset: number; reason: string }> | null {
    return this.#corrupt;
  }

  /** After `end()`, this is the offset of the incomplete transaction or event at the tail, or null if there is none. */
  get truncatedAt(): number | null {
    return this.#truncatedAt;
  }

  /** The number of bytes that were pushed so far. */
  get offset(): number {
    return this.#offset;
  }

  /** Takes the next bytes of the file and returns the transactions that they complete. */
  push(chunk: Uint8Array): ScannedTransaction[] {
    const done: ScannedTransaction[] = [];
    const bytes = asBuffer(chunk);
    let from = 0;
    while (from < bytes.length && this.#stage !== 'stopped') {
      const wanted = this.#stage === 'passing' ? this.#eventLeft : this.#heldWanted - this.#heldBytes;
      const piece = bytes.subarray(from, from + wanted);
      from += piece.length;
      this.#offset += piece.length;
      if (this.#stage === 'passing') this.#pass(piece, done);
      else this.#hold(piece, done);
    }
    this.#offset += bytes.length - from;
    this.#own();
    return done;
  }

  /** Tells the scanner that the file has no more bytes. */
  end(): void {
    // Without its checksum, an unknown event cannot be told from garbage.
    if (this.#isAtUnknownEvent) this.#stop(`an incomplete event of type ${this.#header?.type}`);
    if (this.#truncatedAt !== null) return;
    if (this.#open !== null) this.#truncatedAt = this.#open.startOffset;
    else if (this.#stage === 'magic') this.#truncatedAt = 0;
    else if (this.#offset > this.#eventStart) this.#truncatedAt = this.#eventStart;
    this.#stage = 'stopped';
  }

  /**
   * Copies the bytes that stay buffered until the next push, so that they neither keep the caller's buffer alive nor
   * change when the caller reuses it.
   */
  #own(): void {
    for (; this.#owned < this.#held.length; this.#owned += 1) {
      this.#held[this.#owned] = Buffer.from(this.#held[this.#owned]!);
    }
  }

  #hold(piece: Buffer, done: ScannedTransaction[]): void {
    this.#held.push(piece);
    this.#heldBytes += piece.length;
    if (this.#heldBytes < this.#heldWanted) return;
    const bytes = this.#held.length === 1 ? this.#held[0]! : Buffer.concat(this.#held, this.#heldBytes);
    if (this.#stage === 'magic') {
      checkMagic(bytes);
      this.#nextEvent();
    } else if (this.#stage === 'header') {
      this.#begin(bytes, done);
    } else {
      this.#decode(bytes, done);
    }
  }

  #begin(head: Buffer, done: ScannedTransaction[]): void {
    let header: EventHeader;
    try {
      header = parseEventHeader(head);
    } catch (error) {
      this.#stop(error);
      return;
    }
    const problem = this.#problemOf(header);
    if (problem !== null) {
      this.#stop(problem);
      return;
    }
    this.#header = header;
    if (DECODED.has(header.type)) {
      this.#stage = 'decoded';
      this.#held = [head];
      this.#owned = 0;
      this.#heldBytes = head.length;
      this.#heldWanted = header.size;
      if (header.size === head.length) this.#decode(head, done);
      return;
    }
    this.#stage = 'passing';
    this.#held = [];
    this.#owned = 0;
    this.#heldBytes = 0;
    this.#eventLeft = header.size;
    this.#eventCrc = 0;
    this.#pass(head, done);
  }

  /** Returns the reason why an event with this header is invalid at this position, or null if it is valid. */
  #problemOf({ type, size }: EventHeader): string | null {
    if (this.#formatDescription === null) {
      return type === EVENT_TYPE.FORMAT_DESCRIPTION ? null : `the first event has type ${type}`;
    }
    if (size < EVENT_HEADER_BYTES + (this.#hasCrc ? EVENT_CRC_BYTES : 0)) return `an event of ${size} bytes`;
    if (DECODED.has(type) && size > DECODED_EVENT_BYTES_MAX) return `an event of type ${type} and ${size} bytes`;
    if (this.#open === null) {
      const alone = DECODED.has(type) || type === EVENT_TYPE.STOP || isUnknownType(type);
      return alone ? null : `an event of type ${type} belongs to no transaction`;
    }
    if (DECODED.has(type)) return `an event of type ${type} inside ${this.#open.gtid}`;
    if (size > this.#open.bytesLeft) return `${this.#open.gtid} is longer than it announced`;
    return null;
  }

  get #isAtUnknownEvent(): boolean {
    return this.#stage === 'passing' && this.#open === null && isUnknownType(this.#header!.type);
  }

  get #hasCrc(): boolean {
    return this.#formatDescription?.checksum === CHECKSUM_CRC32;
  }

  /** Consumes bytes of an event that is not decoded, and verifies the checksum in its last four bytes. */
  #pass(piece: Buffer, done: ScannedTransaction[]): void {
    if (this.#open !== null) {
      this.#open.crc = crc32(piece, this.#open.crc);
      this.#open.content = crc32c(piece, this.#open.content);
    }
    const covered = Math.min(piece.length, Math.max(0, this.#eventLeft - EVENT_CRC_BYTES));
    this.#eventCrc = crc32(piece.subarray(0, covered), this.#eventCrc);
    piece.copy(this.#tail, EVENT_CRC_BYTES - Math.min(EVENT_CRC_BYTES, this.#eventLeft - covered), covered);
    this.#eventLeft -= piece.length;
    if (this.#eventLeft > 0) return;
    const stored = this.#tail.readUInt32LE();
    if (this.#hasCrc && stored !== this.#eventCrc) {
      this.#stop(`checksum ${stored}, its bytes have ${this.#eventCrc}`);
      return;
    }
    if (this.#isAtUnknownEvent) requireIgnorable(this.#header!);
    if (this.#header?.type === EVENT_TYPE.STOP) this.#endsWith = 'stop';
    this.#complete(this.#header!.size, done);
  }

  #decode(event: Buffer, done: ScannedTransaction[]): void {
    const { type } = this.#header!;
    try {
      if (this.#hasCrc || type === EVENT_TYPE.FORMAT_DESCRIPTION) checkEventCrc(event);
      if (isGtidEvent(type)) this.#openTransaction(event);
      else if (type === EVENT_TYPE.FORMAT_DESCRIPTION) this.#formatDescription = parseFormatDescription(event);
      else if (type === EVENT_TYPE.PREVIOUS_GTIDS) this.#previousGtids = parsePreviousGtids(event, this.#hasCrc);
      else {
        this.#nextFile = parseRotate(event, this.#hasCrc).file;
        this.#endsWith = 'rotate';
      }
    } catch (error) {
      if (error instanceof PhxError && error.hint !== undefined) throw error;
      this.#stop(error);
      return;
    }
    this.#complete(event.length, done);
  }

  #openTransaction(event: Buffer): void {
    const { gtid, transactionLength, originalCommitUs, immediateCommitUs } = parseGtidEvent(event, this.#hasCrc);
    if (gtid === null) throw unusable(this.#eventStart, 'a transaction without GTID', 'gtid_mode must be ON');
    if (transactionLength === 0) {
      throw unusable(
        this.#eventStart,
        `${formatGtid(gtid)} has no length`,
        'the file must be of MySQL 8.0.26 or later',
      );
    }
    this.#open = {
      gtid: formatGtid(gtid),
      startOffset: this.#eventStart,
      replicated: originalCommitUs !== immediateCommitUs,
      bytesLeft: transactionLength,
      crc: crc32(event),
      content: crc32c(event),
    };
  }

  #complete(size: number, done: ScannedTransaction[]): void {
    const open = this.#open;
    if (open !== null) {
      if (size > open.bytesLeft) {
        this.#stop(`${open.gtid} announces ${open.bytesLeft} bytes, its first event has ${size}`);
        return;
      }
      open.bytesLeft -= size;
      if (open.bytesLeft === 0) {
        const { gtid, startOffset, crc, content, replicated } = open;
        done.push({ gtid, startOffset, endOffset: this.#offset, crc, content, ...(replicated ? { replicated } : {}) });
        this.#open = null;
      }
    }
    this.#nextEvent();
  }

  #nextEvent(): void {
    this.#eventStart = this.#offset;
    this.#stage = 'header';
    this.#held = [];
    this.#owned = 0;
    this.#heldBytes = 0;
    this.#heldWanted = EVENT_HEADER_BYTES;
  }

  #stop(problem: unknown): void {
    const reason = problem instanceof Error ? problem.message : String(problem);
    this.#corrupt = { offset: this.#eventStart, reason };
    this.#truncatedAt = this.#open?.startOffset ?? this.#eventStart;
    this.#held = [];
    this.#owned = 0;
    this.#heldBytes = 0;
    this.#stage = 'stopped';
  }
}

function checkMagic(magic: Buffer): void {
  if (magic.equals(BINLOG_MAGIC)) return;
  if (magic.equals(ENCRYPTED_MAGIC)) {
    throw new PhxError('BINLOG_ENCRYPTED', 'read binlog file: it is encrypted', {
      hint: 'set binlog_encryption=OFF; the log is protected by the cluster itself',
    });
  }
  throw unusable(0, `it begins with ${magic.toString('hex')}`, 'this is no binlog file');
}

function unusable(offset: number, message: string, hint: string): PhxError {
  return new PhxError('BINLOG_CORRUPT', `read binlog file at ${offset}: ${message}`, { hint });
}
