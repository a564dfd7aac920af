// Makes a node follow the transactions that an operator has skipped.

import { ruleHolds } from '../../base/rules.ts';
import { GtidSet } from '../../mysql/gtid/gtid-set.ts';
import type { AgentContext } from '../shared/context.ts';
import { MysqldUnsafeError, NeedsRepairError, RetryLaterError } from '../shared/errors.ts';

const STOP_MS_MAX = 30_000;

/**
 * Follows the operator's decision to skip transactions (`phxsql skip-transaction`). The dump server sends an empty
 * transaction for each, so gtid_executed cannot tell a node that skipped one from the former master, which has its
 * changes. A file in the data directory therefore lists the skipped transactions that this data does not contain. A
 * node that has executed any other skipped transaction is re-cloned.
 *
 * If there are new skips, replication is left stopped, so that the caller attaches it again with a fresh relay log.
 * @throws NeedsRepairError, RetryLaterError, MysqldUnsafeError
 */
export async function followSkips({ server, admin, watch, log }: AgentContext, skipped: string): Promise<void> {
  const known = GtidSet.parse(await server.skipped.load());
  const fresh = GtidSet.parse(skipped).subtract(known);
  if (fresh.isEmpty) return;
  await admin.work(['STOP REPLICA'], STOP_MS_MAX).catch((error: unknown) => {
    throw new MysqldUnsafeError('replication does not stop', error);
  });
  const probe = await watch.probeNow();
  if (probe === null) throw new RetryLaterError('mysqld does not answer');
  const executed = fresh.intersect(GtidSet.parse(probe.gtidExecuted));
  if (!executed.isEmpty && ruleHolds('skipped-changes-are-removed')) {
    const reason = `this node's data has the changes of ${executed}, which the cluster has skipped`;
    throw new NeedsRepairError(reason, { kind: 'holdsSkipped' });
  }
  await server.skipped.save(known.union(fresh).toString());
  log.event('applier', "skipping transactions at an operator's request", { gtids: fresh.toString() });
}

/** The log has skipped a transaction that followSkips has not dealt with yet. */
export function hasNewSkips({ server, views }: Pick<AgentContext, 'server' | 'views'>): boolean {
  const skipped = views.view?.skipped ?? '';
  if (skipped === '' || skipped === server.skipped.gtids) return false;
  return !GtidSet.parse(skipped).isSubsetOf(GtidSet.parse(server.skipped.gtids));
}
