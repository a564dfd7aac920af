// This file follows a relayed session's packets to tell whether its client is waiting for an answer.

import type { TransactionState } from '../../base/messages/drain.ts';
import { SERVER_STATUS } from '../../mysql/protocol/capabilities.ts';
import { COMMAND } from '../../mysql/protocol/command.ts';
import { showsCursor } from '../../mysql/protocol/statement.ts';

/** How much of a packet's payload must be seen. The status of an OK packet ends here at the latest. */
export const SEEN_BYTES = 1 + 9 + 9 + 2;

const [OK, FILE, END, ERR] = [0x00, 0xfb, 0xfe, 0xff];
const FULL = 0xff_ffff;
const EOF_BYTES_MAX = 9;

/** The stage in which the answer to each command begins. After any other command the stage stays unclear. */
const BEGINS: Readonly<Record<number, Stage>> = {
  [COMMAND.INIT_DB]: 'first',
  [COMMAND.QUERY]: 'first',
  [COMMAND.PROCESS_INFO]: 'first',
  [COMMAND.PROCESS_KILL]: 'first',
  [COMMAND.PING]: 'first',
  [COMMAND.STMT_EXECUTE]: 'first',
  [COMMAND.STMT_RESET]: 'first',
  [COMMAND.SET_OPTION]: 'packet',
  [COMMAND.RESET_CONNECTION]: 'first',
  [COMMAND.STATISTICS]: 'packet',
  [COMMAND.STMT_PREPARE]: 'prepared',
  [COMMAND.STMT_FETCH]: 'rows',
  [COMMAND.FIELD_LIST]: 'rows',
  [COMMAND.CHANGE_USER]: 'login',
};

type Stage = 'login' | 'idle' | 'first' | 'file' | 'columns' | 'rows' | 'prepared' | 'packet' | 'unclear';

/**
 * Tracks whether a client is waiting for an answer, from the first bytes of each packet:
 *
 *   login ─OK─► idle ─command─► first ─OK, ERR─► idle      (where it says 'more results': first again)
 *                                 ├─count─► columns ─► rows ─EOF, OK, ERR─► idle
 *                                 └─a file is wanted─► file ─► first
 *                               prepared ─counts─► columns ─► idle
 *
 * The stage becomes unclear for good if the client sends a command before the previous one is answered, or quits. The
 * same holds if the server speaks unasked, or itself says that the connection is over (SQLSTATE 08...).
 */
export class AnswerStage {
  /** The client has not negotiated DEPRECATE_EOF, so an EOF packet also follows the columns. */
  eofPackets = false;
  #stage: Stage = 'login';
  /** How many column packets are still to come, including their EOF packets. */
  #columnsLeft = 0;
  #rowsFollow = false;
  /** The status flags of the last answer. An error has none, although it may have begun or ended a transaction. */
  #status: number | null = 0;
  /** The client has sent long data, and not yet the execution that uses it. */
  #hasLongData = false;
  #isExecution = false;

