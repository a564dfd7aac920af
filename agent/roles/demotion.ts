// Turns the master into a replica.

import { INTERNAL_ACCOUNTS } from '../../base/accounts.ts';
import { delay } from '../../base/async.ts';
import { reasonOf } from '../../base/errors.ts';
import { ruleHolds } from '../../base/rules.ts';
import type { Probe } from '../../mysqld/mysqld-admin.ts';
import { relate } from '../mysqld/mysqld-watch.ts';
import { FRESH_FILE } from '../mysqld/replica-channel.ts';
import { STOP_FOLLOWING } from '../mysqld/source-channel.ts';
import { replaceDeletedBinlog } from '../recovery/deleted-binlog.ts';
import { asUnsafe, attach } from '../recovery/recovery.ts';
import { resumeSyncing } from '../recovery/unsynced-master.ts';
import type { AgentContext } from '../shared/context.ts';
import { MysqldUnsafeError } from '../shared/errors.ts';
import { killLockWaiters, killSessions, URGENT_MS_MAX } from './sessions.ts';

const REPORT_MS_MAX = 1_000;
const READ_ONLY_MS_MAX = 1_500;
const DRAIN_MS_MAX = 3_000;
const DRAIN_POLL_MS = 10;
const RELEASE_MS_MAX = 3_000;
const FRESH_FILE_MS_MAX = 5_000;

/**
 * Turns a master into a replica without killing mysqld, which works only while no commit waits. Any step that fails
 * throws MysqldUnsafeError, and the caller then kills mysqld: no SQL is reliable while commits wait (docs/SCHEDULES.md
 * 9.5, 15).
 *
 *   RW ports closed ─► sessions closed, none can be opened ─► super_read_only on ─► nothing waits
 *     ─► release: the epoch closed, by now nobody can read here either (docs/SCHEDULES.md 7)
 *     ─► executed set within the log's ─► replica again, read once every bound of its lease has run out
 */
export async function demote(context: AgentContext, epoch: number, release: boolean, reason: string): Promise<void> {
  const { log } = context;
  context.become('demoting', reason);
  log.event('recovery', 'demoting', { epoch, release, reason });
  // A closed epoch accepts no more appends. One that is about to be released must still accept the waiting commits.
  await within(context, REPORT_MS_MAX, context.expose({ servingWrites: false, attachEpoch: release ? epoch : 0 }));
  if (ruleHolds('release-after-closing')) await quiesce(context, release ? DRAIN_MS_MAX : 0);
  if (release) await releaseEpoch(context, epoch);
  await follow(context);
  log.info('demoted without a restart', { epoch });
}

/** Makes a former master's closed mysqld a replica, if it holds nothing that the log lacks. */
export async function follow(context: AgentContext): Promise<void> {
  const { server, views, admin, watch } = context;
  void context.expose({ servingWrites: false, attachEpoch: 0 });
  await replaceDeletedBinlog(context).catch(asUnsafe('replace the deleted binlog'));
  if (watch.unsynced) await resumeSyncing(context);
  else await admin.work(FRESH_FILE, FRESH_FILE_MS_MAX).catch(asUnsafe('begin a binlog file'));
  await server.forgetOpened();
  watch.opened(0);
  watch.setStandby(false);
  const probe = await probeOf(context);
  const view = await views.refresh().catch(asUnsafe("compare mysqld's transactions with the log"));
  const { relation, extra } = relate(probe.gtidExecuted, view.gtidSet);
  if (relation === 'extra')
    throw new MysqldUnsafeError(`mysqld has executed transactions that this node has not stored: ${extra}`);
  // A master's set has no holes. If this agent adopted the master, nothing has said so yet.
  watch.holesJudged(probe.gtidExecuted);
  // All that it took from a source was acknowledged, and what it logs from now on comes from the log.
  await server.standby.forgetFromLog();
  await attach(context);
  context.become('replica', "replicating from this node's log");
}

