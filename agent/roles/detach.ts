// Begins a promotion: asks sync to attach, closes readers, stops replication, and settles how commits are synced.

import { DETACH_STATEMENTS, FLUSH_EACH_COMMIT, FRESH_FILE } from '../mysqld/replica-channel.ts';
import { replaceDeletedBinlog } from '../recovery/deleted-binlog.ts';
import { beginPromotionStatements } from '../recovery/logging-replica.ts';
import { asUnsafe } from '../recovery/recovery.ts';
import { markUnsynced, stopSyncing } from '../recovery/unsynced-master.ts';
import type { AgentContext } from '../shared/context.ts';
import { killReadOnlySessions } from './sessions.ts';

/** This is the limit for a mysqld that shows no work. Any other gets more time (health/patience.ts). */
const STATEMENT_MS_MAX = 5_000;

/** True if a promotion would not rotate the binlog first, so that sync may attach at any moment. */
export function keepsBinlogFile({ watch }: AgentContext): boolean {
  return watch.probe?.logsReplicated !== true && watch.openedFor === 0;
}

/** mysqld is still read-only afterwards. @throws MysqldUnsafeError */
export function detach(context: AgentContext, epoch: number, isSwitchover: boolean): Promise<void> {
  return isSwitchover && keepsBinlogFile(context) ? detachOnline(context, epoch) : detachOffline(context, epoch);
}

async function detachOffline(context: AgentContext, epoch: number): Promise<void> {
  const { admin, watch } = context;
  await replaceDeletedBinlog(context).catch(asUnsafe('replace the deleted binlog'));
  if (watch.probe?.logsReplicated === true) {
    await admin.work(beginPromotionStatements(), STATEMENT_MS_MAX).catch(asUnsafe('switch semi-sync on'));
  }
  void context.expose({ attachEpoch: epoch });
  const marked = mark(context);
  const fresh = watch.openedFor === 0 ? [] : FRESH_FILE;
  await admin
    .work(['SET GLOBAL offline_mode = ON', ...DETACH_STATEMENTS, ...fresh], STATEMENT_MS_MAX)
    .catch(asUnsafe('stop replication'))
    .finally(() => marked);
  if (await marked) await stopSyncing(context);
}

/**
 * The reads of the statement-aware port go on. Nothing here rotates the binlog, so nothing waits for the check that it
 * still exists. If it does not, sync tries again until it has been replaced.
 */
async function detachOnline(context: AgentContext, epoch: number): Promise<void> {
  const { admin, server, watch } = context;
  void context.expose({ attachEpoch: epoch });
  const marked = mark(context);
  const [binlog] = await Promise.all([
    server.binlog.deletions.guardCurrentFile(watch.pid),
    killReadOnlySessions(context).then(() => admin.work(['STOP REPLICA'], STATEMENT_MS_MAX)),
  ])
    .catch(asUnsafe('stop replication'))
    .finally(() => marked);
  await replaceDeletedBinlog(context, 'work', binlog).catch(asUnsafe('replace the deleted binlog'));
  // Only a binlog without the marker must not be ahead of the redo log (docs/SCHEDULES.md 31).
  if (await marked) await stopSyncing(context);
  else await admin.work(FLUSH_EACH_COMMIT, STATEMENT_MS_MAX).catch(asUnsafe('flush the redo log'));
}

/** A standby's master syncs: the check for lost GTIDs (recovery/unlisted-commits.ts) knows only a master's own. */
function mark(context: AgentContext): Promise<boolean> {
  return context.views.view?.source ? Promise.resolve(false) : markUnsynced(context);
}
