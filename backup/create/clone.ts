/** Has a node's running mysqld CLONE its own or a replica's data into a scratch directory. */

import { readdir, rm, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { agentLogin } from '../../base/accounts.ts';
import { delay } from '../../base/async.ts';
import { PhxError, reasonOf } from '../../base/errors.ts';
import type { MysqlInstall } from '../../base/mysql-install.ts';
import { freeDiskBytes } from '../../base/system/disk-space.ts';
import { systemClock } from '../../base/system/system-clock.ts';
import { sizeText } from '../../base/text/wording.ts';
import type { NodeAddress, Security } from '../../base/topology.ts';
import { endCopies } from '../../mysqld/clone/end-copies.ts';
import { cloneInstance, loginAtDonor } from '../../mysqld/host/clone/clone-instance.ts';
import { progressOf } from '../../mysqld/host/clone/local-clone.ts';
import { AdminConnection } from '../../mysqld/host/connections/admin-connection.ts';
import { nodePaths } from '../../mysqld/host/files/node-paths.ts';
import type { Query, Row } from '../../mysqld/mysqld-admin.ts';
import { encryptedText, findEncrypted, KEYRING_ADVICE } from '../../mysqld/objects/encrypted-tables.ts';
import { UNLOGGED_SETTINGS_SQL, unloggedSettingsIn } from '../../mysqld/settings/statement-settings.ts';
import { sqlText } from '../../mysqld/sql-text.ts';
import type { Manifest } from '../manifest.ts';
import type { Watched } from '../progress.ts';
import { type ReplaySettings, replaySettingsOf } from '../replay-settings.ts';
import { systemZoneOf } from '../system-zone.ts';
import type { BackupDonor } from './donor.ts';
import { connectBoth } from './room.ts';

const STATEMENT_MS_MAX = 30_000;
/** In effect there is no limit. A clone that hangs is noticed by its lack of progress. */
const CLONE_MS_MAX = 7 * 86_400_000;
const STALLED_MS_MAX = 600_000;
const POLL_MS = 500;
/** The copy may share a disk with the node, which must not run out of space because of a backup. */
const RESERVE_BYTES = 1024 * 1024 * 1024;

const SETTINGS_SQL = `SELECT @@lower_case_table_names AS names, @@innodb_page_size AS page,
  @@innodb_data_file_path AS files, @@clone_max_data_bandwidth AS bandwidth`;
const PROGRESS_SQL = `SELECT STAGE AS stage, STATE AS state, ESTIMATE AS estimate, DATA AS data
  FROM performance_schema.clone_progress`;

/** The running node on this machine whose mysqld makes the copy, and the node whose data it copies. */
export type BackupSource = Readonly<{
  cluster: string;
  self: NodeAddress;
  /** The address at which the node's own components answer. */
  local: string;
  dataDir: string;
  security: Security;
  install: MysqlInstall;
  donor: BackupDonor;
}>;

export type CloneOptions = Watched &
  Readonly<{ source: BackupSource; datadir: string; maxMiBPerS?: number | undefined }>;

/**
 * Returns the settings that are needed to open the copy. The caller holds the node's backup lock, so a copy that is
 * still running or lies at `datadir` was left by a command that was killed, and is removed.
 */
export async function cloneData(
  options: CloneOptions,
): Promise<Pick<Manifest, 'settings' | 'needsKeyring' | 'systemZone'> & ReplaySettings> {
  const { source, datadir, maxMiBPerS = 0, signal, say } = options;
  const login = { socket: nodePaths(source.dataDir).socket, ...agentLogin(source.security) };
  const work = new AdminConnection(login, systemClock);
  const watch = new AdminConnection(login, systemClock);
  const ask: Query = async (sql) => (await watch.run([sql], STATEMENT_MS_MAX))[0] ?? [];
  const ended = new AbortController();
  let isCloning = false;
  let before: Row | undefined;
  let giveRoomBack = async (): Promise<void> => {};
  try {
    giveRoomBack = await connectBoth(watch, work);
    await endCopies(ask, systemClock);
    await rm(datadir, { recursive: true, force: true });
    const dataBytes = await tablespaceBytes(nodePaths(source.dataDir).datadir);
    await requireRoom(datadir, dataBytes);
    // The warning comes first, because encrypted tables can make the later steps fail. The query looks at every file.
    const encrypted = await findEncrypted(async (sql) => (await watch.run([sql], STALLED_MS_MAX)).flat());
    if (encrypted.length > 0) say?.(`warning: the cluster has ${encryptedText(encrypted)}. ${KEYRING_ADVICE}`);
    [before] = await ask(SETTINGS_SQL);
    const unlogged = unloggedSettingsIn(await ask(UNLOGGED_SETTINGS_SQL));
    const systemZone = await systemZoneOf(ask);
    await ask(`SET GLOBAL clone_max_data_bandwidth = ${Math.ceil(maxMiBPerS)}`);
    signal?.throwIfAborted();
    isCloning = true;
    const clone = runClone(work, options, ended.signal).finally(() => (isCloning = false));
    await follow(clone, ask, dataBytes, options);
    const settings = {
      lower_case_table_names: String(before?.['names']),
      innodb_page_size: String(before?.['page']),
      innodb_data_file_path: String(before?.['files']),
    };
    return { settings, needsKeyring: encrypted.length > 0, systemZone, ...replaySettingsOf(unlogged) };
  } catch (error) {
    ended.abort();
    await endCopies(ask, systemClock, () => isCloning).catch(() => {});
    if (signal?.aborted || (error instanceof PhxError && error.code === 'DISK_TOO_SMALL')) throw error;
    // The cause is left out, because it holds the statement and so the password.
    throw new PhxError('MYSQL_DOWN', `Cannot copy the data of node ${source.donor.node}: ${reasonOf(error)}`, {
      hint: reasonOf(error).includes('Too many connections')
        ? 'Clients have used up max_connections. Raise it with `phxsql config set max_connections=N`, and try again.'
        : 'A restart, a change of role or another CLONE of that node ends a backup. Check `phxsql status`, and try again.',
    });
  } finally {
    if (before !== undefined) {
      await ask(`SET GLOBAL clone_max_data_bandwidth = ${Number(before['bandwidth'])}`).catch(() => {});
    }
    await giveRoomBack().catch(() => {});
    work.destroy();
    watch.destroy();
  }
}

/** It begins no statement after `ended`, because a CLONE that nobody kills would leave its copy behind. */
async function runClone(work: AdminConnection, { source, datadir }: CloneOptions, ended: AbortSignal): Promise<void> {
  const { donor } = source;
  if (donor.node === source.self.id) {
    await work.run([`CLONE LOCAL DATA DIRECTORY = ${sqlText(datadir)}`], CLONE_MS_MAX);
    return;
  }
  const login = await loginAtDonor(donor, source.security);
  const run = async (sql: string, isTheCopy: boolean): Promise<void> => {
    ended.throwIfAborted();
    await work.run([sql], isTheCopy ? CLONE_MS_MAX : STATEMENT_MS_MAX);
  };
  await cloneInstance(login, run, datadir);
}

/** Reports the progress until `clone` ends. Throws if it has to be ended. */
async function follow(clone: Promise<void>, ask: Query, dataBytes: number, options: CloneOptions): Promise<void> {
  const { source, datadir, signal, onProgress } = options;
  const ended = clone.then(() => true);
  const stage = `copying node ${source.donor.node}`;
  let last = { doneBytes: 0, at: systemClock.now() };
  onProgress?.({ stage, doneBytes: 0, totalBytes: dataBytes });
  while (!(await Promise.race([ended, delay(systemClock, POLL_MS, signal)]))) {
    const { doneBytes = 0, estimateBytes = 0 } = progressOf(await ask(PROGRESS_SQL)) ?? {};
    onProgress?.({ stage, doneBytes, totalBytes: Math.max(estimateBytes || dataBytes, doneBytes) });
    if (doneBytes !== last.doneBytes) last = { doneBytes, at: systemClock.now() };
    if (systemClock.now() - last.at > STALLED_MS_MAX) {
      throw new PhxError('TIMEOUT', `CLONE has made no progress for ${STALLED_MS_MAX / 60_000} minutes.`);
    }
    await requireRoom(datadir, 0);
  }
}

async function requireRoom(datadir: string, copyBytes: number): Promise<void> {
  const free = await freeDiskBytes(datadir);
  if (free >= copyBytes + RESERVE_BYTES) return;
  const needs = `${copyBytes === 0 ? '' : `needs ${sizeText(copyBytes)} and `}must leave ${sizeText(RESERVE_BYTES)} free`;
  throw new PhxError('DISK_TOO_SMALL', `The copy in ${datadir} ${needs}, but the disk has ${sizeText(free)} left.`, {
    hint: 'Name a directory on a larger disk with --scratch.',
  });
}

/** The size of what CLONE copies, which is everything except the logs. */
async function tablespaceBytes(datadir: string): Promise<number> {
  let bytes = 0;
  for (const name of await readdir(datadir, { recursive: true })) {
    if (!/\.ib[du]$|^(ibdata|undo_)\d+$/.test(name)) continue;
    // A table may be dropped meanwhile.
    bytes += (await stat(join(datadir, name)).catch(() => null))?.size ?? 0;
  }
  return bytes;
}
