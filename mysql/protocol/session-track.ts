/** Parses and encodes OK packets with session state tracking, and has the statements that switch it on. */

import { ByteReader } from '../byte-reader.ts';
import { encodeLenenc, encodeLenencBytes } from '../lenenc.ts';
import { SERVER_STATUS } from './capabilities.ts';

/** One change of the session in an OK packet (WL#4797, WL#6128, WL#6885). `raw` holds the entry's bytes. */
export type SessionChange = Readonly<{ raw: Buffer }> &
  (
    | Readonly<{ kind: 'variable'; name: string; value: string }>
    | Readonly<{ kind: 'schema'; name: string }>
    /** The session has changed, but the server does not say how. */
    | Readonly<{ kind: 'state' }>
    | Readonly<{ kind: 'gtids'; text: string }>
    /** The statements that would set the transaction's characteristics, or '' if it has none. */
    | Readonly<{ kind: 'characteristics'; statements: string }>
    /** The state has eight characters. The last one is L while tables are locked. */
    | Readonly<{ kind: 'transaction'; state: string }>
    | Readonly<{ kind: 'other' }>
  );

/** An OK packet of a connection with SESSION_TRACK. */
export type TrackedOk = Readonly<{
  marker: 0x00 | 0xfe;
  /** The encoded affected rows and insert id. They stay bytes because each may need 64 bits. */
  counts: Buffer;
  status: number;
  warnings: number;
  info: Buffer;
  changes: readonly SessionChange[];
}>;

const NO_INFO = Buffer.alloc(0);
const NO_COUNTS = Buffer.from([0, 0]);

const TYPE = { VARIABLE: 0, SCHEMA: 1, STATE: 2, GTIDS: 3, CHARACTERISTICS: 4, TRANSACTION: 5 } as const;

/**
 * (00 or fe) | affected rows lenenc | insert id lenenc | status u16 | warnings u16 | [info lenenc | [changes lenenc]]
 */
export function parseTrackedOk(payload: Uint8Array): TrackedOk {
  const reader = new ByteReader(payload, 'OK packet');
  const marker = reader.u8();
  if (marker !== 0x00 && marker !== 0xfe) throw reader.bad(`begins with ${marker}`);
  const from = reader.offset;
  skipLenenc(reader);
  skipLenenc(reader);
  const isZero = payload[from] === 0 && payload[from + 1] === 0;
  const counts = isZero ? NO_COUNTS : Buffer.from(payload.subarray(from, reader.offset));
  const status = reader.u16();
  const warnings = reader.u16();
  const infoBytes = reader.remaining > 0 ? reader.lenenc() : 0;
  const info = infoBytes > 0 ? reader.bytes(infoBytes) : NO_INFO;
  const changed = (status & SERVER_STATUS.SESSION_STATE_CHANGED) !== 0 && reader.remaining > 0;
  const changes = changed ? parseChanges(reader.lenencBytes()) : [];
  if (reader.remaining > 0) throw reader.bad(`${reader.remaining} bytes too many`);
  return { marker, counts, status, warnings, info, changes };
}

/** Reads an EOF packet as the OK packet that replaces it under DEPRECATE_EOF. It has no room for session changes. */
export function parseEofAsOk(payload: Uint8Array): TrackedOk {
  const reader = new ByteReader(payload, 'EOF packet');
  const marker = reader.u8();
  if (marker !== 0xfe) throw reader.bad(`begins with ${marker}`);
  const warnings = reader.u16();
  const status = reader.u16();
  if (reader.remaining > 0) throw reader.bad(`${reader.remaining} bytes too many`);
  return { marker, counts: NO_COUNTS, status, warnings, info: NO_INFO, changes: [] };
}

/** Skips a count of up to 64 bits. */
function skipLenenc(reader: ByteReader): void {
  const first = reader.u8();
  if (first < 0xfb) return;
  if (first === 0xfb || first === 0xff) throw reader.bad(`${first} is no count`);
  reader.skip(first === 0xfc ? 2 : first === 0xfd ? 3 : 8);
}

