/*
 * Deals with binlog files that somebody has deleted, as people do when a disk fills up. The replicated log has every
 * acknowledged commit, so the node needs no clone (docs/SAFETY.md, I6).
 */

import { reasonOf } from '../../base/errors.ts';
import { GtidSet } from '../../mysql/gtid/gtid-set.ts';
import type { Row } from '../../mysqld/mysqld-admin.ts';
import type { BinlogFileState } from '../../mysqld/mysqld-server.ts';
import { FRESH_FILE } from '../mysqld/replica-channel.ts';
import type { AgentContext, TaskContext } from '../shared/context.ts';
import { MysqldUnsafeError, NeedsRepairError, RetryLaterError } from '../shared/errors.ts';

const BARRIER_MS_MAX = 3_000;
const STATEMENT_MS_MAX = 5_000;

/**
 * Runs while mysqld is dead. Old files that are gone are removed from the index. If the newest file or the index is
 * gone, the rest is discarded like the binlog of an unsynced master (unsynced-master.ts).
 */
export async function recoverDeletedBinlog(context: AgentContext): Promise<void> {
  const { server, log } = context;
  const { binlog } = server;
  if (!(await binlog.deletions.isEndLost())) {
    const files = await binlog.deletions.pruneIndex();
    if (files > 0) log.event('recovery', 'removed deleted binlog files from the binlog index', { files });
    return;
  }
  const objection = await binlog.deletions.objectionToStart();
  if (objection !== null) throw new NeedsRepairError(objection, { kind: 'unusableBinlog' });
  // An unsynced master's binlog holds only its own transactions, and its last commit has been noted already.
  if (!(await binlog.isUnsynced())) await server.lastCommit?.note(await uuidsInLog(context));
  const serverUuid = binlog.freshUuid();
  await binlog.discard(serverUuid);
  log.event('recovery', 'the binlog was deleted, so mysqld starts from its data and the log', { serverUuid });
}

/** A logging replica and the master of a standby write the GTIDs of other servers to their binlog. */
async function uuidsInLog({ options }: AgentContext): Promise<readonly string[]> {
  const { gtidSet } = await options.client.barrier(BARRIER_MS_MAX).catch((error: unknown) => {
    throw new RetryLaterError(`the binlog was deleted; waiting for a majority: ${reasonOf(error)}`);
  });
  return GtidSet.parse(gtidSet).sids();
}

/**
 * Makes a running mysqld begin a new binlog file if its current one or the index was deleted, because sync cannot attach
 * to a deleted file.
 *
 * This must come before any other rotation, which would end a mysqld that has lost its guard
 * (mysqld/host/files/binlog-guard.ts). The guard keeps only the numbers that sync has acknowledged, so a replica can still use
 * one twice. mysqld is then condemned, and this throws MysqldUnsafeError. `known` is the result of guardCurrentFile, if
 * the caller has just asked for it.
 */
export async function replaceDeletedBinlog(
  { server, admin, watch, log }: TaskContext,
  connection: 'work' | 'runInBackground' = 'work',
  known?: BinlogFileState,
): Promise<void> {
  const { deletions } = server.binlog;
  const state = known ?? (await deletions.guardCurrentFile(watch.pid));
  if (state === 'present') return;
  if (state === 'renumbered') {
    const reason = 'the binlog was deleted and mysqld has reused a file number';
    log.event('recovery', `restarting mysqld: ${reason}`, {});
    watch.condemn();
    throw new MysqldUnsafeError(reason);
  }
  // mysqld answers from the index file that it has open, even if that was deleted. It does not answer during a rotation.
  const listFiles = (): Promise<readonly (readonly Row[])[]> =>
    admin[connection](['SHOW BINARY LOGS'], STATEMENT_MS_MAX);
  const [rows = []] = await listFiles();
  const names = rows.map((row) => String(row['Log_name']));
  await deletions.restoreNames(names, listFiles);
  await admin[connection](FRESH_FILE, STATEMENT_MS_MAX);
  log.event('recovery', 'the binlog was deleted while mysqld ran, so mysqld has begun a new file', {
    after: names.at(-1),
  });
}
