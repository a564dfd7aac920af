/**
 * The keys and values of the index, the LevelDB database DIR/acceptor (store format 3). Every value begins with a
 * checksum (bytes.ts). The keys that change lie at the end of the key space, so compactions leave old blocks alone.
 *
 *   "F"                      the identity (identity.ts)
 *   "I" | instance u64 | 0   a block: the slots of the 64 chosen instances that end with this one
 *                            | crc u32 | laterSegment u32 | 64 slots |
 *                            slot: | segment u32 | offset u32 | position u64 | length u32 | crc u32 |
 *   "I" | instance u64 | 1   the slot of a value that was fetched again from a peer, as JSON
 *   "K"                      the newest checkpoint, as JSON
 */
import type { Ballot, InstanceId } from '../../../base/brands.ts';
import { invariant } from '../../../base/invariant.ts';
import { asBuffer, CRC_BYTES, getU64, isIntact, putU64, seal } from './bytes.ts';
import type { Place, Slot } from './segment-format.ts';
import type { PurgePoint, SavedState } from './store-port.ts';

/** Opening reads up to this many chosen values again, and a lost block costs this many fetches from peers. */
export const BLOCK_INSTANCES = 64;
const SLOT_BYTES = 24;
const SLOTS_AT = CRC_BYTES + 4;
const BLOCK_BYTES = SLOTS_AT + BLOCK_INSTANCES * SLOT_BYTES;
const INDEX_PREFIX = 0x49;

export const CHECKPOINT_KEY: Buffer = Buffer.from('K');

export type Block = Readonly<{
  last: InstanceId;
  /** A slot is null if its instance was purged before the block was written. */
  slots: readonly (Slot | null)[];
  /** No record of a later instance lies in a segment before this one. */
  laterSegment: number;
}>;

/** Summarises all records before `end`. Opening a store replays only the records that follow. */
export type Checkpoint = Readonly<{
  end: Place;
  /** Every instance up to this one is chosen, and is purged or has its slot in a block. */
  sealed: InstanceId;
  /** The newest record of each instance above `sealed`. */
  open: readonly (readonly [InstanceId, Slot])[];
  seq: number;
  promised: Ballot;
  meta: Readonly<Record<string, string>>;
  /** A copy of the saved state, because the state database may be lost. */
  applied: SavedState | null;
  base: PurgePoint | null;
}>;

/** Returns the last instance of the block that holds `instance`. */
export const blockOf = (instance: number): InstanceId =>
  (Math.ceil(instance / BLOCK_INSTANCES) * BLOCK_INSTANCES) as InstanceId;

/** Returns the last instance of the newest block that is complete at `instance`. */
export const wholeBlocks = (instance: number): InstanceId =>
  (Math.floor(instance / BLOCK_INSTANCES) * BLOCK_INSTANCES) as InstanceId;

export const blockKey = (last: number): Buffer => indexKey(last, 0);
export const repairKey = (instance: InstanceId): Buffer => indexKey(instance, 1);

function indexKey(instance: number, suffix: number): Buffer {
  const key = Buffer.allocUnsafe(10);
  key[0] = INDEX_PREFIX;
  putU64(key, instance, 1);
  key[9] = suffix;
  return key;
}

export function encodeBlock({ last, slots, laterSegment }: Block): Buffer {
  invariant(slots.length === BLOCK_INSTANCES, `index block of ${slots.length} instances`);
  const record = Buffer.alloc(BLOCK_BYTES);
  record.writeUInt32BE(laterSegment, CRC_BYTES);
  slots.forEach((slot, i) => {
    if (slot === null) return;
    const at = SLOTS_AT + SLOT_BYTES * i;
    record.writeUInt32BE(slot.segment, at);
    record.writeUInt32BE(slot.offset, at + 4);
    putU64(record, slot.position, at + 8);
    record.writeUInt32BE(slot.length, at + 16);
    record.writeUInt32BE(slot.crc, at + 20);
  });
  return seal(blockKey(last), record);
}

/** Returns null if the record is damaged. */
export function decodeBlock(last: InstanceId, record: Uint8Array): Block | null {
  const bytes = asBuffer(record);
  if (bytes.length !== BLOCK_BYTES || !isIntact(blockKey(last), bytes)) return null;
  const slots = Array.from({ length: BLOCK_INSTANCES }, (_, i): Slot | null => {
    const at = SLOTS_AT + SLOT_BYTES * i;
    const segment = bytes.readUInt32BE(at);
    if (segment === 0) return null;
    return {
      segment,
      offset: bytes.readUInt32BE(at + 4),
      position: getU64(bytes, at + 8),
      length: bytes.readUInt32BE(at + 16),
      crc: bytes.readUInt32BE(at + 20),
    };
  });
  return { last, slots, laterSegment: bytes.readUInt32BE(CRC_BYTES) };
}
