/** Stops, kills and removes a one-machine cluster. */
import { rmSync } from 'node:fs';
import { delay } from '../../base/async.ts';
import type { Clock } from '../../base/ports.ts';
import { whenFrozen } from '../../node/process/frozen.ts';
import { endAllOf } from '../../observe/pids/end-all.ts';
import { readLivePids } from '../../observe/pids/pids-file.ts';
import {
  identify,
  isAlive,
  type ProcessId,
  processesOf,
  signalProcess,
  waitGone,
} from '../../observe/pids/processes.ts';
import { type Cluster, nodeDirOf } from './cluster-dir.ts';
import { managerOf, NODE_STOP_MS } from './manager.ts';

/** The manager's own limit for stopping all nodes in parallel, and a margin. */
export const MANAGER_STOP_MS = NODE_STOP_MS + 15_000;
const PROGRESS_MS = 2000;

/**
 * Stops the cluster through its manager. If the manager was killed and setpriv is missing, it signals the supervisors
 * instead. Whatever is left gets SIGKILL. Returns false if no process was running.
 */
export async function stopCluster(
  dir: string,
  cluster: Cluster,
  clock: Clock,
  progress: (line: string) => void,
): Promise<boolean> {
  const manager = managerOf(dir);
  if (manager === null && processesOf(dir).length === 0) return false;
  if (manager !== null) {
    progress(`stopping (process ${manager.pid})`);
    await endOrderly([manager], MANAGER_STOP_MS, dir, clock, progress);
  }
  const supervisors = cluster.nodes
    .map(({ id }) => readLivePids(nodeDirOf(dir, id)).supervisor)
    .map((pid) => (pid === null ? null : identify(pid)))
    .filter((id) => id !== null);
  if (supervisors.length > 0) {
    progress("the cluster's manager is not running, so the nodes are stopped directly");
    await endOrderly(supervisors, NODE_STOP_MS, dir, clock, progress);
  }
  await killCluster(dir, clock);
  return true;
}

/** Kills every process of the cluster at once, and returns when all are gone. */
export async function killCluster(dir: string, clock: Clock): Promise<void> {
  const manager = managerOf(dir);
  if (manager !== null) {
    signalProcess(manager, 'SIGKILL');
    await waitGone([manager], 1000, clock);
  }
  await endAllOf(dir, 'cluster', clock);
}

/** Removes the cluster with all its data. The caller must have stopped it. */
export function removeCluster(dir: string): void {
  rmSync(dir, { recursive: true, force: true });
}

async function endOrderly(
  ids: readonly ProcessId[],
  timeoutMs: number,
  dir: string,
  clock: Clock,
  progress: (line: string) => void,
): Promise<void> {
  for (const id of ids) signalProcess(id, 'SIGTERM');
  const deadline = clock.now() + timeoutMs;
  let nextProgress = clock.now() + PROGRESS_MS;
  const awaited = new Set(ids);
  const cancels = ids.map((id) => whenFrozen(id.pid, clock, () => awaited.delete(id)));
  while (awaited.values().some(isAlive) && clock.now() < deadline) {
    await delay(clock, 50);
    if (clock.now() < nextProgress) continue;
    nextProgress = clock.now() + PROGRESS_MS;
    progress(`waiting; processes left: ${processesOf(dir).length}`);
  }
  for (const cancel of cancels) cancel();
}
