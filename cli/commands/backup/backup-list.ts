/** Runs `phxsql backup list` and `phxsql backup prune`. */

import { type BackupEntry, listBackups } from '../../../backup/catalog.ts';
import { pruneBackups } from '../../../backup/prune.ts';
import { clockWarnings } from '../../../backup/wrong-clock.ts';
import { countOf, sizeText, timeText } from '../../../base/text/wording.ts';
import { interruptibly } from '../../interruption.ts';
import { print, printJson, report, say } from '../../output.ts';
import { columns } from '../../status-text.ts';
import { openChosenTarget, type TargetFlags } from './chosen-target.ts';

export type ListFlags = TargetFlags & Readonly<{ json?: true }>;
export type PruneFlags = ListFlags & Readonly<{ keep?: number; keepDays?: number; dryRun?: true }>;

export async function backupList(flags: ListFlags): Promise<void> {
  using chosen = await openChosenTarget(flags, 'from');
  const { entries, complete } = await listBackups(chosen.target);
  for (const warning of clockWarnings(complete, Date.now())) say(warning);
  if (flags.json) {
    await printJson(entries.map(({ id, state, problem, manifest }) => ({ id, state, problem, ...manifest })));
  } else if (entries.length === 0) {
    say(`There are no backups in ${chosen.target.url}.`);
  } else {
    const header = ['backup', 'state', 'finished', 'data', 'stored', 'MySQL', 'node', 'key'];
    await print(columns([header, ...entries.map(rowOf)]).join('\n'));
    for (const { problem } of entries) if (problem !== null) say(problem);
  }
}

function rowOf({ id, state, manifest }: BackupEntry): readonly string[] {
  if (manifest === null) return [id, state, ...Array<string>(6).fill('-')];
  const { finishedAt, dataBytes, storedBytes, mysqlVersion, node, keyId } = manifest;
  const sizes = [dataBytes, storedBytes].map(sizeText);
  return [id, state, timeText(Date.parse(finishedAt)), ...sizes, mysqlVersion, String(node), keyId ?? 'none'];
}

export async function backupPrune(flags: PruneFlags): Promise<void> {
  using chosen = await openChosenTarget(flags, 'from');
  const pruned = await interruptibly(Infinity, (signal) =>
    pruneBackups(chosen.target, chosen.key, { ...flags, signal }),
  );
  const { removed, kept, archiveFiles, bytes, warnings } = pruned;
  for (const warning of warnings) say(warning);
  const what = `${countOf(removed.length, 'backup')} and ${countOf(archiveFiles, 'file')} of the archive`;
  const lines = [
    `${flags.dryRun ? 'This would remove' : 'Removed'} ${what} (${sizeText(bytes)}).`,
    ...removed.map((id) => `  ${id}`),
    `${countOf(kept.length, 'complete backup stays', 'complete backups stay')} in ${chosen.target.url}.`,
  ];
  await report(flags.json, { ...pruned, dryRun: flags.dryRun === true }, lines.join('\n'));
}