  /** Null if only mysqld knows the state. An open cursor and long data count as open work. */
  get state(): TransactionState | null {
    if (this.#stage === 'unclear') return null;
    if (this.#stage === 'login' || this.takesFile) return 'unknown';
    if (!this.idle) return 'running';
    if (this.#hasLongData) return 'open';
    if (this.#status === null) return null;
    return (this.#status & (SERVER_STATUS.IN_TRANS | SERVER_STATUS.CURSOR_EXISTS)) === 0 ? 'idle' : 'open';
  }

  /** True if every request of the client has been answered. */
  get idle(): boolean {
    return this.#stage === 'idle';
  }

  /** True while rows are being sent. An error packet may take the place of any row. */
  get inRows(): boolean {
    return this.#stage === 'rows';
  }

  /** Packets whose first byte is below this cannot change the stage. */
  get quietBelow(): number {
    return this.inRows ? END : 0;
  }

  /** True while the client sends a file instead of commands. */
  get takesFile(): boolean {
    return this.#stage === 'file';
  }

  command(type: number): void {
    if (type !== COMMAND.PING) this.#hasLongData = type === COMMAND.STMT_SEND_LONG_DATA;
    if (type === COMMAND.STMT_CLOSE && this.#status !== null) this.#status &= ~SERVER_STATUS.CURSOR_EXISTS;
    if (type === COMMAND.STMT_CLOSE || type === COMMAND.STMT_SEND_LONG_DATA) return; // These get no answer.
    this.#isExecution = type === COMMAND.STMT_EXECUTE;
    this.#stage = this.idle ? (BEGINS[type] ?? 'unclear') : 'unclear';
  }

  /** Takes a packet from the server. Up to SEEN_BYTES of its `length` bytes are in `bytes`, from `at` on. */
  answer(bytes: Buffer, at: number, length: number): void {
    const marker = length === 0 ? OK : bytes[at]!;
    const stage = this.#stage;
    if (stage === 'login') {
      if (marker === OK) this.#done(0);
    } else if (stage === 'columns') {
      this.#columnsLeft -= 1;
      if (this.#columnsLeft === 0) this.#columnsEnd(bytes, at);
    } else if (stage === 'packet') this.#stage = 'idle';
    else if (stage === 'idle' || stage === 'unclear') this.#stage = 'unclear';
    else if (marker === ERR) {
      this.#status = null;
      this.#stage = endsConnection(bytes, at) ? 'unclear' : 'idle';
    } else if (stage === 'rows') {
      if (marker < END) return;
      // A longer packet is a row that begins with a value of 16 MiB or more.
      if (length < (this.eofPackets ? EOF_BYTES_MAX : FULL))
        this.#done(this.eofPackets ? eofStatus(bytes, at) : okStatus(bytes, at));
    } else if (stage === 'prepared') {
      const [columns, parameters] = [bytes.readUInt16LE(at + 5), bytes.readUInt16LE(at + 7)];
      const lists = (columns > 0 ? 1 : 0) + (parameters > 0 ? 1 : 0);
      this.#columns(columns + parameters + (this.eofPackets ? lists : 0), false);
    } else if (marker === OK) this.#done(okStatus(bytes, at));
    else if (marker === FILE) this.#stage = 'file';
    else this.#columns(lenencAt(bytes, at) + (this.eofPackets ? 1 : 0), true);
  }

  #columns(packets: number, rowsFollow: boolean): void {
    this.#columnsLeft = packets;
    this.#rowsFollow = rowsFollow;
    this.#stage = packets === 0 ? 'idle' : 'columns';
  }

  #columnsEnd(bytes: Buffer, at: number): void {
    // The rows of a cursor do not follow the columns. The client fetches them.
    const cursor = this.eofPackets && this.#isExecution && showsCursor(eofStatus(bytes, at));
    if (cursor) this.#status = eofStatus(bytes, at);
    this.#stage = this.#rowsFollow && !cursor ? 'rows' : 'idle';
  }

  #done(status: number): void {
    this.#stage = (status & SERVER_STATUS.MORE_RESULTS) === 0 ? 'idle' : 'first';
    this.#status = status;
  }
}

/** ff | number u16 | # | SQLSTATE */
const endsConnection = (bytes: Buffer, at: number): boolean => bytes.toString('latin1', at + 3, at + 6) === '#08';

/** fe | warnings u16 | status u16 */
const eofStatus = (bytes: Buffer, at: number): number => bytes.readUInt16LE(at + 3);

/** 00 or fe | affected rows | insert id | status u16 */
function okStatus(bytes: Buffer, at: number): number {
  const id = at + 1 + lenencBytes(bytes[at + 1]!);
  return bytes.readUInt16LE(id + lenencBytes(bytes[id]!));
}

const lenencBytes = (first: number): number => (first < 0xfb ? 1 : first === 0xfc ? 3 : first === 0xfd ? 4 : 9);

/** Reads a column count, which is at most 4096. */
const lenencAt = (bytes: Buffer, at: number): number => (bytes[at]! < 0xfb ? bytes[at]! : bytes.readUInt16LE(at + 1));
