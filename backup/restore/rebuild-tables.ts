/** Builds a data directory in which only some tables can be read, from only those pieces of a backup that they need. */

import { constants, cp, rm } from 'node:fs/promises';
import { PhxError, reasonOf } from '../../base/errors.ts';
import type { MysqlInstall } from '../../base/mysql-install.ts';
import { requireFreeDisk } from '../../base/system/disk-space.ts';
import { countOf, sentence, sizeText } from '../../base/text/wording.ts';
import type { OfflineServer } from '../../mysqld/host/offline/offline-server.ts';
import { type Replayed, replayArchive } from '../archive/replay.ts';
import { quotedTable, type TableName } from '../archive/table-names.ts';
import { bytesIn, downloadFiles } from '../download.ts';
import type { Watched } from '../progress.ts';
import { stopwordTables, valuesIn } from '../replay-settings.ts';
import { type DataCopy, dataArgs, startScratchServer } from '../scratch-server.ts';
import { findNeeded, isSystemFile, type Needed } from './needed-files.ts';
import { requireMysqlFor } from './needed-mysql.ts';
import { type RestorePlan, withOtherBackupHint } from './plan.ts';
import { rebuildData, WORKING_BYTES } from './rebuild.ts';

/** `wholeBackupReason` says why the whole backup had to be restored. It is null if that was not necessary. */
export type RebuiltTables = Replayed & Readonly<{ wholeBackupReason: string | null }>;

/** Like rebuildData, to which it falls back after any doubt or error. Tables that are not `wanted` must not be read. */
export async function rebuildTables(
  plan: RestorePlan,
  wanted: readonly TableName[],
  install: MysqlInstall,
  datadir: string,
  watched: Watched,
): Promise<RebuiltTables> {
  requireMysqlFor(plan.replay, install);
  try {
    const copy = { ...plan.backup.manifest, install, datadir };
    return { ...(await rebuildOnly(plan, wanted, copy, watched)), wholeBackupReason: null };
  } catch (error) {
    // The whole backup needs a damaged file too.
    const isDamage = error instanceof PhxError && error.code === 'STORE_CORRUPT';
    if (isDamage || watched.signal?.aborted) throw withOtherBackupHint(error);
    const wholeBackupReason = reasonOf(error);
    watched.say?.(sentence(`The whole backup has to be restored: ${wholeBackupReason}`));
    await rm(datadir, { recursive: true, force: true });
    return { ...(await rebuildData(plan, install, datadir, watched)), wholeBackupReason };
  }
}

async function rebuildOnly(
  { backup, replay }: RestorePlan,
  wanted: readonly TableName[],
  copy: DataCopy,
  watched: Watched,
): Promise<Replayed> {
  const { manifest, contents } = backup;
  const { install, datadir } = copy;
  const { signal, say = () => {} } = watched;
  if (install.version !== manifest.mysqlVersion) {
    throw new PhxError('MYSQL_UNSUITABLE', `MySQL ${install.version} upgrades the tables of ${manifest.mysqlVersion}`);
  }
  const requireOnlyRows = (tables: readonly TableName[]): void => {
    const doubt = replay.statements.doubtAbout(tables);
    if (doubt !== null) throw new PhxError('CONFIG_INVALID', doubt);
  };
  const named = [
    ...wanted,
    ...[valuesIn(manifest), ...replay.settings.map(({ values }) => values)].flatMap(stopwordTables),
  ];
  requireOnlyRows(named);

  const system = contents.files.filter(({ path }) => isSystemFile(path));
  await requireFreeDisk(datadir, 2 * bytesIn(system) + WORKING_BYTES, "two copies of MySQL's own files");
  say(`Unpacking MySQL's own files from backup ${manifest.id} (${sizeText(bytesIn(system))}).`);
  await downloadFiles(backup, system, datadir, watched);
  const { tables, parents, children, paths } = await askDictionary(copy, named);
  requireOnlyRows(parents);

  const files = contents.files.filter(({ path }) => paths.has(path) && !isSystemFile(path));
  await requireFreeDisk(datadir, bytesIn(files) + WORKING_BYTES, 'the restored tables');
  say(`Unpacking ${countOf(tables.length, 'table')} (${sizeText(bytesIn(files))} of ${sizeText(manifest.dataBytes)}).`);
  await downloadFiles(backup, files, datadir, watched);

  const beforeReplay = async (server: OfflineServer): Promise<void> => {
    // A change of a parent reaches its children. InnoDB crashes if their FULLTEXT indexes are missing, and refuses the
    // change if their outdated rows came along in a shared tablespace.
    await server.query('SET foreign_key_checks = 0');
    for (const child of children) await server.query(`DROP TABLE ${quotedTable(child)}`);
    // This fails if a tablespace was overlooked.
    for (const table of tables) await server.query(`SELECT 1 FROM ${quotedTable(table)} LIMIT 1`);
  };
  for (const note of replay.notes) say(note);
  const args = dataArgs(manifest);
  // If a name was mistyped, no table was found, and an empty filter would let everything through.
  const onlyTables = tables.length > 0 ? tables : wanted;
  return await replayArchive(replay, { install, datadir, args, say, signal, beforeReplay, onlyTables });
}

/**
 * It works on a copy, because InnoDB discards the undo records and buffered changes of a table whose file is missing.
 * If that file came later, it would keep the rows of a transaction that was still being rolled back.
 */
async function askDictionary(original: DataCopy, wanted: readonly TableName[]): Promise<Needed> {
  const datadir = `${original.datadir}-dictionary`;
  try {
    await cp(original.datadir, datadir, { recursive: true, mode: constants.COPYFILE_FICLONE });
    const server = await startScratchServer({ ...original, datadir }, 'unlogged', true);
    return await findNeeded((sql) => server.query(sql), wanted).finally(() => server.kill());
  } finally {
    await rm(datadir, { recursive: true, force: true });
  }
}
