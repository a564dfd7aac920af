import { PhxError } from '../../base/errors.ts';
import { ByteReader } from '../../mysql/byte-reader.ts';
import { SERVER_STATUS, SESSION_STATUS_FLAGS } from '../../mysql/protocol/capabilities.ts';
import { encodePacket, PACKET_PAYLOAD_MAX } from '../../mysql/protocol/packet.ts';
import { encodeEof } from '../../mysql/protocol/result.ts';
import { encodeTrackedOk, parseTrackedOk, type TrackedOk } from '../../mysql/protocol/session-track.ts';
import { parsePrepared } from '../../mysql/protocol/statement.ts';

/** Converts a server's answer into the packets that the client expects. */

/** The form of an answer. 'rows' is for COM_STMT_FETCH and COM_FIELD_LIST, and 'text' is any single packet. */
export type ReplyShape = 'results' | 'prepared' | 'rows' | 'ok' | 'text';

export type ReplyOptions = Readonly<{
  shape: ReplyShape;
  /** The client did not negotiate DEPRECATE_EOF. The connections to servers always do. */
  eofPackets: boolean;
  /** The client negotiated SESSION_TRACK, and gets the session changes that `shown` selects. */
  tracks: boolean;
  shown: (ok: TrackedOk) => TrackedOk;
  /** The session's status flags before the command. */
  status?: number;
  /** Corrects the status flags and warnings of an OK or EOF packet, where this server does not know the session's. */
  amend?: ((ok: TrackedOk) => TrackedOk) | undefined;
  /** The command executes a prepared statement that may return OUT parameters. */
  mayHaveOutParameters?: boolean;
  /** Called with each OK packet and each end of a result, as the server sent it. */
  onOk: (ok: TrackedOk) => void;
  /** For COM_STMT_PREPARE, returns the statement id that the client gets. */
  statementId?: ((prepared: ReturnType<typeof parsePrepared>) => number) | undefined;
}>;

/**
 * Packets pass unchanged, except for OK packets, statement ids, and the sequence numbers after an inserted EOF packet.
 *
 *   results:  first ─OK─► (more? first : done)          first ─ERR─► done
 *             first ─count─► columns ─► rows ─end─► (more? first : done)
 *             first ─request for a file─► first, after the file
 *   prepared: first ─OK─► columns (of parameters, then of the result) ─► done
 *
 * An ERR packet is not passed on but kept, because the caller may have a better answer.
 *
 * Some clients want an EOF packet after the columns. Its status flags are only known from the end of the result, so
 * rows wait behind it until the end comes or the server's first buffer is full. Longer results are never collected.
 */
export class Reply {
  readonly #options: ReplyOptions;
  #stage: 'first' | 'columns' | 'rows' | 'done';
  /** The column packets still to come. The answer to a prepare has two lists. */
  #columnsLeft = 0;
  #secondList = 0;
  /** An EOF packet is due before the next packet, unless that one reports an open cursor. */
  #eofDue = false;
  /** Bytes of the current packet that pass unread. */
  #bodyLeft = 0;
  /** The packet is continued by the next one. */
  #continued = false;
  /** The beginning of a packet that has to be read whole. */
  #partial: Buffer | null = null;
  #shift = 0;
  #lastStatus: number;
  /** The warnings of a prepare, which its EOF packets repeat. */
  #warnings = 0;
  /** The EOF packet after the columns, while it waits for its status flags. */
  #openEof: Buffer | null = null;
  /** That packet and what follows it. */
  #held: Buffer[] = [];
  /** The bytes and rows of the current result so far. */
  #resultBytes = 0;
  #rows = 0;
  #passed = false;
  #error: Readonly<{ payload: Buffer; sequence: number }> | null = null;
  #wantsFile = false;

  constructor(options: ReplyOptions) {
    this.#options = options;
    this.#lastStatus = options.status ?? SERVER_STATUS.AUTOCOMMIT;
    this.#stage = options.shape === 'rows' ? 'rows' : 'first';
  }

  get done(): boolean {
    return this.#stage === 'done' && this.#bodyLeft === 0 && !this.#continued;
  }

