// Lets the readers of a replica finish before its mysqld stops.

import { delay } from '../../base/async.ts';
import { reasonOf } from '../../base/errors.ts';
import { MysqldSessions } from '../../mysql/mysqld-sessions.ts';
import type { AgentContext } from '../shared/context.ts';
import { within } from './demotion.ts';

/** An idle session may still get a statement from a proxy that has not heard the news yet. */
const PROXIES_HEAR_MS = 250;
const ASK_MS_MAX = 3_000;
const POLL_MS = 20;

/**
 * Reports that this replica serves no more reads, which takes it out of the routing of all proxies. Then it waits until
 * no client runs a statement or has open work. Replication goes on meanwhile. Never rejects.
 */
export async function awaitLastReaders(context: AgentContext): Promise<void> {
  const { admin, clock, log, options, views } = context;
  context.say('stopping: waiting for running reads');
  await within(context, PROXIES_HEAR_MS, views.push());
  const mysqld = new MysqldSessions(async (sql) => {
    const [rows = []] = await admin.work([sql], ASK_MS_MAX);
    return rows.map(Object.values);
  });
  const began = clock.now();
  let busy = 0;
  try {
    while (clock.now() - began < (options.lastReadersMs?.() ?? 0)) {
      const sessions = await mysqld.list();
      busy = sessions.filter(({ isBusy }) => isBusy).length;
      if (sessions.length === 0 || (busy === 0 && clock.now() - began >= PROXIES_HEAR_MS)) return;
      await delay(clock, POLL_MS);
    }
    if (busy > 0) log.warn('ending reads that are still running, because mysqld stops', { sessions: busy });
  } catch (error) {
    log.warn('cannot tell whether reads are still running', { reason: reasonOf(error) });
  }
}
