// Ends the sessions of clients when mysqld changes its role.

import { INTERNAL_ACCOUNTS } from '../../base/accounts.ts';
import { reasonOf } from '../../base/errors.ts';
import { SESSION_ATTRIBUTE } from '../../base/messages/proxy-session.ts';
import { LOCK_WAITERS_SQL, waitersInKillOrder } from '../../mysql/lock-waiters.ts';
import { sqlErrno } from '../../mysqld/mysqld-admin.ts';
import { asUnsafe } from '../recovery/recovery.ts';
import type { AgentContext } from '../shared/context.ts';

/** A demotion after a failure kills mysqld rather than wait any longer for a statement. */
export const URGENT_MS_MAX = 1_000;
/** Planned work waits this long for each statement. On a busy host, offline_mode takes 4 s to end 5,000 sessions. */
export const PLANNED_MS_MAX = 10_000;
/** Each group of KILL statements has the whole time limit, so any number of sessions can be ended. */
const KILLS_MAX = 200;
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

/**
 * Runs the statements in `before`, then kills every session except the agent's, mysqld's own and those of `others`.
 * Returns their ids. `limitMs` is for each round trip.
 */
export function killSessions(
  context: AgentContext,
  others: readonly string[],
  limitMs: number,
  before: readonly string[] = [],
): Promise<readonly number[]> {
  return killListed(context, sessionsExcept(others), limitMs, before);
}

/**
 * Kills the readers that rely on super_read_only, because they could write once this replica is master. The
 * statement-aware port chooses a server for each statement, so its reads go on.
 */
export async function killReadOnlySessions(context: AgentContext): Promise<void> {
  const { sync, proxy, verify } = INTERNAL_ACCOUNTS;
  await killListed(context, `${sessionsExcept([sync, proxy, verify])} AND NOT (${MAY_STAY})`, PLANNED_MS_MAX, []);
}

/**
 * This has to come before offline_mode, which ends sessions in any order. A waiter would get the named lock of a holder
 * that was ended before it, and do its work beside that holder and the next waiter. It never rejects.
 */
export async function killLockWaiters(context: AgentContext, limitMs: number): Promise<void> {
  const list = async (): Promise<readonly number[]> => {
    const [rows = []] = await context.admin.work([LOCK_WAITERS_SQL], limitMs);
    return waitersInKillOrder(rows).flatMap(({ id, account }) => (account === INTERNAL_ACCOUNTS.agent ? [] : id));
  };
  try {
    await killInOrder(context, await list(), list, limitMs);
  } catch (error) {
    context.log.warn('cannot end the waiters of named locks before their holders', { reason: reasonOf(error) });
  }
}

async function killListed(
  context: AgentContext,
  listSql: string,
  limitMs: number,
  before: readonly string[],
): Promise<readonly number[]> {
  const { admin } = context;
  const list = async (first: readonly string[]): Promise<readonly number[]> => {
    const results = await admin.work([...first, listSql], limitMs).catch(asUnsafe('close the sessions'));
    return (results[first.length] ?? []).map((row) => Number(row['id'])).filter(Number.isSafeInteger);
  };
  const ids = await list(before);
  await killInOrder(context, ids, () => list([]), limitMs);
  return ids;
}

async function killInOrder(
  { admin, log }: AgentContext,
  listed: readonly number[],
  listAgain: () => Promise<readonly number[]>,
  limitMs: number,
): Promise<void> {
  const stillOpen = async (ids: readonly number[]): Promise<readonly number[]> => {
    const open = new Set(ids.length === 0 ? [] : await listAgain());
    return ids.filter((id) => open.has(id));
  };
  for (let ids = listed; ids.length > 0;) {
    const kills = ids.slice(0, KILLS_MAX).map((id) => `KILL ${id}`);
    try {
      await admin.work(kills, limitMs);
      ids = ids.slice(KILLS_MAX);
    } catch (error) {
      log.debug('not all sessions were killed', { reason: reasonOf(error) });
      // mysqld stops at the first session that has ended by itself, and names it. After a timeout, any may be left.
      const goneAt =
        sqlErrno(error) === null ? -1 : Math.max(0, ids.indexOf(Number(/\d+$/.exec(reasonOf(error))?.[0])));
      const left = await stillOpen(ids.slice(goneAt + 1));
      if (left.length === ids.length) asUnsafe('close the sessions')(error);
      ids = left;
    }
  }
}
