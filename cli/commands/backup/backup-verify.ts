/** Runs `phxsql backup verify`. */
import { planRestore } from '../../../backup/restore/plan.ts';
import { verifyBackup } from '../../../backup/restore/verify.ts';
import { scratchFolder } from '../../../base/system/disk-space.ts';
import { oneLine } from '../../../base/text/one-line.ts';
import { countOf } from '../../../base/text/wording.ts';
import { encryptedText, KEYRING_ADVICE } from '../../../mysqld/objects/encrypted-tables.ts';
import { findMysqld } from '../../../node/install/mysql-provision.ts';
import { print, printJson, say } from '../../output.ts';
import { openChosenTarget, type TargetFlags } from './chosen-target.ts';
import { watching } from './watched.ts';

export type BackupVerifyFlags = TargetFlags & Readonly<{ backup?: string; scratch?: string; json?: true }>;

/** Exits with 1 if a table is damaged. */
export async function backupVerify(flags: BackupVerifyFlags): Promise<void> {
  using chosen = await openChosenTarget(flags, 'from');
  const scratch = flags.scratch ?? scratchFolder();
  const { id, replayed, tables, problems, encrypted } = await watching(
    'The check was interrupted.',
    async (watched) => {
      const plan = await planRestore({ ...chosen, stop: { kind: 'end' }, backupId: flags.backup }, watched);
      const install = await findMysqld({ env: process.env, progress: say });
      return { id: plan.backup.manifest.id, ...(await verifyBackup(plan, install, scratch, watched)) };
    },
  );
  const { transactions, gtidSet } = replayed;
  const restored = `Backup ${id} and ${countOf(transactions, 'archived transaction')} were restored`;
  const lines =
    problems.length === 0
      ? [`${restored}, and all ${tables} tables are intact.`]
      : [
          `${restored}, but ${countOf(problems.length, 'table is', 'tables are')} damaged:`,
          ...problems.map(({ table, problem }) => `  ${oneLine(`${table}: ${problem}`)}`),
        ];
  if (flags.json) await printJson({ backup: id, transactions, gtidSet, tables, problems, encrypted });
  else await print(lines.join('\n'));
  if (encrypted.length > 0) say(`warning: the restored data has ${encryptedText(encrypted)}. ${KEYRING_ADVICE}`);
  if (problems.length > 0) process.exitCode = 1;
}
