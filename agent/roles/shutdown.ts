// Stops mysqld when the node stops, or when mysqld is restarted for new settings.

import { INTERNAL_ACCOUNTS } from '../../base/accounts.ts';
import { reasonOf } from '../../base/errors.ts';
import { MYSQLD_STOP_MS_MAX, recordKillInStop } from '../../base/messages/shutdown.ts';
import { endCopies } from '../../mysqld/clone/end-copies.ts';
import type { Query } from '../../mysqld/mysqld-admin.ts';
import { killAndReap } from '../recovery/kill-and-reap.ts';
import { asUnsafe } from '../recovery/recovery.ts';
import { resumeSyncing } from '../recovery/unsynced-master.ts';
import type { AgentContext } from '../shared/context.ts';
import { MysqldUnsafeError } from '../shared/errors.ts';
import { probeOf, releaseEpoch, untilNoCommitWaits } from './demotion.ts';
import { awaitLastReaders } from './last-readers.ts';
import { type Progress, progressOfMysqld } from './progress.ts';
import { awaitRollbacks, closeAsPlanned } from './rollbacks.ts';
import { killLockWaiters, killSessions, PLANNED_MS_MAX } from './sessions.ts';

const DRAIN_MS_MAX = 3_000;
const READ_ONLY_MS_MAX = 4_500;

/**
 * Stops mysqld because the operator is stopping the node. It gets time for as long as it makes progress. It is killed
 * if a commit waits for an ack, because a shutdown could wait for that forever (docs/SCHEDULES.md 9.6). `epoch` is the
 * one in which the node is master, or 0.
 */
export async function stopMysqld(context: AgentContext, epoch: number): Promise<void> {
  const { server, watch, clock, log, options } = context;
  const { processes } = server;
  await shutDown(context, epoch).catch((error: unknown) => {
    if (processes.current() !== null) recordKillInStop(log, reasonOf(error));
  });
  watch.condemn();
  await killAndReap({ processes, clock, log });
  watch.end();
  const view = context.views.view;
  if (view?.open && view.master === options.self.id) await releaseEpoch(context, view.epoch);
  await server.forgetOpened();
}

/** Rejects with the reason why mysqld has to be killed. */
async function shutDown(context: AgentContext, epoch: number): Promise<void> {
  const { watch, server } = context;
  const { pid } = watch;
  if (pid === null) throw new MysqldUnsafeError('it was still starting');
  const progress = progressOfMysqld(context, MYSQLD_STOP_MS_MAX);
  await (epoch > 0 ? stepDown(context, epoch, progress) : stopReplicating(context, progress));
  // A connection that is still open when mysqld shuts down costs it ten seconds.
  await context.expose({ reachable: false });
  await killSessions(context, [], PLANNED_MS_MAX);
  const { superReadOnly, semiSync } = await probeOf(context);
  if (!superReadOnly) throw new MysqldUnsafeError('it was still writable');
  if (semiSync.waiting > 0) throw new MysqldUnsafeError('commits were waiting for an ack');
  if (!semiSync.on) throw new MysqldUnsafeError('it ran without semi-sync');
  // A master that is stopped in order keeps its binlog and its server_uuid.
  await resumeSyncing(context);
  context.say('shutting down mysqld');
  await endBackupCopy(context);
  watch.end(); // This also closes the agent's connections.
  server.processes.signal(pid, 'SIGTERM');
  await progress.until('the shutdown', () => server.processes.current()?.pid !== pid);
}

/** A shutdown can hang on a CLONE that is connecting, and then uses the processor as if it made progress. */
async function endBackupCopy({ admin, clock }: AgentContext): Promise<void> {
  const ask: Query = async (sql) => (await admin.work([sql], PLANNED_MS_MAX))[0] ?? [];
  await endCopies(ask, clock).catch((error: unknown) => {
    throw new MysqldUnsafeError('the CLONE of a backup could not be ended', error);
  });
}

/** The epoch ends before any long wait, so that another node can take over meanwhile. */
async function stepDown(context: AgentContext, epoch: number, progress: Progress): Promise<void> {
  context.say('stopping: closing sessions and giving up the master role');
  void context.expose({ servingWrites: false });
  await probeOf(context); // A mysqld that hangs is not worth the longer limits below.
  const state = await closeAsPlanned(context, READ_ONLY_MS_MAX);
  await untilNoCommitWaits(context, DRAIN_MS_MAX);
  await releaseEpoch(context, epoch);
  void context.expose({ attachEpoch: 0 });
  if (state === 'rolling back') await awaitRollbacks(context, progress);
}

async function stopReplicating(context: AgentContext, progress: Progress): Promise<void> {
  if (context.stopping() && context.role() === 'replica') await awaitLastReaders(context);
  const { superReadOnly } = await probeOf(context);
  await killLockWaiters(context, PLANNED_MS_MAX);
  // The applier may be waiting for a reader's lock.
  await killSessions(context, [INTERNAL_ACCOUNTS.sync], PLANNED_MS_MAX, ['SET GLOBAL offline_mode = ON']);
  if (!superReadOnly && context.role() === 'demoting') await awaitRollbacks(context, progress);
  context.say('shutting down: stopping replication');
  const stopped = context.admin.work(['STOP REPLICA'], MYSQLD_STOP_MS_MAX).catch(asUnsafe('stop replication'));
  await progress.untilSettled('STOP REPLICA', stopped);
}
