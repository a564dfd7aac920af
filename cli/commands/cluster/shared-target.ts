// Finds out for `phxsql config set` whether the nodes share a new backup directory.

import { dirname } from 'node:path';
import { parseTargetUrl } from '../../../backup/target/target-url.ts';
import { delay } from '../../../base/async.ts';
import type { BackupReport } from '../../../base/messages/backup-report.ts';
import { systemClock } from '../../../base/system/system-clock.ts';
import { sharingWarnings } from '../../../observe/status/backup-status.ts';
import type { NodeStatus } from '../../../proto/binlogsvr-types.ts';

/** After this time without a visit, only `status` warns. */
const VISITS_MS_MAX = 20_000;
const POLL_MS = 200;

/**
 * Waits until the nodes that `poll` returns have visited the target, and returns what is wrong with it. A relative
 * target starts at each of `configFiles`.
 */
export async function sharingFaults(
  target: string,
  configFiles: readonly string[],
  poll: () => Promise<readonly NodeStatus[]>,
): Promise<readonly string[]> {
  const paths = configFiles
    .map((file) => parseTargetUrl(target, dirname(file)))
    .flatMap((location) => (location.kind === 'directory' ? [location.path] : []));
  if (paths.length === 0) return [];
  const deadline = systemClock.now() + VISITS_MS_MAX;
  for (; ; await delay(systemClock, POLL_MS)) {
    const nodes = (await poll()).filter(({ view }) => view.quorum && view.agentAlive);
    const reports = nodes
      .flatMap(({ view: { node }, backupJson }) =>
        backupJson ? [{ ...(JSON.parse(backupJson) as BackupReport), node }] : [],
      )
      .filter(
        (report) => paths.includes(report.target) && (report.visitors !== undefined || report.archiveError !== ''),
      );
    if (nodes.length < 2 || reports.length === nodes.length || systemClock.now() >= deadline)
      return sharingWarnings(reports);
  }
}
