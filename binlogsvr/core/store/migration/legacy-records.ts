/**
 * The keys and records of store formats 1 and 2, which kept everything in the LevelDB database DIR/acceptor. Only
 * migration reads them. Format 1 has no `base`. Every value begins with a checksum (bytes.ts), and numbers are
 * big-endian.
 *
 *   key | "L" | position u64 | class u8 | seq u64 |
 *     class 1  entry        position = instance; seq 0 marks a value that was fetched again from a peer
 *                           | crc u32 | encoding u8 = 0 | ballot u64 | value ... |
 *     class 2  journal      position = above every instance then known
 *                           | crc u32 | 1 | ballot u64 |          a promise
 *                           | crc u32 | 2 | JSON [key, value] |   a fact of putMeta
 *     class 3  block        position = its last instance (a multiple of 64), seq = 0
 *                           | crc u32 | 64 x ( seq u64 | crc of the entry u32 | bytes of the value u32 ) |
 *     class 4  checkpoint   position = last sealed instance, seq = number of the newest record then
 *                           | crc u32 | JSON {promised, open: [seq ...], meta, applied, base} |
 *
 * Entries and journal records carry the dense sequence number. The records that follow the newest checkpoint in key
 * order must have exactly the checkpoint's open numbers and all newer ones. Earlier records are chosen values.
 */
import { crc32 } from '@node-rs/crc32';
import type { Ballot, InstanceId } from '../../../../base/brands.ts';
import type { Entry } from '../../paxos/types.ts';
import { asBuffer, CRC_BYTES, decodeJson, getU64, isIntact, putU64 } from '../bytes.ts';
import type { PurgePoint, SavedState } from '../store-port.ts';

const LOG_PREFIX = 0x4c;
const LOG_KEY_BYTES = 18;
const ENTRY_RAW = 0;
const ENTRY_HEADER_BYTES = CRC_BYTES + 1 + 8;
const JOURNAL_PROMISE = 1;
const JOURNAL_META = 2;
export const LEGACY_BLOCK_INSTANCES = 64;
const SLOT_BYTES = 16;

export const RECORD_CLASS = { entry: 1, journal: 2, block: 3, checkpoint: 4 } as const;
export type RecordClass = (typeof RECORD_CLASS)[keyof typeof RECORD_CLASS];

export type LogKey = Readonly<{ position: InstanceId; recordClass: RecordClass; seq: number }>;

/** Names the record that holds an instance by its number and checksum. */
export type LegacySlot = Readonly<{ seq: number; crc: number; length: number }>;

export type JournalRecord =
  Readonly<{ kind: 'promised'; ballot: Ballot }> | Readonly<{ kind: 'meta'; key: string; value: string }>;

export type LegacyCheckpoint = Readonly<{
  /** Every instance up to this one is chosen and has its slot in a block. */
  sealed: InstanceId;
  seq: number;
  promised: Ballot;
  /** The numbers up to `seq` of the entries above `sealed`. */
  open: readonly number[];
  meta: Readonly<Record<string, string>>;
  applied: SavedState | null;
  base: PurgePoint | null;
}>;

export function encodeLogKey(position: number, recordClass: RecordClass, seq: number): Buffer {
  const key = Buffer.allocUnsafe(LOG_KEY_BYTES);
  key[0] = LOG_PREFIX;
  putU64(key, position, 1);
  key[9] = recordClass;
  putU64(key, seq, 10);
  return key;
}

/** Returns null if this is not a key of the log. */
export function decodeLogKey(key: Uint8Array): LogKey | null {
  const bytes = asBuffer(key);
  if (bytes.length !== LOG_KEY_BYTES || bytes[0] !== LOG_PREFIX) return null;
  const recordClass = bytes[9] as RecordClass;
  const position = getU64(bytes, 1) as InstanceId;
  const seq = getU64(bytes, 10);
  if (recordClass < 1 || recordClass > 4 || !Number.isSafeInteger(position) || !Number.isSafeInteger(seq)) return null;
  return { position, recordClass, seq };
}

/** Returns null if the record is damaged, as do the other decoders. */
export function decodeEntry(
  key: Uint8Array,
  record: Uint8Array,
): { ballot: Ballot; value: Uint8Array; slot: LegacySlot } | null {
  const bytes = asBuffer(record);
  if (bytes.length < ENTRY_HEADER_BYTES || !isIntact(key, bytes) || bytes[CRC_BYTES] !== ENTRY_RAW) return null;
  const value = bytes.subarray(ENTRY_HEADER_BYTES);
  const ballot = getU64(bytes, CRC_BYTES + 1) as Ballot;
  const seq = getU64(asBuffer(key), 10);
  return { ballot, value, slot: { seq, crc: bytes.readUInt32BE(0), length: value.length } };
}