  /** Part of the answer has gone to the client, so no other server can answer instead. */
  get passed(): boolean {
    return this.#passed;
  }

  /** Whether an ERR packet of ours may follow: not within a packet, and not among the columns. */
  get atBoundary(): boolean {
    return this.#bodyLeft === 0 && !this.#continued && this.#stage !== 'columns';
  }

  /** The server's ERR packet, if that ended the answer. */
  get error(): Buffer | null {
    return this.#error?.payload ?? null;
  }

  /** Frames an error for the client, after any held rows and a due EOF packet. Call it once. */
  errorPacket(payload: Uint8Array): Buffer {
    const sequence = this.#error?.sequence ?? this.#lastSequence + 1;
    const before = this.#eofDue ? [this.#eof(sequence)] : [];
    return Buffer.concat([...this.#held.splice(0), ...before, encodePacket(payload, (sequence + this.#shift) & 0xff)]);
  }
  #lastSequence = 0;

  /** True, once, when the server waits for a file. */
  takeFileRequest(): boolean {
    const wanted = this.#wantsFile;
    this.#wantsFile = false;
    return wanted;
  }

  /** The sequence number of the server's last packet. */
  get serverSequence(): number {
    return this.#lastSequence;
  }

  /**
   * Takes the server's next bytes, which it may modify, and returns what to send on. Throws MYSQL_PROTOCOL or
   * TOO_LARGE.
   */
  push(received: Buffer): Buffer[] {
    const out = this.#scan(received);
    if (this.#openEof !== null && !this.#mayHold) this.#openEof = null;
    const from = this.#openEof === null ? out.length : out.indexOf(this.#openEof);
    if (from < 0) {
      for (const bytes of out) this.#held.push(bytes);
      return [];
    }
    const waiting = out.splice(from);
    const ready = this.#held.length === 0 ? out : [...this.#held, ...out];
    this.#held = waiting;
    if (ready.length > 0) this.#passed = true;
    return ready;
  }

  /** Clients recognise OUT parameters by a flag in the open EOF packet, so their one row may wait for longer. */
  get #mayHold(): boolean {
    if (this.#stage === 'done') return false;
    const outParameters = this.#options.mayHaveOutParameters === true && this.#rows <= 1;
    return this.#resultBytes < (outParameters ? OUT_PARAMETERS_BYTES_MAX : HELD_BYTES_MAX);
  }

  #scan(received: Buffer): Buffer[] {
    const chunk = this.#partial === null ? received : Buffer.concat([this.#partial, received]);
    this.#partial = null;
    const out: Buffer[] = [];
    let from = 0;
    let at = 0;
    const flush = (): void => {
      if (at > from) out.push(chunk.subarray(from, at));
      from = at;
    };
    const keep = (): Buffer[] => {
      flush();
      this.#partial = Buffer.from(chunk.subarray(at));
      if (this.#partial.length > WHOLE_BYTES_MAX) {
        throw new PhxError('TOO_LARGE', `relay answer: an OK or ERR packet of more than ${WHOLE_BYTES_MAX} bytes`);
      }
      return out;
    };
    while (at < chunk.length) {
      if (this.#bodyLeft > 0) {
        const skipped = Math.min(this.#bodyLeft, chunk.length - at);
        this.#bodyLeft -= skipped;
        at += skipped;
        if (this.#bodyLeft === 0 && !this.#continued) this.#bodyEnded(flush, out);
        continue;
      }
      if (chunk.length - at < HEADER_BYTES) return keep();
      const length = chunk.readUIntLE(at, 3);
      const sequence = chunk[at + 3]!;
      if (!this.#continued) {
        if (this.#stage === 'done') throw new PhxError('MYSQL_PROTOCOL', 'relay answer: a packet after its end');
        if (length > 0 && chunk.length - at === HEADER_BYTES) return keep();
        const marker = length === 0 ? -1 : chunk[at + HEADER_BYTES]!;
        if (this.#isShortColumnCount(length, marker)) {
          this.#stage = 'columns';
          // The count passes unread like the columns behind it, and is counted with them below.
          this.#columnsLeft = marker + 1;
        } else if (this.#mustBeWhole(length, marker)) {
          if (chunk.length - at < HEADER_BYTES + length) return keep();
          flush();
          this.#lastSequence = sequence;
          const payload = chunk.subarray(at + HEADER_BYTES, at + HEADER_BYTES + length);
          for (const bytes of this.#whole(payload, sequence)) out.push(bytes);
          at += HEADER_BYTES + length;
          from = at;
          continue;
        }
        if (this.#eofDue) {
          flush();
          this.#openEof = this.#eof(sequence);
          out.push(this.#openEof);
        }
        if (this.#stage === 'columns') this.#columnsLeft -= 1;
        else this.#rows += 1;
      }
      this.#resultBytes += HEADER_BYTES + length;
      this.#lastSequence = sequence;
      if (this.#shift !== 0) chunk[at + 3] = (sequence + this.#shift) & 0xff;
      this.#continued = length === PACKET_PAYLOAD_MAX;
      this.#bodyLeft = length;
      at += HEADER_BYTES;
      if (length === 0 && !this.#continued) this.#bodyEnded(flush, out);
    }
    flush();
    return out;
  }

  /** The first packet of a result with at most 250 columns. */
  #isShortColumnCount(length: number, marker: number): boolean {
    return this.#stage === 'first' && this.#options.shape === 'results' && length === 1 && marker > 0 && marker < 0xfb;
  }

  #mustBeWhole(length: number, marker: number): boolean {
    if (this.#stage === 'first') {
      if (length === PACKET_PAYLOAD_MAX) throw new PhxError('TOO_LARGE', 'relay answer: a first packet of 16 MiB');
      return true;
    }
    if (this.#stage === 'columns') return marker === 0xff;
    return marker === 0xff || (marker === 0xfe && length < PACKET_PAYLOAD_MAX);
  }

  /** Called at the end of a packet that passed unread. */
  #bodyEnded(flush: () => void, out: Buffer[]): void {
    if (this.#stage !== 'columns' || this.#columnsLeft > 0) return;
    if (this.#options.shape === 'prepared') {
      if (this.#options.eofPackets) {
        flush();
        out.push(this.#eof(this.#lastSequence + 1));
      }
      this.#columnsLeft = this.#secondList;
      this.#secondList = 0;
      if (this.#columnsLeft === 0) this.#stage = 'done';
      return;
    }
    this.#stage = 'rows';
    this.#eofDue = this.#options.eofPackets;
  }

  /** Makes an EOF packet to insert before the server's packet `sequence`. */
  #eof(sequence: number): Buffer {
    // With autocommit off, reading a table has begun a transaction.
    const begins = this.#options.shape === 'results' && (this.#lastStatus & SERVER_STATUS.AUTOCOMMIT) === 0;
    const packet = encodePacket(
      encodeEof(this.#lastStatus | (begins ? SERVER_STATUS.IN_TRANS : 0), this.#warnings),
      (sequence + this.#shift) & 0xff,
    );
    this.#shift += 1;
    this.#eofDue = false;
    return packet;
  }

  #whole(payload: Buffer, sequence: number): Buffer[] {
    const marker = payload[0];
    const framed = (bytes: Uint8Array): Buffer => encodePacket(bytes, (sequence + this.#shift) & 0xff);
    if (marker === 0xff) {
      this.#stage = 'done';
      this.#error = { payload: Buffer.from(payload), sequence };
      return [];
    }
    const { shape, statementId } = this.#options;
    if (shape === 'text') {
      this.#stage = 'done';
      return [framed(payload)];
    }
    if (this.#stage === 'first' && shape === 'prepared') {
      const prepared = parsePrepared(payload);
      if (payload.length >= 12) this.#warnings = payload.readUInt16LE(10);
      const copy = Buffer.from(payload);
      copy.writeUInt32LE(statementId?.(prepared) ?? prepared.statementId, 1);
      this.#columnsLeft = prepared.parameters > 0 ? prepared.parameters : prepared.columns;
      this.#secondList = prepared.parameters > 0 ? prepared.columns : 0;
      this.#stage = this.#columnsLeft > 0 ? 'columns' : 'done';
      return [framed(copy)];
    }
    if (this.#stage === 'rows' || marker === 0x00 || (marker === 0xfe && shape === 'ok')) {
      return this.#end(payload, sequence, framed);
    }
    if (shape === 'ok') throw new PhxError('MYSQL_PROTOCOL', `relay answer: ${marker} where OK belongs`);
    if (marker === 0xfb) {
      this.#wantsFile = true;
      return [framed(payload)];
    }
    const reader = new ByteReader(payload, 'column count');
    this.#columnsLeft = reader.lenenc();
    if (this.#columnsLeft === 0 || reader.remaining > 0) throw reader.bad('no column count');
    this.#stage = 'columns';
    return [framed(payload)];
  }

  /** Handles an OK packet, including the one that ends a result set. */
  #end(payload: Buffer, sequence: number, framed: (bytes: Uint8Array) => Buffer): Buffer[] {
    const received = parseOk(payload);
    this.#options.onOk(received);
    const ok = this.#options.amend?.(received) ?? received;
    const out: Buffer[] = [];
    if (this.#eofDue) {
      // The columns of a cursor end with a single EOF packet.
      if ((ok.status & SERVER_STATUS.CURSOR_EXISTS) !== 0) this.#eofDue = false;
      else {
        this.#openEof = this.#eof(sequence);
        out.push(this.#openEof);
      }
    }
    this.#openEof?.writeUInt16LE(ok.status & ~SET_AT_THE_END, EOF_STATUS_AT);
    const outParameters = (ok.status & SERVER_STATUS.PS_OUT_PARAMS) !== 0;
    if (outParameters) this.#openEof?.writeUInt16LE(ok.warnings, EOF_STATUS_AT - 2);
    this.#openEof = null;
    this.#resultBytes = 0;
    this.#rows = 0;
    this.#lastStatus = ok.status & SESSION_STATUS_FLAGS;
    const { eofPackets, tracks, shown } = this.#options;
    const asEof = ok.marker === 0xfe && eofPackets;
    // MySQL ends OUT parameters with a bare EOF packet, although an OK packet follows.
    const bare = outParameters ? SERVER_STATUS.PS_OUT_PARAMS | SERVER_STATUS.MORE_RESULTS : 0;
    const told = asEof
      ? encodeEof(ok.status & ~(SERVER_STATUS.SESSION_STATE_CHANGED | bare), outParameters ? 0 : ok.warnings)
      : encodeTrackedOk(shown(ok), tracks);
    out.push(framed(told));
    this.#stage = (ok.status & SERVER_STATUS.MORE_RESULTS) !== 0 ? 'first' : 'done';
    return out;
  }
}

/** Answers to reads end with the same bytes until their server commits something, so the last one parsed is kept. */
let lastOk: Readonly<{ payload: Buffer; ok: TrackedOk }> | null = null;
const KEPT_OK_BYTES_MAX = 1024;

function parseOk(payload: Buffer): TrackedOk {
  if (lastOk?.payload.equals(payload)) return lastOk.ok;
  if (payload.length > KEPT_OK_BYTES_MAX) return parseTrackedOk(payload);
  // The result points into the bytes that were parsed, so they have to be our own.
  const own = Buffer.from(payload);
  lastOk = { payload: own, ok: parseTrackedOk(own) };
  return lastOk.ok;
}

const HEADER_BYTES = 4;
const EOF_STATUS_AT = HEADER_BYTES + 3;
const SET_AT_THE_END = SERVER_STATUS.SESSION_STATE_CHANGED | SERVER_STATUS.QUERY_WAS_SLOW;
/**
 * MySQL sends nothing of a result before its end or before 16 KiB (net_buffer_length), so holding less delays no row.
 */
const HELD_BYTES_MAX = 16_000;
const OUT_PARAMETERS_BYTES_MAX = 16 * 1024 * 1024;
/** Session changes can make an OK packet long, but not this long. */
const WHOLE_BYTES_MAX = 4 * 1024 * 1024;
