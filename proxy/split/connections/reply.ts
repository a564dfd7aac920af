/** Passes a server's answer on to the client, and learns from it what has changed in the session. */

import { PhxError } from '../../../base/errors.ts';
import { SERVER_STATUS } from '../../../mysql/protocol/capabilities.ts';
import { encodePacket, PACKET_PAYLOAD_MAX } from '../../../mysql/protocol/packet.ts';
import { encodeEof, encodeErr, parseResultStart } from '../../../mysql/protocol/result.ts';
import { encodeTrackedOk, type TrackedOk } from '../../../mysql/protocol/session-track.ts';
import { parsePrepared, showsCursor } from '../../../mysql/protocol/statement.ts';
import { REMEDY_MARK } from '../../../mysql/restrictions/privileges.ts';
import { parseEof, parseOk, payloadAt } from './last-end.ts';

/** The form of an answer. 'rows' is for COM_STMT_FETCH and COM_FIELD_LIST, and 'text' is any single packet. */
export type ReplyShape = 'results' | 'prepared' | 'rows' | 'ok' | 'text';

export type ReplyOptions = Readonly<{
  shape: ReplyShape;
  /** Neither the client nor the connection to the server has negotiated DEPRECATE_EOF. */
  eofPackets: boolean;
  /** Both have negotiated OPTIONAL_RESULTSET_METADATA. */
  optionalMetadata?: boolean;
  /** The command has asked for a cursor. */
  cursor?: boolean;
  /** Without this, an answer that ends with an EOF packet reports no session changes. */
  followUp?: FollowUp | undefined;
  /** The client negotiated SESSION_TRACK, and gets the session changes that `shown` selects. */
  tracks: boolean;
  shown: (ok: TrackedOk) => TrackedOk;
  /** Corrects the status flags and warnings of an OK or EOF packet, where this server does not know the session's. */
  amend?: ((ok: TrackedOk) => TrackedOk) | undefined;
  /** Called with each OK packet and each end of a result. If it is not `complete`, a later one has its changes. */
  onOk: (ok: TrackedOk, complete: boolean) => void;
  /** The answer to another statement of the client's query follows, which the server does not know. */
  more?: boolean;
  /** Returns what the client gets for a row of at most EDITED_ROW_BYTES_MAX. */
  editRow?: ((payload: Buffer) => Buffer) | undefined;
  /** For COM_STMT_PREPARE, returns the statement id that the client gets. */
  statementId?: ((prepared: ReturnType<typeof parsePrepared>) => number) | undefined;
}>;

/** A command of ours whose OK packet reports what an EOF packet has no room for (BackendSession.followUpPacket). */
export type FollowUp = Readonly<{
  /** It was sent right behind the command, so its OK follows any answer. */
  sent: boolean;
  send: () => void;
  /** Called with its OK if the answer did not end with an EOF packet. */
  onUnused: (ok: TrackedOk) => void;
}>;

/**
 * What the client gets for a packet that was read whole: another packet, the same one, or nothing for now. An unchanged
 * packet stays in the received chunk, so a usual result is sent on without being cut up and joined again.
 */
type Forwarded = Buffer | 'unchanged' | null;

/**
 * Packets pass unchanged, except for statement ids, the session changes in OK packets, and what `amend` corrects.
 *
 *   results:  first ─OK─► (more? first : done)          first ─ERR─► done
 *             first ─count─► columns ─► [columnsEof] ─► rows ─end─► (more? first : [followUp] ─► done)
 *             first ─request for a file─► first, after the file
 *   prepared: first ─OK─► columns ─► [columnsEof], of the parameters and then of the result ─► done
 *
 * An ERR packet is not passed on but kept, because the caller may have a better answer. The last EOF packet waits for
 * the follow-up, so the port knows what a statement has read and committed before the client does.
 */
