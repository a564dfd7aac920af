// Lets the readers of a replica finish before its mysqld stops.

import { INTERNAL_ACCOUNTS } from '../../base/accounts.ts';
import { delay } from '../../base/async.ts';
import { reasonOf } from '../../base/errors.ts';
import { sqlText } from '../../mysqld/sql-text.ts';
import type { AgentContext } from '../shared/context.ts';
import { within } from './demotion.ts';

/** An idle session may still get a statement from a proxy that has not heard the news yet. */
const PROXIES_HEAR_MS = 250;
const ASK_MS_MAX = 1_000;
const POLL_MS = 20;

const OWN_USERS = [...Object.values(INTERNAL_ACCOUNTS), 'system user', 'event_scheduler'];

const READERS_SQL = `SELECT COUNT(*) AS sessions, COALESCE(SUM(PROCESSLIST_COMMAND <> 'Sleep' OR x.STATE <=> 'ACTIVE'), 0) AS busy
  FROM performance_schema.threads t LEFT JOIN performance_schema.events_transactions_current x USING (THREAD_ID)
 WHERE t.TYPE = 'FOREGROUND' AND t.CONNECTION_TYPE IS NOT NULL
   AND PROCESSLIST_USER NOT IN (${OWN_USERS.map((user) => sqlText(user)).join(', ')})`;

/**
 * Reports that this replica serves no more reads, which takes it out of the routing of all proxies. Then it waits until
 * no client runs a statement or has a transaction open. Replication goes on meanwhile. Never rejects.
 */
export async function awaitLastReaders(context: AgentContext): Promise<void> {
  const { admin, clock, log, options, views } = context;
  context.say('stopping: waiting for running reads');
  await within(context, PROXIES_HEAR_MS, views.push());
  const began = clock.now();
  let busy = 0;
  try {
    while (clock.now() - began < (options.lastReadersMs?.() ?? 0)) {
      const [[row] = []] = await admin.work([READERS_SQL], ASK_MS_MAX);
      busy = Number(row?.['busy']);
      if (Number(row?.['sessions']) === 0 || (busy === 0 && clock.now() - began >= PROXIES_HEAR_MS)) return;
      await delay(clock, POLL_MS);
    }
    if (busy > 0) log.warn('ending reads that are still running, because mysqld stops', { sessions: busy });
  } catch (error) {
    log.warn('cannot tell whether reads are still running', { reason: reasonOf(error) });
  }
}