/**
 * Ensures that no client can read or write and that no commit waits, or throws MysqldUnsafeError. `drainMs` is 0 if the
 * epoch accepts no more appends, because a waiting commit would then wait for ever.
 */
export async function quiesce(context: AgentContext, drainMs: number): Promise<void> {
  const readOnlyMs = READ_ONLY_MS_MAX + drainMs;
  if (drainMs === 0 && (await probeOf(context)).semiSync.waiting > 0)
    throw new MysqldUnsafeError('commits are waiting that can no longer reach the log');
  await closeSessions(context, readOnlyMs, URGENT_MS_MAX);
  await setReadOnly(context, readOnlyMs);
  await untilNoCommitWaits(context, drainMs);
}

/** Ends all that could begin a write, and returns the ids of the sessions that may still be finishing. */
export async function closeSessions(
  context: AgentContext,
  applierMs: number,
  sessionsMs: number,
): Promise<readonly number[]> {
  const { admin, watch } = context;
  // An applier writes in spite of super_read_only.
  if (watch.standby) await admin.work([STOP_FOLLOWING], applierMs).catch(asUnsafe('stop following the source'));
  await killLockWaiters(context, sessionsMs);
  // Events write too. Also, MySQL 9.7.4 loses ten seconds if a SHUTDOWN finds the scheduler running here.
  const statements = ['SET GLOBAL offline_mode = ON', 'SET GLOBAL event_scheduler = OFF'];
  return await killSessions(context, [INTERNAL_ACCOUNTS.sync], sessionsMs, statements);
}

/** This waits a second for running statements, including those of killed sessions. */
export async function setReadOnly({ admin }: AgentContext, readOnlyMs: number): Promise<void> {
  await admin
    .work(
      [
        'SET SESSION lock_wait_timeout = 1',
        'SET GLOBAL super_read_only = ON',
        'SET SESSION lock_wait_timeout = DEFAULT',
      ],
      readOnlyMs,
    )
    .catch(asUnsafe('make mysqld read-only'));
}

export async function untilNoCommitWaits(context: AgentContext, drainMs: number): Promise<Probe> {
  const { clock } = context;
  const end = clock.now() + drainMs;
  for (;;) {
    const probe = await probeOf(context);
    if (probe.semiSync.waiting === 0) return probe;
    if (clock.now() >= end) throw new MysqldUnsafeError(`${probe.semiSync.waiting} commits still wait for an ack`);
    await delay(clock, DRAIN_POLL_MS);
  }
}

/**
 * Kills the readers on a replica to free their locks. A query that ignores KILL keeps its locks, and the status says
 * so.
 */
export async function closeReaders(context: AgentContext, reason: string): Promise<void> {
  const { watch, log } = context;
  context.say(`${reason}: closing the sessions of its readers`);
  log.event('session', 'closing the sessions of readers', { reason });
  watch.excuse(); // Whatever the outcome, wait before doing this again.
  await killSessions(context, [INTERNAL_ACCOUNTS.sync], URGENT_MS_MAX);
}

/** Ends the epoch before its lease does. No commit may be waiting, and every session must be closed. */
export async function releaseEpoch({ options, log }: AgentContext, epoch: number): Promise<void> {
  try {
    const outcome = await options.client.fence(epoch, true, RELEASE_MS_MAX);
    log.info('released the epoch', { epoch, accepted: outcome.accepted, code: outcome.code });
  } catch (error) {
    log.warn('cannot release the epoch; others wait for the lease', { epoch, reason: reasonOf(error) });
  }
}

export async function probeOf({ watch }: AgentContext): Promise<Probe> {
  const probe = await watch.probeWithoutChannel();
  if (probe === null) throw new MysqldUnsafeError('mysqld does not answer');
  return probe;
}

/** Waits for `work` for a limited time. The work continues after that. */
export function within({ clock }: AgentContext, ms: number, work: Promise<void>): Promise<void> {
  return new Promise((resolve) => {
    const cancel = clock.after(ms, resolve);
    work.finally(() => {
      cancel();
      resolve();
    });
  });
}