function parseChanges(bytes: Buffer): SessionChange[] {
  const reader = new ByteReader(bytes, 'session changes');
  const changes: SessionChange[] = [];
  const text = (): string => reader.text(reader.lenenc());
  while (reader.remaining > 0) {
    const from = reader.offset;
    const type = reader.u8();
    const end = reader.lenenc() + reader.offset;
    const raw = bytes.subarray(from, end);
    switch (type) {
      case TYPE.VARIABLE:
        // One entry may name several variables.
        while (reader.offset < end) changes.push({ kind: 'variable', name: text(), value: text(), raw });
        break;
      case TYPE.SCHEMA:
        changes.push({ kind: 'schema', name: text(), raw });
        break;
      case TYPE.STATE:
        changes.push({ kind: 'state', raw });
        break;
      case TYPE.GTIDS: {
        const encoding = reader.u8();
        if (encoding !== 0) throw reader.bad(`GTIDs in encoding ${encoding}`);
        changes.push({ kind: 'gtids', text: text(), raw });
        break;
      }
      case TYPE.CHARACTERISTICS:
        changes.push({ kind: 'characteristics', statements: text(), raw });
        break;
      case TYPE.TRANSACTION:
        changes.push({ kind: 'transaction', state: text(), raw });
        break;
      default:
        changes.push({ kind: 'other', raw });
    }
    if (reader.offset > end) throw reader.bad('a change is longer than it says');
    reader.skip(end - reader.offset);
  }
  return changes;
}

export function transactionChange(state: string): SessionChange {
  const raw = Buffer.concat([Buffer.from([TYPE.TRANSACTION]), encodeLenencBytes(encodeLenencBytes(state))]);
  return { kind: 'transaction', state, raw };
}

/**
 * Encodes an OK packet for a client with SESSION_TRACK (`tracks`) or without it, which gets no session changes. The
 * info text always has its length in front: MySQL's manual says otherwise, but the server (net_send_ok) writes it so.
 */
export function encodeTrackedOk(ok: TrackedOk, tracks: boolean): Buffer {
  const told = tracks && ok.changes.length > 0;
  const status = told
    ? ok.status | SERVER_STATUS.SESSION_STATE_CHANGED
    : ok.status & ~SERVER_STATUS.SESSION_STATE_CHANGED;
  const head = Buffer.allocUnsafe(ok.counts.length + 5);
  head[0] = ok.marker;
  head.set(ok.counts, 1);
  head.writeUInt16LE(status, head.length - 4);
  head.writeUInt16LE(ok.warnings, head.length - 2);
  if (!told && ok.info.length === 0) return head;
  if (!told) return Buffer.concat([head, encodeLenencBytes(ok.info)]);
  const entries: Buffer[] = [];
  for (const { raw } of ok.changes) if (entries.at(-1) !== raw) entries.push(raw);
  const total = entries.reduce((sum, entry) => sum + entry.length, 0);
  return Buffer.concat([head, encodeLenencBytes(ok.info), encodeLenenc(total), ...entries]);
}

/**
 * Variables that change what a read or a COMMIT does, and whose defaults may differ between servers or over time. The
 * collation follows the character set of the connection, because setting that character set changes the collation.
 * character_set_results is left out: assigning it would drop the collation that the login gave it.
 */
export const INITIAL_VARIABLES: readonly string[] = [
  ...['sql_mode', 'character_set_client', 'character_set_connection', 'collation_connection'],
  ...['time_zone', 'lc_time_names', 'lc_messages', 'transaction_isolation', 'div_precision_increment'],
  ...['default_week_format', 'group_concat_max_len', 'sql_select_limit', 'max_execution_time', 'max_sort_length'],
  ...['cte_max_recursion_depth', 'block_encryption_mode', 'windowing_use_high_precision', 'sql_auto_is_null'],
  'completion_type',
];

/**
 * Makes a server report every change of the session. It needs no privilege. Assigning a variable to itself changes
 * nothing, but makes the server report its value. Where sessions begin with autocommit off, the status flags say that
 * it is on until it has been on once (MySQL bug 66884). MySQL reads all values of a SET before it assigns any. A
 * plain string would be unreadable to it if init_connect had set character_set_connection to ucs2.
 */
export const TRACK_EVERYTHING =
  "SET SESSION session_track_gtids=ALL_GTIDS, session_track_system_variables=_utf8mb4'*', " +
  'session_track_state_change=ON, session_track_schema=ON, session_track_transaction_info=CHARACTERISTICS, ' +
  `${INITIAL_VARIABLES.map((name) => `${name}=@@SESSION.${name}`).join(', ')}, ` +
  'autocommit=1, autocommit=@@SESSION.autocommit';

/**
 * Makes a replica report its executed GTIDs only. Tracking all variables would put statement_id into every answer,
 * which costs time on both sides.
 */
export const TRACK_GTIDS = 'SET SESSION session_track_gtids=ALL_GTIDS, autocommit=1, autocommit=@@SESSION.autocommit';
