// Ends the workers of an applier for which STOP REPLICA would wait.

import { delay } from '../../base/async.ts';
import type { Clock } from '../../base/ports.ts';
import type { Query } from '../mysqld-admin.ts';
import { sqlErrno } from '../mysqld-admin.ts';
import { type ApplierWorker, firstOf, isDeadlocked, readLockWaits, readWorkers } from './worker-waits.ts';

/** MySQL refreshes INNODB_TRX only if nobody has read it for 100 ms. */
const POLL_MS = 120;
/** A large transaction takes longer to roll back, and the caller must not wait for that. */
const WAIT_MS_MAX = 3_000;
const ER_NO_SUCH_THREAD = 1094;

const COORDINATOR_SQL = `SELECT PROCESSLIST_ID AS id FROM performance_schema.threads
 WHERE NAME IN ('thread/sql/replica_sql', 'thread/sql/slave_sql') AND PROCESSLIST_ID IS NOT NULL`;

/**
 * Kills the coordinator, after which the workers finish what they have without sleeping. If they are deadlocked, the
 * first one is killed too. The later ones then roll back in turn, as after any error, so no gap is left.
 *
 * A worker that is killed out of turn stays in MySQL's commit queue. The later ones then wait for ever, or crash mysqld
 * when they look for deadlocks. That is risked only in an applier that was found hanging in a stop, in an unknown order.
 */
export async function endWorkers(known: readonly ApplierWorker[], query: Query, clock: Clock): Promise<void> {
  const end = clock.now() + WAIT_MS_MAX;
  for (const row of await query(COORDINATOR_SQL)) await kill(Number(row['id']), query);
  let before = firstOf(known);
  /** Once a worker has been killed, the work of the later ones is in vain. */
  let hasKilled = false;
  while (clock.now() < end) {
    await delay(clock, POLL_MS);
    const workers = await readWorkers(query, known);
    const first = firstOf(workers) ?? workers[0];
    if (first === undefined) return;
    const standsStill = first.thread === before?.thread && first.gtid === before.gtid;
    before = first;
    if (standsStill && (hasKilled || isDeadlocked(workers, await readLockWaits(query)))) {
      await kill(first.connection, query);
      hasKilled = true;
    }
  }
}

async function kill(connection: number, query: Query): Promise<void> {
  await query(`KILL ${connection}`).catch((error: unknown) => {
    if (sqlErrno(error) !== ER_NO_SUCH_THREAD) throw error;
  });
}
