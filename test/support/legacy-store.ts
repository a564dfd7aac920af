/** Builds stores of formats 1 and 2 for the migration tests. The product only reads those formats. */
import { type Ballot, type InstanceId, instanceId, nodeId } from '../../base/brands.ts';
import { silentLogger } from '../../base/ports.ts';
import { CRC_BYTES, encodeJson, putU64, seal } from '../../binlogsvr/store/bytes.ts';
import { acceptorPath, statePath } from '../../binlogsvr/store/directory.ts';
import { encodeIdentity, IDENTITY_KEY } from '../../binlogsvr/store/identity.ts';
import {
  encodeLogKey,
  type JournalRecord,
  LEGACY_BLOCK_INSTANCES,
  type LegacyCheckpoint,
  type LegacySlot,
  RECORD_CLASS,
} from '../../binlogsvr/store/migration/legacy-records.ts';
import { type BatchOp, openDatabase } from '../../binlogsvr/store/store-database.ts';
import type { StoreIdentity } from '../../binlogsvr/store/store-port.ts';
import { StateDatabase } from '../../binlogsvr/store/store-state.ts';

const ENTRY_HEADER_BYTES = CRC_BYTES + 1 + 8;

export function encodeEntry(key: Buffer, ballot: Ballot, value: Uint8Array): Buffer {
  const record = Buffer.concat([Buffer.alloc(ENTRY_HEADER_BYTES), value]);
  putU64(record, ballot, CRC_BYTES + 1);
  return seal(key, record);
}

export function slotOf(seq: number, record: Buffer): LegacySlot {
  return { seq, crc: record.readUInt32BE(0), length: record.length - ENTRY_HEADER_BYTES };
}

export function encodeJournal(key: Buffer, journal: JournalRecord): Buffer {
  const isMeta = journal.kind === 'meta';
  const body = isMeta ? Buffer.from(JSON.stringify([journal.key, journal.value])) : Buffer.alloc(8);
  if (!isMeta) putU64(body, journal.ballot, 0);
  return seal(key, Buffer.concat([Buffer.alloc(CRC_BYTES), Buffer.from([isMeta ? 2 : 1]), body]));
}

export function encodeLegacyBlock(key: Buffer, slots: readonly LegacySlot[]): Buffer {
  const record = Buffer.alloc(CRC_BYTES + 16 * slots.length);
  slots.forEach(({ seq, crc, length }, i) => {
    const at = CRC_BYTES + 16 * i;
    putU64(record, seq, at);
    record.writeUInt32BE(crc, at + 8);
    record.writeUInt32BE(length, at + 12);
  });
  return seal(key, record);
}

export function encodeCheckpoint(key: Buffer, { promised, open, meta, applied, base }: LegacyCheckpoint): Buffer {
  return encodeJson(key, { promised, open, meta, applied, base });
}

export const LEGACY_IDENTITY: StoreIdentity = { cluster: 'alpha', node: nodeId(1), storeId: 'old', createdWallMs: 5 };

export type LegacyShape = Readonly<{
  /** The instances up to this multiple of 64 are sealed. Five more are applied, and five more are only accepted. */
  sealed: number;
  ballot: Ballot;
  valueAt: (instance: InstanceId) => Uint8Array;
}>;

/** Builds a store of format 1 in which every instance has the record of the same number. */
export async function makeLegacyStore(dir: string, { sealed, ballot, valueAt }: LegacyShape): Promise<void> {
  const db = await openDatabase(acceptorPath(dir), true);
  await db.put(IDENTITY_KEY, encodeIdentity({ format: 1, ...LEGACY_IDENTITY }));
  const ops: BatchOp[] = [];
  const slots: LegacySlot[] = [];
  for (let i = 1; i <= sealed + 10; i += 1) {
    const key = encodeLogKey(i, RECORD_CLASS.entry, i);
    const value = encodeEntry(key, ballot, valueAt(instanceId(i)));
    ops.push({ type: 'put', key, value });
    if (slots.push(slotOf(i, value)) < LEGACY_BLOCK_INSTANCES) continue;
    const blockKey = encodeLogKey(i, RECORD_CLASS.block, 0);
    ops.push({ type: 'put', key: blockKey, value: encodeLegacyBlock(blockKey, slots.splice(0)) });
    await db.batch(ops.splice(0));
  }
  const key = encodeLogKey(sealed, RECORD_CLASS.checkpoint, sealed);
  const value = encodeCheckpoint(key, {
    sealed: instanceId(sealed),
    seq: sealed,
    promised: ballot,
    open: [],
    meta: { fact: 'kept' },
    applied: { appliedIndex: instanceId(sealed), json: '{}' },
    base: null,
  });
  await db.batch([...ops, { type: 'put', key, value }]);
  await db.close();
  const state = await StateDatabase.open(statePath(dir), LEGACY_IDENTITY.storeId, silentLogger);
  await state.save({ appliedIndex: instanceId(sealed + 5), json: '{"saved":1}' }, [], {
    seq: sealed + 10,
    position: 0,
  });
  await state.close();
}
