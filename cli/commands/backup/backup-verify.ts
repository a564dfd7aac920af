/** Runs `phxsql backup verify`. */

import { planRestore } from '../../../backup/restore/plan.ts';
import type { ReplayProof } from '../../../backup/restore/replay-proof.ts';
import type { TableProblem } from '../../../backup/restore/table-sums.ts';
import { verifyBackup } from '../../../backup/restore/verify.ts';
import { tablesOf } from '../../../base/check/fault.ts';
import { scratchFolder } from '../../../base/system/disk-space.ts';
import { oneLine } from '../../../base/text/one-line.ts';
import { countOf } from '../../../base/text/wording.ts';
import { findMysqld } from '../../../config/install/mysql-provision.ts';
import { encryptedText, KEYRING_ADVICE } from '../../../mysqld/objects/encrypted-tables.ts';
import { print, printJson, say } from '../../output.ts';
import { openChosenTarget, type TargetFlags } from './chosen-target.ts';
import { watching } from './watched.ts';

export type BackupVerifyFlags = TargetFlags &
  Readonly<{ backup?: string; scratch?: string; compare?: boolean; acceptWrongData?: boolean; json?: true }>;

/** Exits with 1 if a table is damaged, or if a replay gives it other contents than the cluster had, for no known fault. */
export async function backupVerify(flags: BackupVerifyFlags): Promise<void> {
  using chosen = await openChosenTarget(flags, 'from');
  const scratch = flags.scratch ?? scratchFolder();
  const { id, wrongTables, replayed, tables, problems, encrypted, proof } = await watching(
    'The check was interrupted.',
    async (watched) => {
      const { backup: backupId, acceptWrongData } = flags;
      const plan = await planRestore({ ...chosen, stop: { kind: 'end' }, backupId, acceptWrongData }, watched);
      const install = await findMysqld({ env: process.env, progress: say });
      const verified = await verifyBackup(plan, install, scratch, watched, flags.compare);
      return { id: plan.backup.manifest.id, wrongTables: tablesOf(plan.faults), ...verified };
    },
  );
  const { transactions, gtidSet } = replayed;
  const restored = `Backup ${id} and ${countOf(transactions, 'archived transaction')} were restored`;
  const lines =
    problems.length === 0
      ? [`${restored}, and all ${tables} tables are intact.`]
      : [`${restored}, but ${countOf(problems.length, 'table is', 'tables are')} damaged:`, ...problems.map(lineOf)];
  if (flags.json)
    await printJson({ backup: id, transactions, gtidSet, tables, problems, encrypted, wrongTables, comparison: proof });
  else await print([...lines, ...proofLines(id, proof)].join('\n'));
  if (encrypted.length > 0) say(`warning: the restored data has ${encryptedText(encrypted)}. ${KEYRING_ADVICE}`);
  if (problems.length + proof.differences.length > 0) process.exitCode = 1;
}

const lineOf = ({ table, problem }: TableProblem): string => `  ${oneLine(`${table}: ${problem}`)}`;

function proofLines(id: string, proof: ReplayProof): readonly string[] {
  const { from, transactions, differences, skipped, whyNot, wrongTables, known } = proof;
  if (from === null) return [oneLine(`No replay was compared with the cluster's data. ${whyNot}`)];
  const replay = `Backup ${from} and the next ${countOf(transactions, 'archived transaction')}`;
  const left = skipped.length === 0 ? [] : ['These tables could not be compared:', ...skipped.map(lineOf)];
  const expected =
    known.length === 0
      ? []
      : [
          'These tables differ as the nodes did at that time. A restore that would have this fault is refused:',
          ...known.map(lineOf),
        ];
  if (differences.length === 0) {
    const but = known.length === 0 ? '' : ', apart from a known fault';
    return [`${replay} give the same tables as backup ${id}${but}.`, ...expected, ...left];
  }
  return [
    `${replay} give other tables than the cluster had at backup ${id}:`,
    ...differences.map(lineOf),
    ...expected,
    ...left,
    `A restore to a time between these backups may be wrong in those tables. One from backup ${id} is not affected.`,
    ...(wrongTables.length === 0
      ? []
      : [oneLine(`The nodes differed in ${wrongTables.join(', ')} at that time, which may have the same cause.`)]),
    'Run `phxsql verify` to see whether the nodes differ too. docs/LIMITS.md lists what MySQL replays wrongly.',
  ];
}
