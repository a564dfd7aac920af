// Ends the sessions of clients when mysqld changes its role.

import { INTERNAL_ACCOUNTS } from '../../base/accounts.ts';
import { reasonOf } from '../../base/errors.ts';
import { SESSION_ATTRIBUTE } from '../../base/messages/proxy-session.ts';
import { LOCK_WAITERS_SQL, waitersInKillOrder } from '../../mysql/lock-waiters.ts';
import { asUnsafe } from '../recovery/recovery.ts';
import type { AgentContext } from '../shared/context.ts';

const SESSIONS_MS_MAX = 1_000;
/** Sync and the agent may need this many further connections for a promotion. */
const FREE_CONNECTIONS_MIN = 8;

/** This condition holds for a session of the statement-aware port, unless its connection is needed. */
const MAY_STAY = `PROCESSLIST_ID IN
    (SELECT PROCESSLIST_ID FROM performance_schema.session_connect_attrs WHERE ATTR_NAME = '${SESSION_ATTRIBUTE}')
  AND (SELECT COUNT(*) FROM performance_schema.threads WHERE NAME = 'thread/sql/one_connection')
    + ${FREE_CONNECTIONS_MIN} <= @@GLOBAL.max_connections`;

function sessionsExcept(others: readonly string[]): string {
  const spared = [INTERNAL_ACCOUNTS.agent, 'system user', 'event_scheduler', ...others];
  return `SELECT PROCESSLIST_ID AS id, PROCESSLIST_USER AS user FROM performance_schema.threads
    WHERE TYPE = 'FOREGROUND' AND PROCESSLIST_USER IS NOT NULL
      AND PROCESSLIST_USER NOT IN (${spared.map((name) => `'${name}'`).join(', ')})`;
}

/** Runs the statements in `before`, then kills every session except the agent's, mysqld's own and those of `others`. */
export function killSessions(
  context: AgentContext,
  others: readonly string[],
  before: readonly string[] = [],
): Promise<void> {
  return killListed(context, sessionsExcept(others), before);
}

/**
 * Kills the readers that rely on super_read_only, because they could write once this replica is master. The
 * statement-aware port chooses a server for each statement, so its reads go on.
 */
export function killReadOnlySessions(context: AgentContext): Promise<void> {
  const { sync, proxy, verify } = INTERNAL_ACCOUNTS;
  return killListed(context, `${sessionsExcept([sync, proxy, verify])} AND NOT (${MAY_STAY})`, []);
}

/**
 * This has to come before offline_mode, which ends sessions in any order. A waiter would get the named lock of a holder
 * that was ended before it, and do its work beside that holder and the next waiter. It never rejects.
 */
export async function killLockWaiters(context: AgentContext): Promise<void> {
  const list = async (): Promise<readonly number[]> => {
    const [rows = []] = await context.admin.work([LOCK_WAITERS_SQL], SESSIONS_MS_MAX);
    return waitersInKillOrder(rows).flatMap(({ id, account }) => (account === INTERNAL_ACCOUNTS.agent ? [] : id));
  };
  try {
    await killInOrder(context, await list(), list);
  } catch (error) {
    context.log.warn('cannot end the waiters of named locks before their holders', { reason: reasonOf(error) });
  }
}

async function killListed(context: AgentContext, listSql: string, before: readonly string[]): Promise<void> {
  const { admin } = context;
  const list = async (first: readonly string[]): Promise<readonly number[]> => {
    const results = await admin.work([...first, listSql], SESSIONS_MS_MAX).catch(asUnsafe('close the sessions'));
    return (results[first.length] ?? []).map((row) => Number(row['id'])).filter(Number.isSafeInteger);
  };
  await killInOrder(context, await list(before), () => list([]));
}

async function killInOrder(
  { admin, log }: AgentContext,
  listed: readonly number[],
  listAgain: () => Promise<readonly number[]>,
): Promise<void> {
  for (let ids = listed; ids.length > 0; ) {
    const kills = ids.map((id) => `KILL ${id}`);
    try {
      await admin.work(kills, SESSIONS_MS_MAX);
      return;
    } catch (error) {
      // mysqld stops at the first session that has ended by itself, and names it. Others have probably ended too.
      log.debug('session was gone already', { reason: reasonOf(error) });
      const failedAt = Math.max(0, ids.indexOf(Number(/\d+$/.exec(reasonOf(error))?.[0])));
      if (failedAt === ids.length - 1) return;
      const open = new Set(await listAgain());
      ids = ids.slice(failedAt + 1).filter((id) => open.has(id));
    }
  }
}
