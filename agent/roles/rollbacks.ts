// Lets a master give up its role while a statement that it has killed is still being rolled back.

import { sqlErrno } from '../../mysqld/mysqld-admin.ts';
import { asUnsafe } from '../recovery/recovery.ts';
import type { AgentContext } from '../shared/context.ts';
import { MysqldUnsafeError } from '../shared/errors.ts';
import { closeSessions, probeOf, setReadOnly } from './demotion.ts';
import type { Progress } from './progress.ts';
import { PLANNED_MS_MAX } from './sessions.ts';

const ER_LOCK_WAIT_TIMEOUT = 1205;

/** super_read_only waits for these locks. A statement that writes has the first, and a commit has the second. */
const WRITERS_SQL = `SELECT OBJECT_TYPE AS kind,
    (SELECT PROCESSLIST_ID FROM performance_schema.threads WHERE THREAD_ID = OWNER_THREAD_ID) AS id
  FROM performance_schema.metadata_locks
  WHERE OBJECT_TYPE IN ('GLOBAL', 'COMMIT') AND LOCK_TYPE = 'INTENTION_EXCLUSIVE' AND LOCK_STATUS = 'GRANTED'`;

const isBlocked = (error: unknown): boolean =>
  error instanceof MysqldUnsafeError && sqlErrno(error.cause) === ER_LOCK_WAIT_TIMEOUT;

/**
 * Ends all sessions for a switchover or a stop, and makes mysqld read-only. A rollback holds that up for as long as its
 * statement had run, which clients must not wait for. So if only killed sessions are in the way, the epoch may end
 * first, and the caller then needs `awaitRollbacks`. Those sessions have no client (I5). If one did commit, it would
 * get no ack (I3), like a commit on any deposed master.
 *
 * @throws MysqldUnsafeError
 */
export async function closeAsPlanned(context: AgentContext, readOnlyMs: number): Promise<'read-only' | 'rolling back'> {
  const killed = new Set(await closeSessions(context, PLANNED_MS_MAX, PLANNED_MS_MAX));
  try {
    await setReadOnly(context, readOnlyMs);
  } catch (error) {
    if (!isBlocked(error) || (await probeOf(context)).semiSync.waiting > 0) throw error;
    const [writers = []] = await context.admin.work([WRITERS_SQL], readOnlyMs).catch(asUnsafe('list the writers'));
    if (!writers.every(({ kind, id }) => kind === 'GLOBAL' && killed.has(Number(id)))) throw error;
    if (writers.length > 0) return 'rolling back';
    await setReadOnly(context, readOnlyMs); // The last one has just finished.
  }
  return 'read-only';
}

/**
 * Makes a former master read-only once its rollbacks have ended. `objection` returns why it must not wait any longer,
 * or null. @throws MysqldUnsafeError
 */
export async function awaitRollbacks(
  context: AgentContext,
  progress: Progress,
  objection: () => string | null = () => null,
): Promise<void> {
  context.say('waiting for MySQL to roll back a statement that was ended');
  await progress.until('the rollback', async () => {
    const reason = objection();
    if (reason !== null) throw new MysqldUnsafeError(reason);
    if ((await probeOf(context)).semiSync.waiting > 0)
      throw new MysqldUnsafeError('commits are waiting that can no longer reach the log');
    try {
      await setReadOnly(context, PLANNED_MS_MAX);
      return true;
    } catch (error) {
      if (isBlocked(error)) return false;
      throw error;
    }
  });
}
