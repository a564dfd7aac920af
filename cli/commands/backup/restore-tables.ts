/** Runs `phxsql restore --table`: restores into a scratch directory, and copies tables from there into the running cluster. */
import type { Archive } from '../../../backup/archive/files.ts';
import { readHead } from '../../../backup/archive/head.ts';
import { parseSkipped, parseStopPoint } from '../../../backup/archive/stop-point.ts';
import { planRestore } from '../../../backup/restore/plan.ts';
import { withScratchTables } from '../../../backup/restore/scratch-restore.ts';
import { tablesOf } from '../../../base/check/fault.ts';
import { PhxError } from '../../../base/errors.ts';
import { scratchFolder } from '../../../base/system/disk-space.ts';
import { countOf } from '../../../base/text/wording.ts';
import { mysqlOfNode } from '../../../config/install/config-check.ts';
import { findMysqld } from '../../../config/install/mysql-provision.ts';
import { copyTables, requireFree } from '../../../migrate/copy/table-copy.ts';
import { proofLines, THE_BACKUP } from '../../../migrate/proof/proof.ts';
import { ByteSession } from '../../../migrate/shared/byte-session.ts';
import { movesOf, parseTableChoice } from '../../../migrate/shared/table-choice.ts';
import { utf8Of } from '../../../mysql/sql/token-edits.ts';
import { localConfig } from '../../local/local-config.ts';
import { report, say } from '../../output.ts';
import { DEFAULT_DIR } from '../../program-flags.ts';
import type { Where } from '../../status-source.ts';
import { openRootSession } from '../node/root-session.ts';
import { bringUpToDate } from './backup-archive.ts';
import { openChosenTarget } from './chosen-target.ts';
import type { RestoreFlags } from './restore.ts';
import { watching } from './watched.ts';

export type RestoreTablesFlags = RestoreFlags &
  Readonly<{
    table: readonly string[];
    into: string;
    scratch?: string;
    passwordFile?: string;
    acceptDifferences?: true;
  }>;

export async function restoreTables(given: RestoreTablesFlags): Promise<void> {
  const flags = { ...given, dir: given.dir ?? DEFAULT_DIR };
  const choice = parseTableChoice(flags.table, flags.into);
  const { stop, note } = parseStopPoint(flags);
  const skip = parseSkipped(flags.skipGtid);
  using chosen = await openChosenTarget(flags, 'from');
  {
    using cluster = await openRootSession(flags);
    await requireFree(cluster, movesOf(choice, choice.tables ?? []));
  }
  await archiveTheEnd(chosen, flags);
  say(note);
  const done = await watching('The restore was interrupted, and has added no table.', async (watched) => {
    const { backup: backupId, acceptWrongData } = flags;
    const plan = await planRestore({ ...chosen, stop, skip, backupId, acceptWrongData }, watched);
    const config = process.env['PHXSQL_MYSQLD'] ? null : localConfig(flags);
    const install = await (config === null
      ? findMysqld({ env: process.env, progress: say })
      : mysqlOfNode(config, say));
    return await withScratchTables(
      plan,
      (choice.tables ?? ['*']).map((name) => ({ schema: utf8Of(choice.schema), table: utf8Of(name) })),
      install,
      flags.scratch ?? scratchFolder(),
      watched,
      async (server, { gtidSet, wholeBackupReason }) => {
        using past = await ByteSession.open('the restored copy', server.login);
        return {
          backup: plan.backup.manifest.id,
          gtidSet,
          wholeBackupReason,
          wrongTables: tablesOf(plan.faults),
          ...(await copyTables(past, () => openRootSession(flags), choice, watched, flags.acceptDifferences)),
        };
      },
    );
  });
  const lines = [
    ...done.tables.map(({ from, to, rows }) => `Restored ${from} as ${to}, with ${countOf(rows, 'row')}.`),
    ...(done.leftOut.length === 0 ? [] : [`Left out: ${done.leftOut.join(', ')}.`]),
    ...done.renamedConstraints.map(({ from, to }) => `The constraint ${from} is named ${to} in the copy.`),
    ...done.warnings.map((warning) => `warning: ${warning}`),
    ...proofLines(done.comparison, THE_BACKUP),
  ];
  await report(flags.json, done, lines);
}

/** The accident may be newer than the archive. A target that is not this cluster's is used as it is. */
async function archiveTheEnd(archive: Archive, where: Where): Promise<void> {
  if ((await readHead(archive)) === null) return;
  await bringUpToDate(archive, where).catch((error: unknown) => {
    if (!(error instanceof PhxError)) throw error;
    say(`warning: the archive was not brought up to date. ${error.message}`);
  });
}
