import type { InstanceId } from '../base/brands.ts';
import type { Entry } from './paxos/types.ts';
import { type Database, faultOf, storeIo } from './store-database.ts';
import { checkEntry, decodeLogKey, encodeLogKey, RECORD_CLASS, type Slot } from './store-records.ts';

/** Entries per read, whatever `maxBytes` says. */
export const READ_ENTRIES_MAX = 4096;
const READ_CHUNK_BYTES = 4 * 1024 * 1024;

/** One of consecutive instances to be read, and which record holds it. A null slot: its segment is lost. */
export type Wanted = Readonly<{ instance: InstanceId; slot: Slot | null }>;

/** In one pass; undefined where a record is missing or damaged. Rejects where LevelDB finds a table damaged. */
export async function readRange(db: Database, wanted: readonly Wanted[]): Promise<(Entry | undefined)[]> {
  const first = (wanted[0] as Wanted).instance;
  const found = new Array<Entry | undefined>(wanted.length).fill(undefined);
  const iterator = db.iterator({
    gte: encodeLogKey(first, RECORD_CLASS.entry, 0),
    lt: encodeLogKey(first + wanted.length - 1, RECORD_CLASS.journal, 0),
    highWaterMarkBytes: READ_CHUNK_BYTES,
  });
  try {
    for (;;) {
      const chunk = await iterator.nextv(READ_ENTRIES_MAX);
      if (chunk.length === 0) return found;
      for (const [key, record] of chunk) {
        const at = decodeLogKey(key);
        if (at?.recordClass !== RECORD_CLASS.entry) continue;
        const index = at.position - first;
        const { instance, slot } = wanted[index] as Wanted;
        // Keys ascend, so what was fetched again (number 0) comes first and the record itself, if sound, replaces it.
        const entry = checkEntry(instance, slot, key, record);
        if (entry !== null) found[index] = entry;
      }
    }
  } finally {
    await iterator.close();
  }
}

/** The way around a table LevelDB itself finds damaged. */
export async function readSingly(db: Database, wanted: readonly Wanted[]): Promise<(Entry | undefined)[]> {
  const found: (Entry | undefined)[] = [];
  for (const { instance, slot } of wanted) {
    let entry: Entry | null = null;
    for (const seq of slot === null ? [0] : [slot.seq, 0]) {
      const key = encodeLogKey(instance, RECORD_CLASS.entry, seq);
      const record = await readRecord(db, key);
      if (record !== undefined) entry ??= checkEntry(instance, slot, key, record);
    }
    found.push(entry ?? undefined);
    if (entry === null) break;
  }
  return found;
}

/** Undefined: missing or damaged. @throws PhxError STORE_IO */
export async function readRecord(db: Database, key: Buffer): Promise<Uint8Array | undefined> {
  try {
    return await db.get(key);
  } catch (error) {
    if (faultOf(error) === 'io') throw storeIo('read log', error);
    return undefined;
  }
}