export class Reply {
  readonly #options: ReplyOptions;
  #stage: 'first' | 'columns' | 'columnsEof' | 'rows' | 'followUp' | 'done';
  /** The column packets still to come. The answer to a prepare has two lists. */
  #columnsLeft = 0;
  #secondList = 0;
  /** False if the session has switched the definitions of columns off. */
  #described = true;
  /** The current result holds the OUT parameters of a prepared CALL. */
  #outParameters = false;
  /** Bytes of the current packet that pass unread. */
  #bodyLeft = 0;
  /** The packet is continued by the next one. */
  #continued = false;
  /** The beginning of a packet that has to be read whole. */
  #partial: Buffer | null = null;
  /** The EOF packet that waits for the follow-up. */
  #lastEof: Readonly<{ eof: TrackedOk; sequence: number }> | null = null;
  /**
   * What arrived together with that packet or with an error waits too, so that the client gets it in one write, as from
   * MySQL. After a timeout, Connector/J skips only the bytes that it already has, and takes the rest for the next answer.
   */
  #held: Buffer[] = [];
  #passed = false;
  #error: Buffer | null = null;
  #lastSequence = 0;
  #wantsFile = false;

  constructor(options: ReplyOptions) {
    this.#options = options;
    this.#stage = options.shape === 'rows' ? 'rows' : 'first';
  }

  get done(): boolean {
    return this.#stage === 'done' && this.#bodyLeft === 0 && !this.#continued;
  }

  /** Part of the answer has gone to the client or goes with the error, so no other server can answer instead. */
  get passed(): boolean {
    return this.#passed;
  }

  /** Whether an ERR packet of ours may follow: not within a packet, and not among the columns. */
  get atBoundary(): boolean {
    return this.#bodyLeft === 0 && !this.#continued && this.#stage !== 'columns' && this.#stage !== 'columnsEof';
  }

  /** The server's ERR packet, if that ended the answer. */
  get error(): Buffer | null {
    return this.#error;
  }

