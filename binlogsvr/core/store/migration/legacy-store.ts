/** Verifies and reads a store of format 1 or 2, so that migration.ts can copy it. */
import { type Ballot, type InstanceId, instanceId } from '../../../../base/brands.ts';
import { CHOSEN_BALLOT, type Entry } from '../../paxos/types.ts';
import { causeOf, type Database, faultOf, readRecord, storeIo } from '../store-database.ts';
import { firstRetained, type PurgePoint, type SavedState } from '../store-port.ts';
import {
  checkEntry,
  decodeCheckpoint,
  decodeEntry,
  decodeJournal,
  decodeLegacyBlock,
  decodeLogKey,
  encodeLogKey,
  findGap,
  type JournalRecord,
  LEGACY_BLOCK_INSTANCES,
  type LegacyCheckpoint,
  type LegacySlot,
  legacyBallotIn,
  RECORD_CLASS,
} from './legacy-records.ts';

/** Values are read in slices of about this size. */
const SLICE_BYTES = 4 * 1024 * 1024;
const SLICE_ENTRIES = 4096;

/** Everything that a sound store of format 1 or 2 holds, except the values. */
export type LegacySummary = Readonly<{
  sealed: InstanceId;
  /** The newest record of each instance above `sealed`, in instance order. */
  live: ReadonlyMap<InstanceId, LegacySlot>;
  seq: number;
  promised: Ballot;
  meta: Readonly<Record<string, string>>;
  applied: SavedState | null;
  base: PurgePoint | null;
}>;

/** A chosen value that cannot be read. `remains` is null if its record or its slot is lost too. */
export type DamagedValue = Readonly<{
  instance: InstanceId;
  remains: Readonly<{ ballot: Ballot; slot: LegacySlot }> | null;
}>;

/** An instance to read. Its slot is null if its block is lost. */
type Wanted = Readonly<{ instance: InstanceId; slot: LegacySlot | null }>;

/**
 * Checks the records on which the votes of a store of format 1 or 2 depend.
 * @throws PhxError STORE_IO
 */
export async function verifyLegacy(
  db: Database,
  saved: SavedState | null,
  durableSeq: number,
): Promise<LegacySummary | Readonly<{ amnesia: string }>> {
  let summary: LegacySummary | string;
  try {
    const checkpoint = await newestCheckpoint(db);
    summary = checkpoint === null ? 'no intact checkpoint in the acceptor database' : await scanAfter(db, checkpoint);
  } catch (error) {
    if (faultOf(error) !== 'corrupt') throw storeIo(`read store ${db.location}`, error);
    summary = `LevelDB: ${causeOf(error)}`;
  }
  if (typeof summary === 'string') return { amnesia: summary };
  if (durableSeq > summary.seq) {
    return { amnesia: `acceptor record ${durableSeq} was durable, the newest one is ${summary.seq}` };
  }
  const appliedIndex = summary.applied?.appliedIndex ?? 0;
  if (saved === null || saved.appliedIndex < appliedIndex) return summary;
  for (let i = Math.max(summary.sealed, appliedIndex) + 1; i <= saved.appliedIndex; i += 1) {
    if (!summary.live.has(instanceId(i))) return { amnesia: `log entry ${i} was applied and is missing` };
  }
  return { ...summary, applied: saved };
}

/** Returns about how many bytes the retained log takes in LevelDB's tables. */
export function legacyBytes(db: Database, { base }: LegacySummary): Promise<number> {
  return db.approximateSize(
    encodeLogKey(firstRetained(base), RECORD_CLASS.entry, 0),
    encodeLogKey(Number.MAX_SAFE_INTEGER, RECORD_CLASS.checkpoint, 0),
  );
}

/** Yields all retained instances in ascending order, slice by slice. @throws PhxError STORE_IO */
export async function* legacyValues(db: Database, summary: LegacySummary): AsyncGenerator<(Entry | DamagedValue)[]> {
  let slice: Wanted[] = [];
  let bytes = 0;
  for await (const block of wantedBlocks(db, summary)) {
    for (const wanted of block) {
      const previous = slice.at(-1);
      const full = bytes >= SLICE_BYTES || slice.length >= SLICE_ENTRIES;
      if (previous !== undefined && (full || wanted.instance !== previous.instance + 1)) {
        yield await readSlice(db, slice);
        slice = [];
        bytes = 0;
      }
      slice.push(wanted);
      bytes += wanted.slot?.length ?? 0;
    }
  }
  if (slice.length > 0) yield await readSlice(db, slice);
}

async function* wantedBlocks(db: Database, { base, sealed, live }: LegacySummary): AsyncGenerator<Wanted[]> {
  for (let from: number = firstRetained(base); from <= sealed;) {
    const last = Math.ceil(from / LEGACY_BLOCK_INSTANCES) * LEGACY_BLOCK_INSTANCES;
    const key = encodeLogKey(last, RECORD_CLASS.block, 0);
    const record = await readRecord(db, key);
    const slots = record === undefined ? null : decodeLegacyBlock(key, record);
    const block: Wanted[] = [];
    for (; from <= last; from += 1) {
      block.push({ instance: instanceId(from), slot: slots?.[(from - 1) % LEGACY_BLOCK_INSTANCES] ?? null });
    }
    yield block;
  }
  yield [...live].map(([instance, slot]) => ({ instance, slot }));
}

