/** Runs `phxsql backup list` and `phxsql backup prune`. */

import { readFaults } from '../../../backup/archive/fault-files.ts';
import { type Archive, forComparing } from '../../../backup/archive/files.ts';
import { type BackupEntry, listBackups } from '../../../backup/catalog.ts';
import { faultsInBackup, newestRecord } from '../../../backup/faults.ts';
import { pruneBackups } from '../../../backup/prune.ts';
import { clockWarnings } from '../../../backup/wrong-clock.ts';
import { type Fault, tablesOf, tablesText } from '../../../base/check/fault.ts';
import { PhxError } from '../../../base/errors.ts';
import { countOf, sizeText, timeText } from '../../../base/text/wording.ts';
import { interruptibly } from '../../interruption.ts';
import { print, printJson, report, say } from '../../output.ts';
import { columns } from '../../status-text.ts';
import { openChosenTarget, type TargetFlags } from './chosen-target.ts';

export type ListFlags = TargetFlags & Readonly<{ json?: true }>;
export type PruneFlags = ListFlags & Readonly<{ keep?: number; keepDays?: number; dryRun?: true }>;

export async function backupList(flags: ListFlags): Promise<void> {
  using chosen = await openChosenTarget(flags, 'from');
  const { entries: stored, complete } = await listBackups(chosen.target);
  const known = await knownFaults(chosen, stored);
  const entries = stored.map((entry) => ({
    ...entry,
    faults: entry.manifest ? faultsInBackup(known, entry.manifest) : [],
  }));
  for (const warning of clockWarnings(complete, Date.now())) say(warning);
  if (flags.json) {
    await printJson(
      entries.map(({ id, state, problem, manifest, faults }) => ({
        id,
        state,
        problem,
        wrongTables: tablesOf(faults),
        ...manifest,
      })),
    );
  } else if (entries.length === 0) {
    say(`There are no backups in ${chosen.target.url}.`);
  } else {
    const header = ['backup', 'state', 'finished', 'data', 'stored', 'MySQL', 'node', 'key'];
    await print(columns([header, ...entries.map(rowOf)]).join('\n'));
    for (const { problem } of entries) if (problem !== null) say(problem);
    for (const { id, faults } of entries.filter((entry) => entry.faults.length > 0))
      say(`Backup ${id} may hold wrong data in ${tablesText(faults)}, because its node was found to differ.`);
  }
}

/** The list needs no key, so it makes do with the manifests if it cannot read more. */
async function knownFaults(archive: Archive, entries: readonly BackupEntry[]): Promise<readonly Fault[]> {
  const records = entries.map(({ manifest }) => manifest?.faults);
  const record = await readFaults(forComparing(archive), records).catch((error: unknown) => {
    if (!(error instanceof PhxError)) throw error;
    say(
      `warning: the nodes have differed since the last backup, and more backups may hold wrong data. ${error.message}`,
    );
    return newestRecord(records);
  });
  return record?.list ?? [];
}

function rowOf({
  id,
  state,
  manifest,
  faults,
}: BackupEntry & Readonly<{ faults: readonly Fault[] }>): readonly string[] {
  if (manifest === null) return [id, state, ...Array<string>(6).fill('-')];
  const { finishedAt, dataBytes, storedBytes, mysqlVersion, node, keyId } = manifest;
  const sizes = [dataBytes, storedBytes].map(sizeText);
  const shown = state === 'complete' && faults.length > 0 ? 'wrong-data' : state;
  return [id, shown, timeText(Date.parse(finishedAt)), ...sizes, mysqlVersion, String(node), keyId ?? 'none'];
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
