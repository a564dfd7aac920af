// Removes the archived files that no backup needs.

import { GtidSet } from '../../mysql/gtid/gtid-set.ts';
import { type Archive, listFiles, withoutDuplicates } from './files.ts';
import { startingFile } from './read-files.ts';

/**
 * Keeps the archive from the file at which the replay of each kept backup starts. That file holds the oldest XA
 * transaction that was prepared in the backup. Without a backup nothing is removed, because one may be under way.
 */
export async function pruneArchive(
  archive: Archive,
  keptGtidSets: readonly string[],
  { dryRun = false }: Readonly<{ dryRun?: boolean | undefined }> = {},
): Promise<Readonly<{ files: number; bytes: number }>> {
  if (keptGtidSets.length === 0) return { files: 0, bytes: 0 };
  const inAll = keptGtidSets.map((text) => GtidSet.parse(text)).reduce((a, b) => a.intersect(b));
  const all = await listFiles(archive);
  const files = withoutDuplicates(all);
  const from = files[await startingFile(archive, files, inAll)]?.from ?? 0;
  // A restore compares the backup's last transaction with the archive.
  const old = all.filter(({ to }) => to <= from && to < inAll.count());
  if (!dryRun) await archive.target.remove(old.map(({ name }) => name));
  return { files: old.length, bytes: old.reduce((sum, { bytes }) => sum + bytes, 0) };
}