/** Reads consecutive instances in one pass. Those that the pass did not find are then read one by one. */
async function readSlice(db: Database, wanted: readonly Wanted[]): Promise<(Entry | DamagedValue)[]> {
  const first = (wanted[0] as Wanted).instance;
  const found = new Array<Entry | undefined>(wanted.length).fill(undefined);
  const iterator = db.iterator({
    gte: encodeLogKey(first, RECORD_CLASS.entry, 0),
    lt: encodeLogKey(first + wanted.length - 1, RECORD_CLASS.journal, 0),
    highWaterMarkBytes: SLICE_BYTES,
  });
  try {
    for (
      let chunk = await iterator.nextv(SLICE_ENTRIES);
      chunk.length > 0;
      chunk = await iterator.nextv(SLICE_ENTRIES)
    ) {
      for (const [key, record] of chunk) {
        const at = decodeLogKey(key);
        const one = at?.recordClass === RECORD_CLASS.entry ? wanted[at.position - first] : undefined;
        // A value that was fetched again has number 0 and comes first, so a sound original replaces it.
        const entry = one === undefined ? null : checkEntry(one.instance, one.slot, key, record);
        if (entry !== null) found[entry.instance - first] = entry;
      }
    }
  } catch (error) {
    if (faultOf(error) !== 'corrupt') throw storeIo('read log', error);
  } finally {
    await iterator.close();
  }
  const values: (Entry | DamagedValue)[] = [];
  for (const [i, one] of wanted.entries()) values.push(found[i] ?? (await readOne(db, one)));
  return values;
}

async function readOne(db: Database, { instance, slot }: Wanted): Promise<Entry | DamagedValue> {
  let remains: DamagedValue['remains'] = null;
  for (const seq of slot === null ? [0] : [slot.seq, 0]) {
    const key = encodeLogKey(instance, RECORD_CLASS.entry, seq);
    const record = await readRecord(db, key);
    if (record === undefined) continue;
    const entry = checkEntry(instance, slot, key, record);
    if (entry !== null) return entry;
    const ballot = legacyBallotIn(record);
    if (slot !== null && seq === slot.seq && ballot !== null) remains = { ballot, slot };
  }
  return { instance, remains };
}

async function newestCheckpoint(db: Database): Promise<LegacyCheckpoint | null> {
  for await (const key of db.keys({ reverse: true })) {
    const at = decodeLogKey(key);
    if (at === null) return null;
    if (at.recordClass !== RECORD_CLASS.checkpoint) continue;
    const record = await db.get(key);
    return record === undefined ? null : decodeCheckpoint(key, record);
  }
  return null;
}

/** Adds the records that follow the checkpoint to it. If one is lost or damaged, this returns the reason instead. */
async function scanAfter(db: Database, checkpoint: LegacyCheckpoint): Promise<LegacySummary | string> {
  const { sealed, applied, base } = checkpoint;
  const live = new Map<InstanceId, LegacySlot>();
  const journal: { seq: number; record: JournalRecord }[] = [];
  const seqs: number[] = [];
  let { promised } = checkpoint;
  const start = encodeLogKey(sealed, RECORD_CLASS.checkpoint, checkpoint.seq);
  for await (const [key, value] of db.iterator({ gt: start, highWaterMarkBytes: SLICE_BYTES })) {
    const at = decodeLogKey(key);
    if (at?.recordClass === RECORD_CLASS.entry && at.position > sealed) {
      if (at.seq === 0) continue;
      const entry = decodeEntry(key, value);
      if (entry === null) return `acceptor record ${at.seq} (log entry ${at.position}) is damaged`;
      seqs.push(at.seq);
      if (at.position >= firstRetained(base)) live.set(at.position, entry.slot);
      if (entry.ballot !== CHOSEN_BALLOT && entry.ballot > promised) promised = entry.ballot;
    } else if (at?.recordClass === RECORD_CLASS.journal) {
      const record = decodeJournal(key, value);
      if (record === null) return `acceptor record ${at.seq} is damaged`;
      // The checkpoint contains a record with a lower number. Only its deletion was lost.
      if (at.seq > checkpoint.seq) journal.push({ seq: at.seq, record });
    } else {
      return 'a record behind the newest checkpoint has a damaged key';
    }
  }
  const meta = new Map(Object.entries(checkpoint.meta));
  for (const { seq, record } of journal.sort((a, b) => a.seq - b.seq)) {
    seqs.push(seq);
    if (record.kind === 'meta') meta.set(record.key, record.value);
    else if (record.ballot > promised) promised = record.ballot;
  }
  const seq = seqs.reduce((newest, each) => Math.max(newest, each), checkpoint.seq);
  return findGap(checkpoint, seqs) ?? { sealed, live, seq, promised, meta: Object.fromEntries(meta), applied, base };
}
