// Migrates a store of format 1 or 2 to the current format.

import { instanceId, NO_BALLOT } from '../../../../base/brands.ts';
import { PhxError } from '../../../../base/errors.ts';
import { invariant } from '../../../../base/invariant.ts';
import { freeDiskBytes } from '../../../../base/system/disk-space.ts';
import type { Entry } from '../../paxos/types.ts';
import {
  type Acceptor,
  acceptorPath,
  amnesiaError,
  buildAcceptor,
  discardUnfinished,
  knownAmnesia,
  markAmnesia,
  type StoreOptions,
  swapInMigrated,
} from '../directory.ts';
import { STORE_FORMAT } from '../identity.ts';
import { wholeBlocks } from '../index-format.ts';
import { emptyCheckpoint, Ledger } from '../ledger.ts';
import type { LogIndex } from '../log-index.ts';
import { type Content, KIND, type Slot } from '../segment-format.ts';
import { FIRST_PLACE, SEGMENT_BYTES_MAX, SegmentWriter } from '../segment-writer.ts';
import { type Database, storeIo } from '../store-database.ts';
import { firstRetained } from '../store-port.ts';
import type { StateDatabase } from '../store-state.ts';
import { type DamagedValue, type LegacySummary, legacyBytes, legacyValues, verifyLegacy } from './legacy-store.ts';

const MIB = 1024 * 1024;
/** A record and its slot take at most this many bytes more in format 3. */
const EXTRA_BYTES_PER_INSTANCE = 40;
/** Room for a preallocated segment, and for the 32 MiB that a node needs to open its store again after a crash. */
const SPARE_BYTES = SEGMENT_BYTES_MAX + 32 * MIB;

/**
 * Replaces a store of format 1 or 2 by a copy in the current format, and closes the old database. The copy is built
 * beside the old store, which stays as it is until the copy is complete and on disk. So a crash leaves either the old
 * store, and the next start begins again, or the new one. A store with amnesia is not copied, because it will be set
 * aside.
 * @throws PhxError AMNESIA, DISK_TOO_SMALL, STORE_IO
 */
export async function migrate(options: StoreOptions, old: Acceptor, state: StateDatabase): Promise<void> {
  const { dir, log } = options;
  const { db, identity, format } = old;
  const what = `migrating the store from format ${format} to format ${STORE_FORMAT}`;
  try {
    const summary = await verified(options, db, state);
    const first = firstRetained(summary.base);
    const instances = Math.max(0, summary.sealed - first + 1) + summary.live.size;
    const bytes = await legacyBytes(db, summary);
    await requireRoom(dir, what, bytes + instances * EXTRA_BYTES_PER_INSTANCE + SPARE_BYTES);
    log.event('store', what, { instances, bytes });
    const progress = async (copied: number): Promise<void> => {
      const percent = Math.floor((100 * copied) / Math.max(1, instances));
      await options.onMigration?.(`${what}: ${percent} % (${copied} of ${instances} log entries)`);
    };
    await progress(0);
    await buildAcceptor(options, identity, (index, folder, marker) =>
      copy(db, summary, { index, folder, marker }, progress),
    );
    await db.close();
    await swapInMigrated(dir);
    log.event('store', `the store was migrated to format ${STORE_FORMAT}`, { instances });
  } catch (error) {
    // An unfinished copy would keep a full disk full. If it cannot be removed now, the next start removes it.
    await discardUnfinished(dir).catch(() => {});
    throw error instanceof PhxError ? error : storeIo(what, error);
  }
}

async function verified({ dir, log }: StoreOptions, db: Database, state: StateDatabase): Promise<LegacySummary> {
  const known = await knownAmnesia(dir);
  if (known !== null) throw amnesiaError(acceptorPath(dir), known);
  const found = await verifyLegacy(db, await state.applied(), (await state.durableHint()).seq);
  if (!('amnesia' in found)) return found;
  await markAmnesia(dir, found.amnesia, log);
  throw amnesiaError(acceptorPath(dir), found.amnesia);
}

async function requireRoom(dir: string, what: string, needed: number): Promise<void> {
  const free = await freeDiskBytes(dir);
  if (free >= needed) return;
  const sizes = `${Math.ceil(needed / MIB)} MiB for a second copy of the log, and ${dir} has ${Math.floor(free / MIB)} MiB free`;
  throw new PhxError('DISK_TOO_SMALL', `${what} needs ${sizes}; the old store is unchanged`, {
    hint: 'free some space there, or run the previous release with a smaller log until it has purged enough',
  });
}

async function copy(
  db: Database,
  summary: LegacySummary,
  { index, folder, marker }: Readonly<{ index: LogIndex; folder: string; marker: number }>,
  progress: (copied: number) => Promise<void>,
): Promise<void> {
  const { seq, promised, meta, applied, base } = summary;
  const sealed = wholeBlocks(base?.appliedIndex ?? 0);
  const ledger = new Ledger({ ...emptyCheckpoint(FIRST_PLACE), sealed, seq, promised, meta, base });
  /** Only the last call writes its checkpoint, so the index never holds one that describes half a copy. */
  const sealUpTo = async (instance: number, last: boolean): Promise<void> => {
    if (applied !== null) {
      const missing = ledger.takeApplied({
        ...applied,
        appliedIndex: instanceId(Math.min(instance, applied.appliedIndex)),
      });
      invariant(missing === null, `applied instance ${missing} was not migrated`);
    }
    if (!last && !ledger.checkpointDue) return;
    const plan = ledger.planCheckpoint();
    await index.put(plan.blocks, last ? plan.checkpoint : null);
    ledger.noteCheckpoint(plan);
  };
  const writer = await SegmentWriter.open(folder, marker, FIRST_PLACE);
  try {
    let copied = 0;
    for await (const values of legacyValues(db, summary)) {
      const records = values.map(contentOf);
      const slots = await new Promise<readonly Slot[]>((resolve, reject) => {
        writer.append(records, (error, written) => (error === null ? resolve(written) : reject(error)));
      });
      for (const [i, record] of records.entries()) ledger.note(record, slots[i] as Slot);
      await sealUpTo((records.at(-1) as Content).instance, false);
      copied += records.length;
      await progress(copied);
    }
    await sealUpTo(Number.MAX_SAFE_INTEGER, true);
  } finally {
    await writer.close();
  }
}

/** Copied records lie outside the dense sequence. The checkpoint carries the old store's newest number. */
function contentOf(value: Entry | DamagedValue): Content {
  const { instance } = value;
  if ('value' in value) return { kind: KIND.entry, seq: 0, instance, ballot: value.ballot, payload: value.value };
  const { remains } = value;
  const payload = Buffer.from(remains === null ? '' : JSON.stringify(remains.slot));
  return { kind: KIND.damaged, seq: 0, instance, ballot: remains?.ballot ?? NO_BALLOT, payload };
}
