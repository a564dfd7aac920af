/*
 * By default a master syncs neither its binlog nor its redo log at a commit, because the replicated log has every
 * acknowledged transaction. After a power cut the two files can then disagree, and mysqld would count everything in its
 * binlog as executed, with or without the rows (docs/SCHEDULES.md 9.18). A marker in the data directory says that this
 * may be so:
 *
 *   no marker ──promotion: write the marker, then stop syncing──► marker
 *       ▲                                                           │
 *       ├── mysqld lives on: sync both logs, remove the marker ─────┤
 *       └── mysqld died: new server_uuid, discard the binlog, ──────┘
 *           remove the marker
 *
 * Discarding the binlog is safe for any mysqld, so a marker that stays too long does no harm.
 */

import { withDeadline } from '../../base/async.ts';
import { reasonOf } from '../../base/errors.ts';
import { atLeast, parseMysqlVersion } from '../../base/mysql-install.ts';
import { ruleHolds } from '../../base/rules.ts';
import { FLUSH_EACH_COMMIT, FRESH_FILE } from '../mysqld/replica-channel.ts';
import type { AgentContext } from '../shared/context.ts';
import { MysqldUnsafeError } from '../shared/errors.ts';

const STATEMENT_MS_MAX = 5_000;
const MARK_MS_MAX = 2_000;

const STOP_SYNCING: readonly string[] = ['SET GLOBAL sync_binlog = 0', 'SET GLOBAL innodb_flush_log_at_trx_commit = 2'];

const RESUME_SYNCING: readonly string[] = ['SET GLOBAL sync_binlog = 1', ...FLUSH_EACH_COMMIT];

/**
 * Before 8.0.30, InnoDB prepares and commits XA transactions outside the order of the binlog, so a crash need not leave
 * a prefix of the log.
 */
export function mayRunUnsynced(mysqlVersion: string): boolean {
  const version = parseMysqlVersion(mysqlVersion);
  return version !== null && atLeast(version, [8, 0, 30]);
}

/**
 * Writes the marker for a mysqld that is being promoted, and tells whether that mysqld may stop syncing. It never
 * rejects: a master without a marker syncs each commit.
 */
export async function markUnsynced({ options, server, watch, clock, log }: AgentContext): Promise<boolean> {
  if (options.syncMaster === true) return false;
  try {
    if (ruleHolds('unsynced-master-is-marked')) {
      await withDeadline(clock, MARK_MS_MAX, 'mark the binlog as unsynced', server.binlog.markUnsynced());
    }
  } catch (error) {
    log.warn('this master will sync each commit, because it cannot be marked as unsynced', { reason: reasonOf(error) });
    return false;
  }
  watch.setUnsynced(true);
  return true;
}

/** Call this only after `markUnsynced` has allowed it. */
export async function stopSyncing({ admin }: AgentContext): Promise<void> {
  try {
    await admin.work(STOP_SYNCING, STATEMENT_MS_MAX);
  } catch (error) {
    throw new MysqldUnsafeError(`stop syncing each commit: ${reasonOf(error)}`, error);
  }
}

/**
 * Makes a read-only mysqld that ran unsynced like any other again: both of its logs are on disk, it has begun a new
 * binlog file, and the marker is gone. It does nothing for a mysqld that syncs already.
 */
export async function resumeSyncing({ admin, server, watch, clock }: AgentContext): Promise<void> {
  if (!watch.unsynced) return;
  try {
    const syncs = ruleHolds('marker-outlasts-unsynced-writes');
    if (syncs) {
      await admin.work(RESUME_SYNCING, STATEMENT_MS_MAX);
      await withDeadline(clock, STATEMENT_MS_MAX, 'sync the binlog', server.binlog.syncNewest());
    }
    await server.binlog.markSynced();
    // After a crash during a rotation only the binlog has all GTIDs (unlisted-commits.ts), so the marker goes first.
    if (syncs) await admin.work(FRESH_FILE, STATEMENT_MS_MAX);
  } catch (error) {
    throw new MysqldUnsafeError(`sync what the former master wrote: ${reasonOf(error)}`, error);
  }
  watch.setUnsynced(false);
}

/**
 * Runs before every start of mysqld, after the binlog has been compared with the log. Without a binlog, mysqld rolls
 * back what InnoDB has not committed, and takes its GTIDs from InnoDB, which keeps each with its transaction. The log
 * sends the rest. The marker decides, not the setting, which may have changed since.
 */
export async function discardUnsyncedBinlog({ server: { binlog }, say, log }: AgentContext): Promise<void> {
  if (!(await binlog.isUnsynced()) || !ruleHolds('unsynced-binlog-is-discarded')) return;
  say('discarding the binlog of a master that did not sync it');
  // The log may hold numbers of the old server_uuid that mysqld has lost. mysqld would hand them out again.
  const serverUuid = ruleHolds('lost-numbers-are-not-reused') ? binlog.freshUuid() : null;
  await binlog.discard(serverUuid);
  log.event('recovery', 'discarded the binlog of a master that did not sync it', { serverUuid });
}
