// Ends the workers of an applier for which STOP REPLICA would wait.

import { delay } from '../../base/async.ts';
import type { Clock } from '../../base/ports.ts';
import type { Query } from '../accounts/accounts.ts';
import { sqlErrno } from '../mysqld-admin.ts';
import { readWorkers, type Worker } from './worker-waits.ts';

const POLL_MS = 50;
/** A large transaction takes longer to roll back, and the caller must not wait for that. */
const WAIT_MS_MAX = 3_000;
const ER_NO_SUCH_THREAD = 1094;

/**
 * Kills the first of `workers`, which are in commit order. The later ones then roll back in turn, as after any error, so
 * no gap is left. One that does not is killed once all earlier ones have ended.
 *
 * A worker that is killed out of turn stays in MySQL's commit queue. The later ones then wait for ever, or crash mysqld
 * when they look for deadlocks. That is risked only in an applier that already hangs in a stop, whose order is unknown.
 */
export async function endWorkers(workers: readonly Worker[], query: Query, clock: Clock): Promise<void> {
  const end = clock.now() + WAIT_MS_MAX;
  let left = workers.filter(({ gtid, isRunning }) => gtid !== '' || !isRunning).map(({ connection }) => connection);
  let [firstBefore] = left;
  while (left.length > 0 && clock.now() < end) {
    if (left[0] === firstBefore) {
      await query(`KILL ${firstBefore}`).catch((error: unknown) => {
        if (sqlErrno(error) !== ER_NO_SUCH_THREAD) throw error;
      });
    }
    [firstBefore] = left;
    await delay(clock, POLL_MS);
    const alive = new Set((await readWorkers(query)).map(({ connection }) => connection));
    left = left.filter((connection) => alive.has(connection));
  }
}