/** Returns the ballot field of a damaged entry, or null if it cannot be a ballot. */
export function legacyBallotIn(record: Uint8Array): Ballot | null {
  const bytes = asBuffer(record);
  if (bytes.length < ENTRY_HEADER_BYTES || bytes[CRC_BYTES] !== ENTRY_RAW) return null;
  const ballot = getU64(bytes, CRC_BYTES + 1);
  return Number.isSafeInteger(ballot) ? (ballot as Ballot) : null;
}

/** Returns the entry if this is the record that the slot names, or one that was fetched again. */
export function checkEntry(
  instance: InstanceId,
  slot: LegacySlot | null,
  key: Uint8Array,
  record: Uint8Array,
): Entry | null {
  const entry = decodeEntry(key, record);
  if (entry === null) return null;
  const named = slot !== null && entry.slot.seq === slot.seq && entry.slot.crc === slot.crc;
  return named || entry.slot.seq === 0 ? { instance, ballot: entry.ballot, value: entry.value } : null;
}

export function decodeJournal(key: Uint8Array, record: Uint8Array): JournalRecord | null {
  const bytes = asBuffer(record);
  if (bytes.length < CRC_BYTES + 1 || !isIntact(key, bytes)) return null;
  if (bytes[CRC_BYTES] === JOURNAL_PROMISE && bytes.length === CRC_BYTES + 9) {
    return { kind: 'promised', ballot: getU64(bytes, CRC_BYTES + 1) as Ballot };
  }
  if (bytes[CRC_BYTES] !== JOURNAL_META) return null;
  const [name, value] = JSON.parse(bytes.toString('utf8', CRC_BYTES + 1)) as [string, string];
  return { kind: 'meta', key: name, value };
}

export function decodeLegacyBlock(key: Uint8Array, record: Uint8Array): readonly LegacySlot[] | null {
  const bytes = asBuffer(record);
  if (bytes.length !== CRC_BYTES + SLOT_BYTES * LEGACY_BLOCK_INSTANCES || !isIntact(key, bytes)) return null;
  return Array.from({ length: LEGACY_BLOCK_INSTANCES }, (_, i) => {
    const at = CRC_BYTES + SLOT_BYTES * i;
    return { seq: getU64(bytes, at), crc: bytes.readUInt32BE(at + 8), length: bytes.readUInt32BE(at + 12) };
  });
}

export function decodeCheckpoint(key: Uint8Array, record: Uint8Array): LegacyCheckpoint | null {
  const at = decodeLogKey(key);
  const body = decodeJson(key, record);
  if (at === null || body === null) return null;
  const { promised, open, meta, applied, base = null } = body as Omit<LegacyCheckpoint, 'sealed' | 'seq'>;
  return { promised, open, meta, applied, base, sealed: at.position, seq: at.seq };
}

/** Tells whether the slot was made for an entry with this instance, ballot and value. */
export function fitsLegacySlot(slot: LegacySlot, instance: InstanceId, ballot: Ballot, value: Uint8Array): boolean {
  const head = Buffer.alloc(ENTRY_HEADER_BYTES - CRC_BYTES);
  putU64(head, ballot, 1);
  const key = encodeLogKey(instance, RECORD_CLASS.entry, slot.seq);
  return value.length === slot.length && crc32(Buffer.concat([key, head, value])) === slot.crc;
}

/**
 * Checks that the numbers after a checkpoint are exactly its open ones and all newer ones. Returns null if they are,
 * and otherwise a description of the first mismatch.
 */
export function findGap(checkpoint: LegacyCheckpoint, seqs: readonly number[]): string | null {
  const found = [...seqs].sort((a, b) => a - b);
  const expected = [...checkpoint.open];
  const newest = Math.max(checkpoint.seq, found.at(-1) ?? 0);
  for (let seq = checkpoint.seq + 1; seq <= newest && expected.length <= found.length; seq += 1) expected.push(seq);
  for (let i = 0; i < Math.max(found.length, expected.length); i += 1) {
    const seq = found[i];
    const wanted = expected[i];
    if (seq === wanted) continue;
    if (wanted !== undefined && (seq === undefined || seq > wanted)) return `acceptor record ${wanted} is missing`;
    return `acceptor record ${seq} should not be there`;
  }
  return null;
}
