/** Lists the client sessions that are in the middle of a write or a commit. */
import { INTERNAL_ACCOUNTS } from '../../base/accounts.ts';

/** `statement` identifies one execution, so that a stuck statement can be told from a series of quick ones. */
export type BusyWriter = Readonly<{ statement: string; phase: 'write' | 'commit' | 'lock' }>;

/** The phase for each of MySQL's thread states. MySQL compares them without regard to case. */
const PHASES: Readonly<Record<string, BusyWriter['phase']>> = {
  update: 'write',
  updating: 'write',
  'waiting for handler commit': 'commit',
  'waiting for disk space': 'commit',
  'waiting for semi-sync ack from replica': 'commit',
  'waiting for semi-sync ack from slave': 'commit',
  'waiting for global read lock': 'lock',
  'waiting for commit lock': 'lock',
};

const STATES = Object.keys(PHASES).map((state) => `'${state}'`);

/**
 * A write holds or awaits the GLOBAL metadata lock, and a commit the COMMIT lock. The query begins with those, so that
 * it does not read thousands of idle sessions. A few writers are enough to show a stall.
 */
export const BUSY_WRITERS_SQL = `SELECT w.thread, t.PROCESSLIST_STATE AS state, w.event
  FROM (SELECT OWNER_THREAD_ID AS thread, MAX(OWNER_EVENT_ID) AS event FROM performance_schema.metadata_locks
         WHERE OBJECT_TYPE IN ('GLOBAL', 'COMMIT') GROUP BY thread
         ORDER BY MAX(OBJECT_TYPE = 'COMMIT' OR LOCK_STATUS = 'PENDING') DESC, thread LIMIT 16) w
  STRAIGHT_JOIN performance_schema.threads t ON t.THREAD_ID = w.thread
 WHERE t.TYPE = 'FOREGROUND' AND t.PROCESSLIST_USER <> '${INTERNAL_ACCOUNTS.agent}'
   AND t.PROCESSLIST_STATE IN (${STATES.join(', ')})`;

/** Reads the result of BUSY_WRITERS_SQL. */
export function busyWritersIn(rows: readonly Readonly<Record<string, unknown>>[]): readonly BusyWriter[] {
  return rows.flatMap(({ thread, event, state }) => {
    const phase = PHASES[String(state).toLowerCase()];
    return phase === undefined || event === null ? [] : [{ statement: `${String(thread)}/${String(event)}`, phase }];
  });
}
