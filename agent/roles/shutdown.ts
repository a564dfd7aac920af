// Stops mysqld when the node stops, or when mysqld is restarted for new settings.

import { delay } from '../../base/async.ts';
import { reasonOf } from '../../base/errors.ts';
import { killAndReap } from '../recovery/kill-and-reap.ts';
import { asUnsafe } from '../recovery/recovery.ts';
import { resumeSyncing } from '../recovery/unsynced-master.ts';
import type { AgentContext } from '../shared/context.ts';
import { quiesce, releaseEpoch } from './demotion.ts';
import { awaitLastReaders } from './last-readers.ts';
import { killLockWaiters, killSessions } from './sessions.ts';

const DRAIN_MS_MAX = 3_000;
const STOP_REPLICA_MS_MAX = 3_000;
const SHUTDOWN_MS_MAX = 10_000;
const POLL_MS = 10;

/**
 * Stops mysqld because the operator is stopping the node. It shuts down cleanly if no commit waits for an ack, and is
 * killed otherwise, because a shutdown could wait for those commits forever (docs/SCHEDULES.md 9.6). `epoch`
 * is the one in which the node is master, or 0.
 */
export async function stopMysqld(context: AgentContext, epoch: number): Promise<void> {
  const { server, watch, clock, log, options } = context;
  const { processes } = server;
  const clean = await prepare(context, epoch).catch((error: unknown) => {
    log.warn('mysqld cannot be stopped cleanly', { reason: reasonOf(error) });
    return false;
  });
  const pid = processes.current()?.pid ?? null;
  if (clean && pid !== null) {
    context.say('shutting down mysqld');
    watch.end(); // This also closes the agent's connections.
    processes.signal(pid, 'SIGTERM');
    const end = clock.now() + SHUTDOWN_MS_MAX;
    while (processes.current()?.pid === pid && clock.now() < end) await delay(clock, POLL_MS);
    if (processes.current()?.pid === pid)
      log.warn('mysqld does not shut down in time', { mysqld: pid, waitedMs: SHUTDOWN_MS_MAX });
  }
  watch.condemn();
  await killAndReap({ processes, clock, log });
  watch.end();
  const view = context.views.view;
  if (view?.open && view.master === options.self.id) await releaseEpoch(context, view.epoch);
  await server.forgetOpened();
}

/** True if mysqld may be shut down cleanly. */
async function prepare(context: AgentContext, epoch: number): Promise<boolean> {
  const { watch, admin } = context;
  if (watch.pid === null) return false;
  if (epoch > 0) {
    context.say('stopping: closing sessions and giving up the master role');
    void context.expose({ servingWrites: false });
    await quiesce(context, DRAIN_MS_MAX);
    await releaseEpoch(context, epoch);
    void context.expose({ attachEpoch: 0 });
  } else {
    if (context.stopping() && context.role() === 'replica') await awaitLastReaders(context);
    await killLockWaiters(context);
    context.say('shutting down: stopping replication');
    await admin
      .work(['SET GLOBAL offline_mode = ON', 'STOP REPLICA'], STOP_REPLICA_MS_MAX)
      .catch(asUnsafe('stop replication'));
  }
  // A connection that is still open when mysqld shuts down costs it ten seconds.
  await context.expose({ reachable: false });
  await killSessions(context, []);
  const probe = await watch.probeNow();
  if (probe === null) return false;
  if (!probe.superReadOnly || probe.semiSync.waiting > 0 || !probe.semiSync.on) return false;
  // A master that is stopped in order keeps its binlog and its server_uuid.
  await resumeSyncing(context);
  return true;
}
