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

export const BUSY_WRITERS_SQL = `SELECT t.THREAD_ID AS thread, t.PROCESSLIST_STATE AS state,
    (SELECT MAX(s.EVENT_ID) FROM performance_schema.events_statements_current s
      WHERE s.THREAD_ID = t.THREAD_ID) AS event
  FROM performance_schema.threads t
 WHERE t.TYPE = 'FOREGROUND' AND t.PROCESSLIST_USER <> '${INTERNAL_ACCOUNTS.agent}'
   AND t.PROCESSLIST_STATE IN (${STATES.join(', ')}) LIMIT 64`;

/** Reads the result of BUSY_WRITERS_SQL. A session whose statements are not instrumented is left out. */
export function busyWritersIn(rows: readonly Readonly<Record<string, unknown>>[]): readonly BusyWriter[] {
  return rows.flatMap(({ thread, event, state }) => {
    const phase = PHASES[String(state).toLowerCase()];
    return phase === undefined || event === null ? [] : [{ statement: `${String(thread)}/${String(event)}`, phase }];
  });
}
