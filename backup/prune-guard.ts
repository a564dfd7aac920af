// Looks for a second history in a target, because a later backup replaces an earlier one only within one history.

import { PhxError } from '../base/errors.ts';
import { ruleHolds } from '../base/rules.ts';
import { formatGtid } from '../mysql/gtid/gtid.ts';
import { GtidSet } from '../mysql/gtid/gtid-set.ts';
import { type Archive, type ArchiveFile, forComparing } from './archive/files.ts';
import { readHead } from './archive/head.ts';
import { transactionAt, unlessDamaged } from './archive/history.ts';
import type { Manifest } from './manifest.ts';

/** `backups` are in the order of the log. @throws PhxError DIVERGED */
export async function requireOneHistory(
  archive: Archive,
  backups: readonly Manifest[],
  files: readonly ArchiveFile[],
): Promise<void> {
  if (backups.length === 0 || !ruleHolds('pruning-needs-one-history')) return;
  const strangers = (await amongBackups(archive, backups)) ?? (await againstArchive(archive, backups, files));
  if (strangers === null) return;
  throw new PhxError(
    'DIVERGED',
    `${strangers} in ${archive.target.url} belong to two histories. Nothing was removed.`,
    {
      hint: "Two clusters, or two copies of one, have written there. Give each its own target, and move the other's folders out of backups/.",
    },
  );
}

async function amongBackups(archive: Archive, backups: readonly Manifest[]): Promise<string | null> {
  const archived = GtidSet.parse((await readHead(forComparing(archive)).catch(unlessDamaged))?.gtidSet ?? '');
  const sets = backups.map(({ id, gtidSet, history }) => ({ id, held: GtidSet.parse(gtidSet), ...history }));
  for (const [index, earlier] of sets.entries()) {
    for (const later of sets.slice(index + 1)) {
      // A backup lacks the XA transactions that were prepared, and the archive has them instead.
      const continues = earlier.held.isSubsetOf(later.held) || earlier.held.union(later.held).isSubsetOf(archived);
      const agrees = Object.entries(earlier.commits ?? {}).every(([gtid, us]) => (later.commits?.[gtid] ?? us) === us);
      if (!continues || !agrees) return `The backups ${earlier.id} and ${later.id}`;
    }
  }
  return null;
}

async function againstArchive(
  archive: Archive,
  backups: readonly Manifest[],
  files: readonly ArchiveFile[],
): Promise<string | null> {
  for (const { id, gtidSet, history } of backups) {
    if (history === undefined) continue;
    const position = GtidSet.parse(gtidSet).count();
    for (const file of files.filter(({ from, to }) => from < position && position <= to)) {
      const archived = await transactionAt(archive, file, position).catch(unlessDamaged);
      if (archived === null) continue;
      const commitUs = history.commits[formatGtid(archived.gtid)] ?? archived.commitUs;
      if (commitUs !== archived.commitUs) return `Backup ${id} and ${file.name}`;
    }
  }
  return null;
}
