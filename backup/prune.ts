/** Removes old backups, and the part of the archive that only they needed. */

import { PhxError } from '../base/errors.ts';
import { systemClock } from '../base/system/system-clock.ts';
import { GtidSet } from '../mysql/gtid/gtid-set.ts';
import { readFaults } from './archive/fault-files.ts';
import {
  ARCHIVE_FOLDER,
  type Archive,
  type ArchiveFile,
  forComparing,
  listFiles,
  withoutDuplicates,
} from './archive/files.ts';
import { startingFile } from './archive/read-files.ts';
import { completeAmong, listBackups } from './catalog.ts';
import { BACKUPS, folderOf, MANIFEST, type Manifest } from './manifest.ts';
import { requireOneHistory } from './prune-guard.ts';
import { listForPruning } from './prune-listing.ts';
import { ABANDONED_AFTER_MS, expiredBackups, type Retention } from './retention.ts';
import { type BackupKey, requireKey } from './target/encryption.ts';
import type { Target } from './target/target.ts';
import { clockWarnings } from './wrong-clock.ts';

/** `removed` and `kept` are the ids of backups. `bytes` includes the archive's files. */
export type Pruned = Readonly<{
  removed: readonly string[];
  kept: readonly string[];
  archiveFiles: number;
  bytes: number;
  warnings: readonly string[];
}>;

/**
 * A run that was killed leaves no backup that looks complete and is not. The rest of such a backup looks like one that is
 * being written, and so may stay for a day. That is why `signal` ends the run only between two backups.
 */
export async function pruneBackups(
  target: Target,
  key: BackupKey | null,
  options: Retention & Readonly<{ dryRun?: boolean | undefined; signal?: AbortSignal }>,
): Promise<Pruned> {
  const { dryRun = false, signal } = options;
  const now = systemClock.wall();
  const catalog = await listBackups(target);
  const newer = catalog.entries.find(({ state }) => state === 'newer-format');
  if (newer !== undefined) {
    throw new PhxError('STORE_FORMAT', `${newer.problem} Nothing was removed.`, {
      hint: 'Prune with the release of phxsql that wrote it, or a later one.',
    });
  }
  requireKeyOfNewest(catalog.complete, key);
  const records = catalog.entries.map(({ manifest }) => manifest?.faults);
  const faults = (await readFaults(forComparing({ target, key }), records))?.list ?? [];
  const listed = await listFiles({ target });
  await requireOneHistory({ target, key }, catalog.complete, listed);
  const entries = await listForPruning(target, catalog.entries, options, now, faults);
  const complete = completeAmong(entries);
  // The newest may have turned out to be damaged.
  requireKeyOfNewest(complete, key);
  const expired = expiredBackups(entries, options, now, faults);
  const kept = complete.filter(({ id }) => !expired.some((entry) => entry.id === id));
  if (!dryRun) {
    for (const { id, objects } of expired) {
      signal?.throwIfAborted();
      await target.remove([folderOf(id) + MANIFEST]);
      await target.remove((objects ?? []).map(({ name }) => name));
    }
    // Other programs may use the same bucket or directory.
    for (const folder of [BACKUPS, ARCHIVE_FOLDER]) await target.removeUnfinished(folder, now - ABANDONED_AFTER_MS);
  }
  signal?.throwIfAborted();
  const gtidSets = kept.map(({ gtidSet }) => gtidSet);
  const archive = await pruneArchive({ target, key }, gtidSets, { dryRun, listed });
  return {
    removed: expired.map(({ id }) => id),
    kept: kept.map(({ id }) => id),
    archiveFiles: archive.files,
    bytes: expired.flatMap(({ objects }) => objects ?? []).reduce((sum, { bytes }) => sum + bytes, archive.bytes),
    warnings: clockWarnings(complete, now),
  };
}

function requireKeyOfNewest(complete: readonly Manifest[], key: BackupKey | null): void {
  const newest = complete.at(-1);
  if (newest?.keyId != null) requireKey(`Backup ${newest.id}`, newest.keyId, key);
}

/**
 * Keeps the archive from the file at which the replay of each kept backup starts. That file holds the oldest XA
 * transaction that was prepared in the backup. Without a backup nothing is removed, because one may be under way.
 * `listed` saves a listing of the archive. Files that have been added since then stay.
 */
export async function pruneArchive(
  archive: Archive,
  keptGtidSets: readonly string[],
  { dryRun = false, listed }: Readonly<{ dryRun?: boolean | undefined; listed?: readonly ArchiveFile[] }> = {},
): Promise<Readonly<{ files: number; bytes: number }>> {
  if (keptGtidSets.length === 0) return { files: 0, bytes: 0 };
  const inAll = keptGtidSets.map((text) => GtidSet.parse(text)).reduce((a, b) => a.intersect(b));
  const all = listed ?? (await listFiles(archive));
  const files = withoutDuplicates(all);
  const from = files[await startingFile(archive, files, inAll)]?.from ?? 0;
  // A restore compares the backup's last transaction with the archive.
  const old = all.filter(({ to }) => to <= from && to < inAll.count());
  if (!dryRun) await archive.target.remove(old.map(({ name }) => name));
  return { files: old.length, bytes: old.reduce((sum, { bytes }) => sum + bytes, 0) };
}
