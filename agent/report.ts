// Builds the report that the agent sends to its binlogsvr.

import { SERVING_SILENT_MS_MAX } from '../base/timing.ts';
import type { AgentReport } from '../proto/binlogsvr-types.ts';
import type { AgentContext, Exposure } from './shared/context.ts';

/** The parts of the report that reporter.ts collects. */
export type OwnFacts = Omit<AgentReport, SeenByAll> &
  Readonly<{
    exposure: Exposure;
    /** Describes the settings that were stored with SET PERSIST. */
    ignored: string;
  }>;

type SeenByAll =
  | 'role'
  | 'silent'
  | 'servingReads'
  | 'servingWrites'
  | 'attachEpoch'
  | 'mysqlSocket'
  | 'mysqldPid'
  | 'ioRunning'
  | 'sqlRunning'
  | 'pinned';

export function sameExposure(a: Exposure, b: Exposure): boolean {
  return a.servingWrites === b.servingWrites && a.attachEpoch === b.attachEpoch && a.reachable === b.reachable;
}

export function composeReport(
  { role, watch, server, views }: Pick<AgentContext, 'role' | 'watch' | 'server' | 'views'>,
  { exposure, ignored, ...own }: OwnFacts,
): AgentReport {
  const { probe, channel } = watch;
  const now = role();
  const applying = channel?.applier ?? false;
  // A removed node no longer follows the log, so its reads would become stale unnoticed.
  const removed = views.view?.membership?.kind === 'removed';
  // The applier runs briefly at each retry. That must not make the node look like a healthy replica or donor.
  const follows = applying && watch.refusals === 0;
  const silent = now === 'replica' && watch.silentMs > SERVING_SILENT_MS_MAX;
  return {
    ...own,
    silent,
    reason: silent ? 'its mysqld does not answer' : own.reason,
    role: now,
    servingReads:
      now === 'replica' && follows && probe !== null && !probe.offlineMode && !removed && !silent && !own.stopping,
    servingWrites: now === 'master' && exposure.servingWrites,
    attachEpoch: exposure.attachEpoch,
    mysqlSocket: watch.pid !== null && exposure.reachable ? server.socket : '',
    mysqldPid: watch.pid ?? 0,
    ioRunning: channel?.receiver === 'ON',
    sqlRunning: applying,
    pinned: [probe?.pinned ?? '', ignored].filter((each) => each !== '').join('; '),
  };
}
