/** Copies a snapshot's MySQL files, without those that tie the data to its cluster. The snapshot is only read. */
import { constants } from 'node:fs';
import { chmod, copyFile, lstat, mkdir, readdir, stat } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import type { Watched } from '../../backup/progress.ts';
import { WORKING_BYTES } from '../../backup/restore/rebuild.ts';
import { recoverWithBinlog } from '../../backup/scratch-server.ts';
import { PhxError } from '../../base/errors.ts';
import { requireFreeDisk } from '../../base/system/disk-space.ts';
import { exists } from '../../base/system/durable-file.ts';
import { readBinlogIndex } from '../../mysqld/host/files/binlog-files.ts';
import { nodePaths } from '../../mysqld/host/files/node-paths.ts';
import { syncTree } from '../../mysqld/host/offline/datadir.ts';
import { type FoundData, isOfUnsyncedMaster } from './find-data.ts';

const FILE_MODE = 0o640;

/** MySQL encodes a dot in a schema's name, so these cannot match the folder of a schema. */
const FOLDERS_LEFT_OUT = /^(binlog\.\+\d+|lost\+found)$/;
const FILES_LEFT_OUT: readonly RegExp[] = [
  // The server's identity, its keys and its persisted settings.
  /^(auto\.cnf|mysqld-auto\.cnf|[^/]+\.pem)$/,
  // The binlogs, and the relay logs of all channels.
  /^(binlog|relay(-[^/]+)?)\.(\d+|index|~rec~)[^/]*(?<!\.ib[du])$/,
  // The agent's notes about the old cluster, and those in a folder that was set aside.
  /^(phxsql_[^/]+(?<!\.ib[du])|REASON|DISPOSABLE)$/,
  // MySQL makes these anew at each start.
  /^(ibtmp1|#innodb_temp\/.+)$/,
];

/** `path` is relative to the data directory. */
type Entry = Readonly<{ path: string; isFolder: boolean; bytes: number; changedMs: number }>;

/**
 * Creates `target`, which the caller has to remove after a failure. Files are reflinks where the file system has them.
 * @throws PhxError DISK_TOO_SMALL, MYSQL_UNSUITABLE
 */
export async function copyFiles(data: FoundData, target: string, { signal, onProgress }: Watched): Promise<void> {
  const { datadir } = data;
  const binlog = await binlogForRecovery(data);
  const entries = await entriesOf(datadir, binlog);
  const totalBytes = entries.reduce((sum, { bytes }) => sum + bytes, 0);
  await requireFreeDisk(target, totalBytes + WORKING_BYTES, 'the copy of the data');
  await mkdir(target, { mode: 0o700 });
  let doneBytes = 0;
  for (const { path, isFolder, bytes } of entries) {
    signal?.throwIfAborted();
    onProgress?.({ stage: `copying ${datadir}`, doneBytes, totalBytes });
    if (isFolder) await mkdir(join(target, path), { mode: 0o700 });
    else {
      await copyFile(join(datadir, path), join(target, path), constants.COPYFILE_FICLONE);
      // The snapshot's files may be read-only.
      await chmod(join(target, path), FILE_MODE);
    }
    doneBytes += bytes;
  }
  // A server in a container or on another host is not among this machine's processes.
  if (!isDeepStrictEqual(entries, await entriesOf(datadir, binlog))) {
    throw new PhxError('MYSQL_UNSUITABLE', `Cannot use ${datadir}: its files changed while they were copied.`, {
      hint: 'Stop the server that uses them, or name a snapshot of them instead.',
    });
  }
  if (binlog !== null) await recoverWithBinlog(target, binlog);
  await syncTree(target);
}

/**
 * Returns the name of the newest binlog, from which MySQL learns which of its last transactions were committed. An
 * unsynced master's must not be used (agent/recovery/unsynced-master.ts), nor one whose end the cluster has rejected.
 * Without a binlog, MySQL rolls back what InnoDB has not committed.
 */
async function binlogForRecovery(data: FoundData): Promise<string | null> {
  const { datadir, nodeDir } = data;
  const { binlogIndex, truncationPlan } = nodePaths(nodeDir ?? '');
  if (isOfUnsyncedMaster(data)) return null;
  if (nodeDir !== null && (await exists(truncationPlan))) return null;
  const line = (await readBinlogIndex(join(datadir, basename(binlogIndex)))).lines.at(-1);
  if (line === undefined) return null;
  // The index may hold a path into the original.
  const name = basename(line);
  const file = await stat(join(datadir, name)).catch(() => null);
  return file !== null && file.size > 0 ? name : null;
}

/** A folder comes before its contents. */
async function entriesOf(datadir: string, binlog: string | null, folder = ''): Promise<readonly Entry[]> {
  const found: (readonly Entry[])[] = [];
  for (const name of (await readdir(join(datadir, folder))).sort()) {
    const path = join(folder, name);
    if (FOLDERS_LEFT_OUT.test(path)) continue;
    const file = await lstat(join(datadir, path));
    if (file.isDirectory()) {
      found.push([{ path, isFolder: true, bytes: 0, changedMs: 0 }], await entriesOf(datadir, binlog, path));
    } else if (path !== binlog && FILES_LEFT_OUT.some((pattern) => pattern.test(path))) continue;
    else if (file.isFile()) found.push([{ path, isFolder: false, bytes: file.size, changedMs: file.mtimeMs }]);
    else if (file.isSymbolicLink()) {
      throw new PhxError(
        'MYSQL_UNSUITABLE',
        `Cannot use ${datadir}: ${path} is a link, which may lead to the original.`,
        {
          hint: 'Put what it stands for in its place, from the same snapshot.',
        },
      );
    }
  }
  return found.flat();
}
