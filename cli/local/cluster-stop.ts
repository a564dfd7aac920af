/** Stops, kills and removes a one-machine cluster. */
import { rmSync } from 'node:fs';
import { delay } from '../../base/async.ts';
import { PhxError } from '../../base/errors.ts';
import type { Clock } from '../../base/ports.ts';
import { DirLock } from '../../node/process/dir-lock.ts';
import { whenFrozen } from '../../node/process/frozen.ts';
import { endAllOf, nodeDirsIn } from '../../observe/pids/end-all.ts';
import { readLivePids } from '../../observe/pids/pids-file.ts';
import {
  identify,
  isAlive,
  markOf,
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
  const supervisorsNow = (): readonly ProcessId[] =>
    cluster.nodes
      .map(({ id }) => readLivePids(nodeDirOf(dir, id)).supervisor)
      .map((pid) => (pid === null ? null : identify(pid)))
      .filter((id) => id !== null);
  if (manager === null && processesOf(dir).length === 0 && supervisorsNow().length === 0) return false;
  if (manager !== null) {
    progress(`stopping (process ${manager.pid})`);
    // The manager would kill a node that it has not started.
    const startedByHand = supervisorsNow().filter(({ pid }) => markOf(pid) === null);
    await endOrderly(startedByHand, NODE_STOP_MS, dir, clock, progress);
    await endOrderly([manager], MANAGER_STOP_MS, dir, clock, progress);
  }
  const supervisors = supervisorsNow();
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

/** Removes the cluster with all its data. The caller must have stopped it. @throws PhxError DIR_IN_USE */
export const removeCluster = (dir: string): Promise<void> => removeUnlessInUse(dir, nodeDirsIn(dir));

/**
 * Removes `dir` while it holds the locks of its nodes. They also show a node that cannot be found among the processes,
 * because it is just starting or runs in a container. @throws PhxError DIR_IN_USE
 */
export async function removeUnlessInUse(dir: string, nodeDirs = [dir] as readonly string[]): Promise<void> {
  await using locks = new AsyncDisposableStack();
  for (const nodeDir of nodeDirs) {
    try {
      locks.use(await DirLock.take(nodeDir, () => null));
    } catch (error) {
      if (!(error instanceof PhxError)) continue; // On a full disk, even a free lock cannot be taken.
      throw new PhxError('DIR_IN_USE', `Nothing was deleted, because a process still uses ${nodeDir}.`, {
        hint: 'Stop that node where it was started. The data can then be deleted.',
      });
    }
  }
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
