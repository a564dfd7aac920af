// Lets a rolling restart wait while a restarted mysqld reloads the pages that it listed at its shutdown.

import { delay } from '../../../base/async.ts';
import { reasonOf } from '../../../base/errors.ts';
import { systemClock } from '../../../base/system/system-clock.ts';
import { durationText } from '../../../base/text/wording.ts';
import type { Query } from '../../../mysqld/mysqld-admin.ts';
import { withData } from '../../../observe/check/readers.ts';
import type { ClusterClient } from '../../cluster-client.ts';
import { say } from '../../output.ts';
import { openPoolSession } from './pool-session.ts';

const ASK_MS_MAX = 5_000;
const POLL_MS = 250;
const PROGRESS_MS = 5_000;
/** InnoDB reports the load only as text, which it does not translate. */
const LOADING = /^(Loading buffer pool|Loaded \d+\/\d+ pages)/;

export async function untilPoolIsLoaded(
  query: Query,
  timeoutMs: number,
  progress: (line: string) => void,
): Promise<void> {
  const began = systemClock.now();
  let toldAt: number | null = null;
  for (; ; await delay(systemClock, POLL_MS)) {
    const [row] = await query("SHOW GLOBAL STATUS LIKE 'Innodb_buffer_pool_load_status'");
    const [state, now] = [String(row?.['Value']), systemClock.now()];
    if (!LOADING.test(state)) return;
    if (now - began >= timeoutMs)
      return progress(`its buffer pool is still loading after ${durationText(timeoutMs)}, and the restart goes on`);
    if (toldAt !== null && now - toldAt < PROGRESS_MS) continue;
    toldAt = now;
    progress(`waiting for its buffer pool (${state})`);
  }
}

/** A cold node is healthy, so a failure is only reported. */
export async function awaitPoolReload(cluster: ClusterClient, node: number, timeoutMs: number): Promise<void> {
  const progress = (line: string): void => say(`node ${node}: ${line}`);
  try {
    const address = withData(await cluster.ask(ASK_MS_MAX)).find(({ id }) => id === node);
    if (address === undefined) return;
    using session = await openPoolSession(address, cluster.source.security, ASK_MS_MAX);
    await untilPoolIsLoaded(session.query, timeoutMs, progress);
  } catch (error) {
    progress(`cannot tell whether its buffer pool is loaded: ${reasonOf(error)}`);
  }
}
