// `phxsql backup archive`: archives the log once.

import { type Archived, archiveLog, logOf } from '../../../backup/archive/archive-log.ts';
import type { Archive } from '../../../backup/archive/files.ts';
import { claimTarget } from '../../../backup/archive/head.ts';
import { requireArchiveCommitted, requireHistoryOfBackup } from '../../../backup/archive/history.ts';
import { listBackups } from '../../../backup/catalog.ts';
import { countOf } from '../../../base/text/wording.ts';
import { report, say } from '../../output.ts';
import type { Where } from '../../status-source.ts';
import { openChosenTarget } from './chosen-target.ts';
import { nodeWithTheLog } from './node-with-log.ts';

export type ArchiveFlags = Where & Readonly<{ to?: string; keyFile?: string; json?: true }>;

/** The newest backup may reach further than the archive, so the log is compared with both. */
export async function bringUpToDate(archive: Archive, where: Where): Promise<Archived> {
  const newest = (await listBackups(archive.target)).complete.at(-1);
  const node = await nodeWithTheLog(where);
  const head = await claimTarget(archive, node.view);
  await requireHistoryOfBackup(archive, head, newest?.history?.commits ?? {}, logOf(node), node.isCurrent);
  return await archiveLog(archive, node);
}

export async function archiveOnce(flags: ArchiveFlags): Promise<void> {
  using archive = await openChosenTarget(flags, 'to');
  const { files, transactions, bytes, lost, head } = await bringUpToDate(archive, flags);
  // A cluster that was rolled back writes nothing while it is behind the archive, but its log is not archived either.
  if (transactions === 0) {
    const { view, isCurrent } = await nodeWithTheLog(flags);
    await requireArchiveCommitted(archive, head, view, async () => (isCurrent ? view : null));
  }
  const { url } = archive.target;
  await report(
    flags.json,
    { target: url, files, transactions, bytes, gtidSet: head.gtidSet, lost: lost.toString() },
    transactions === 0
      ? `The archive in ${url} is up to date.`
      : `Archived ${countOf(transactions, 'transaction')} in ${countOf(files, 'file')} to ${url}.`,
  );
  if (lost.isEmpty) return;
  say(`The archive has a gap, because the log was purged before ${lost} could be archived.`);
  say('Take a new backup with `phxsql backup create`. An older one can be restored only up to the gap.');
  process.exitCode = 1;
}