  /** Frames an error for the client, after any held rows. Call it once. */
  errorPacket(payload: Uint8Array): Buffer {
    const sequence = this.#lastEof?.sequence ?? this.#lastSequence + (this.#error === null ? 1 : 0);
    return Buffer.concat([...this.#held.splice(0), encodePacket(payload, sequence & 0xff)]);
  }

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
    const ready = this.#held.length === 0 ? out : [...this.#held.splice(0), ...out];
    if (this.#stage === 'followUp') {
      this.#held = ready;
      return [];
    }
    if (ready.length > 0) this.#passed = true;
    if (this.#error === null) return ready;
    this.#held = ready;
    return [];
  }

  #scan(received: Buffer): Buffer[] {
    const chunk = this.#partial === null ? received : Buffer.concat([this.#partial, received]);
    const size = chunk.length;
    const out: Buffer[] = [];
    let from = 0;
    let at = 0;
    while (at < size) {
      if (this.#bodyLeft > 0) {
        const skipped = Math.min(this.#bodyLeft, size - at);
        this.#bodyLeft -= skipped;
        at += skipped;
        if (this.#bodyLeft === 0 && !this.#continued) this.#bodyEnded();
        continue;
      }
      const body = at + HEADER_BYTES;
      if (body > size) break;
      const length = chunk[at]! | (chunk[at + 1]! << 8) | (chunk[at + 2]! << 16);
      const sequence = chunk[at + 3]!;
      const end = body + length;
      if (!this.#continued) {
        if (this.#stage === 'done') throw new PhxError('MYSQL_PROTOCOL', 'relay answer: a packet after its end');
        if (length > 0 && body === size) break;
        const marker = length === 0 ? -1 : chunk[body]!;
        if (this.#isShortColumnCount(length, marker)) {
          this.#stage = 'columns';
          // The count passes unread like the columns behind it, and is counted with them below.
          this.#columnsLeft = marker + 1;
        } else if (this.#mustBeWhole(length, marker)) {
          if (end > size) break;
          const payload = payloadAt(chunk, body, end);
          const packet = this.#stage === 'followUp' ? this.#followedUp(payload) : this.#whole(payload, sequence);
          if (packet !== 'unchanged') {
            if (at > from) out.push(chunk.subarray(from, at));
            if (packet !== null) out.push(packet);
            from = end;
          }
          at = end;
          continue;
        }
        if (this.#stage === 'columns') this.#columnsLeft -= 1;
      }
      this.#lastSequence = sequence;
      this.#continued = length === PACKET_PAYLOAD_MAX;
      at = Math.min(end, size);
      this.#bodyLeft = end - at;
      if (end === at && !this.#continued) this.#bodyEnded();
    }
    if (size - at > WHOLE_BYTES_MAX)
      throw new PhxError('TOO_LARGE', `relay answer: an OK or ERR packet of more than ${WHOLE_BYTES_MAX} bytes`);
    this.#partial = at === size ? null : Buffer.from(chunk.subarray(at));
    if (at > from) out.push(at - from === size ? chunk : chunk.subarray(from, at));
    return out;
  }

  /** The first packet of a result with at most 250 columns. */
  #isShortColumnCount(length: number, marker: number): boolean {
    return this.#stage === 'first' && this.#options.shape === 'results' && length === 1 && marker > 0 && marker < 0xfb;
  }

  #mustBeWhole(length: number, marker: number): boolean {
    if (this.#stage === 'columns') return marker === 0xff;
    if (this.#stage === 'rows') {
      if (this.#options.editRow !== undefined && length <= EDITED_ROW_BYTES_MAX) return true;
      return marker === 0xff || (marker === 0xfe && length < PACKET_PAYLOAD_MAX);
    }
    if (length === PACKET_PAYLOAD_MAX) throw new PhxError('TOO_LARGE', 'relay answer: 16 MiB where no row belongs');
    return true;
  }

  /** Called at the end of a packet that passed unread. */
  #bodyEnded(): void {
    if (this.#stage === 'columns' && this.#columnsLeft === 0) this.#columnsEnded();
  }

  #beginList(columns: number): void {
    this.#stage = 'columns';
    this.#columnsLeft = this.#described ? columns : 0;
    if (!this.#described) this.#columnsEnded();
  }

  #columnsEnded(): void {
    if (this.#options.eofPackets) this.#stage = 'columnsEof';
    else this.#listEnded();
  }

  #listEnded(): void {
    const next = this.#secondList;
    this.#secondList = 0;
    if (next > 0) this.#beginList(next);
    else this.#stage = this.#options.shape === 'prepared' ? 'done' : 'rows';
  }

  #whole(payload: Buffer, sequence: number): Forwarded {
    const marker = payload[0];
    this.#lastSequence = sequence;
    // If MySQL refuses to prepare a SET GLOBAL, it sends an ordinary OK packet, which no client can read.
    const isRefusedSet =
      this.#options.shape === 'prepared' && marker === 0x00 && !PREPARED_BYTES.includes(payload.length);
    if (marker === 0xff || isRefusedSet) {
      this.#error = marker === 0xff ? Buffer.from(payload) : REFUSED_SET;
      this.#answerEnded();
      return null;
    }
    const { shape, eofPackets, optionalMetadata = false, editRow } = this.#options;
    if (this.#stage === 'rows' && marker !== 0xfe && editRow !== undefined)
      return encodePacket(editRow(payload), sequence);
    if (shape === 'text') {
      this.#stage = 'done';
      return 'unchanged';
    }
    if (this.#stage === 'columnsEof') return this.#columnsEof(parseEof(payload), sequence);
    if (shape === 'prepared') return encodePacket(this.#prepared(payload), sequence);
    if (this.#stage === 'rows' || marker === 0x00 || (marker === 0xfe && shape === 'ok')) {
      // A result that a stored program's handler breaks off ends with an EOF packet, whatever the client has negotiated.
      if (marker === 0xfe && (eofPackets || payload.length === EOF_BYTES))
        return this.#endEof(parseEof(payload), sequence);
      return this.#endOk(parseOk(payload), sequence);
    }
    if (shape === 'ok') throw new PhxError('MYSQL_PROTOCOL', `relay answer: ${marker} where OK belongs`);
    if (marker === 0xfb) this.#wantsFile = true;
    else {
      const { columns, described } = parseResultStart(payload, optionalMetadata);
      if (columns === 0) throw new PhxError('MYSQL_PROTOCOL', 'relay answer: a column count of 0');
      this.#described = described;
      this.#beginList(columns);
    }
    return 'unchanged';
  }

  /** Handles the first packet of the answer to COM_STMT_PREPARE. */
  #prepared(payload: Buffer): Buffer {
    const prepared = parsePrepared(payload);
    const { parameters, columns } = prepared;
    const copy = Buffer.from(payload);
    copy.writeUInt32LE(this.#options.statementId?.(prepared) ?? prepared.statementId, 1);
    this.#described = this.#options.optionalMetadata !== true || payload[PREPARED_METADATA_AT] !== 0;
    this.#secondList = columns;
    if (parameters > 0) this.#beginList(parameters);
    else this.#listEnded();
    return copy;
  }

  #columnsEof(eof: TrackedOk, sequence: number): Forwarded {
    // The columns of a cursor end with a single EOF packet.
    if (this.#options.cursor === true && showsCursor(eof.status)) return this.#endEof(eof, sequence);
    this.#outParameters = (eof.status & SERVER_STATUS.PS_OUT_PARAMS) !== 0;
    this.#listEnded();
    return this.#forwardEof(eof, sequence);
  }

  /** Handles an EOF packet that ends a result. */
  #endEof(eof: TrackedOk, sequence: number): Forwarded {
    const { shape, followUp, onOk } = this.#options;
    // MySQL ends OUT parameters with a bare EOF packet, although an OK packet follows.
    const more = this.#outParameters || (eof.status & SERVER_STATUS.MORE_RESULTS) !== 0;
    if (!more && followUp !== undefined && shape !== 'ok') {
      this.#lastEof = { eof, sequence };
      this.#stage = 'followUp';
      if (!followUp.sent) followUp.send();
      return null;
    }
    // COM_SET_OPTION and COM_DEBUG run no SQL, so they leave nothing to report.
    onOk(eof, shape === 'ok');
    this.#stage = more ? 'first' : 'done';
    return this.#forwardEof(eof, sequence);
  }

  /** Handles an OK packet, including the one that ends a result set under DEPRECATE_EOF. */
  #endOk(received: TrackedOk, sequence: number): Buffer {
    const { onOk, amend, shown, tracks } = this.#options;
    onOk(received, true);
    const ok = amend?.(received) ?? received;
    if ((ok.status & SERVER_STATUS.MORE_RESULTS) !== 0) this.#stage = 'first';
    else this.#answerEnded();
    return encodePacket(encodeTrackedOk(shown(this.#withMore(ok)), tracks), sequence);
  }

  #withMore(ok: TrackedOk): TrackedOk {
    return this.#options.more === true ? { ...ok, status: ok.status | SERVER_STATUS.MORE_RESULTS } : ok;
  }

  #answerEnded(): void {
    this.#stage = this.#options.followUp?.sent === true ? 'followUp' : 'done';
  }

  /** Handles the answer to the follow-up, and returns the EOF packet that has waited for it. */
  #followedUp(payload: Buffer): Buffer | null {
    // It is refused if KILL QUERY hits it, or if the account has used up its queries.
    const ok = payload[0] === 0xff ? null : parseOk(payload);
    this.#stage = 'done';
    if (this.#lastEof === null) {
      if (ok !== null) this.#options.followUp?.onUnused(ok);
      return null;
    }
    const { eof, sequence } = this.#lastEof;
    this.#options.onOk({ ...eof, changes: ok?.changes ?? [] }, ok !== null);
    return eofPacket(this.#options.amend?.(eof) ?? eof, sequence);
  }

  #forwardEof(received: TrackedOk, sequence: number): Forwarded {
    const eof = this.#withMore(this.#options.amend?.(received) ?? received);
    return eof === received ? 'unchanged' : eofPacket(eof, sequence);
  }
}

function eofPacket({ status, warnings }: TrackedOk, sequence: number): Buffer {
  return encodePacket(encodeEof(status, warnings), sequence);
}

const HEADER_BYTES = 4;
const EDITED_ROW_BYTES_MAX = 4096;
/** The length of an EOF packet. An OK packet has at least 7 bytes. */
const EOF_BYTES = 5;
/** Where the answer to a prepare says whether the definitions of its columns follow. */
const PREPARED_METADATA_AT = 12;
/** The length of that answer's first packet, without and with that byte. */
const PREPARED_BYTES = [PREPARED_METADATA_AT, PREPARED_METADATA_AT + 1];
const REFUSED_SET = encodeErr({
  errno: 1227,
  sqlState: '42000',
  message:
    'Access denied; you need (at least one of) the SUPER or SYSTEM_VARIABLES_ADMIN privilege(s) for this operation' +
    `${REMEDY_MARK}To change a setting on all nodes, run phxsql config set.`,
});
/** Session changes can make an OK packet long, but not this long. */
const WHOLE_BYTES_MAX = 4 * 1024 * 1024;
