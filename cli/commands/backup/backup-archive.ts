// `phxsql backup archive`: archives the log once.

import { archiveLog } from '../../../backup/archive/archive-log.ts';
import { countOf } from '../../../base/text/wording.ts';
import { report, say } from '../../output.ts';
import type { Where } from '../../status-source.ts';
import { openChosenTarget } from './chosen-target.ts';
import { nodeWithTheLog } from './node-with-log.ts';

export type ArchiveFlags = Where & Readonly<{ to?: string; keyFile?: string; json?: true }>;

export async function archiveOnce(flags: ArchiveFlags): Promise<void> {
  using archive = await openChosenTarget(flags, 'to');
  const { files, transactions, bytes, lost, head } = await archiveLog(archive, await nodeWithTheLog(flags));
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
