/** Builds a data directory from a backup and the archive. Both `phxsql restore` and `phxsql backup verify` use it. */
import { initialiseArgs } from '../../agent/host/datadir/datadir.ts';
import type { MysqlInstall } from '../../base/mysql-install.ts';
import { requireFreeDisk } from '../../base/system/disk-space.ts';
import { type Replayed, replayArchive } from '../archive/replay.ts';
import { downloadBackup } from '../download.ts';
import { sizeText, type Watched } from '../progress.ts';
import { replayArgs } from '../replay-settings.ts';
import { type RestorePlan, requireMysqlFor, withOtherBackupHint } from './plan.ts';

/** Redo, undo and relay logs grow during the replay. */
const WORKING_BYTES = 512 * 1024 * 1024;

/** Creates `datadir`, which the caller has to remove after a failure. No mysqld has it open afterwards. */
export async function rebuildData(
  { backup, replay }: RestorePlan,
  install: MysqlInstall,
  datadir: string,
  watched: Watched,
): Promise<Replayed> {
  const { manifest } = backup;
  const { signal, say = () => {} } = watched;
  requireMysqlFor(manifest, install);
  await requireFreeDisk(datadir, manifest.dataBytes + WORKING_BYTES, 'the restored data');
  for (const note of replay.notes) say(note);
  say(`Unpacking backup ${manifest.id} (${sizeText(manifest.dataBytes)}).`);
  await downloadBackup(backup, datadir, watched).catch((error: unknown) => Promise.reject(withOtherBackupHint(error)));
  const args = [...initialiseArgs(manifest.settings), ...replayArgs(manifest)];
  return replayArchive(replay, { install, datadir, args, say, signal });
}
