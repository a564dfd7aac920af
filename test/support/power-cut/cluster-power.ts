// Simulates power cuts on the nodes of a real test cluster.

import { kill, type TestCluster } from '../cluster.ts';
import { eventually } from '../wait.ts';
import type { CutReport, PowerCut, PowerCutDisk } from './disk.ts';

/**
 * Cuts and restores the power of one node. All its processes are killed at once, and its disk loses unsynced data as
 * `cut` says. The cluster's manager, which acts as the init system, is paused meanwhile and then restarts the node.
 */
export async function cutPowerOfNode(
  cluster: TestCluster,
  disk: PowerCutDisk,
  node: number,
  cut: PowerCut,
): Promise<CutReport> {
  const manager = cluster.managerPid;
  kill(manager, 'SIGSTOP');
  try {
    await killUntilGone(cluster, cluster.nodeDir(node));
    return disk.cut(`node-${node}`, cut);
  } finally {
    kill(manager, 'SIGCONT');
  }
}

/** Cuts the power of all nodes at once. The caller restarts them with `cluster.resume()`. */
export async function cutAllPower(cluster: TestCluster, disk: PowerCutDisk, cut: PowerCut): Promise<CutReport[]> {
  await killUntilGone(cluster, cluster.dir);
  return disk.folders.map((folder, i) => disk.cut(folder, { ...cut, seed: cut.seed * 100 + i }));
}

async function killUntilGone(cluster: TestCluster, dir: string): Promise<void> {
  await eventually(`all processes of ${dir} gone`, async () => {
    // For a node, the trailing slash keeps node-1 from matching node-10.
    const pids = await cluster.processes(dir === cluster.dir ? dir : `${dir}/`);
    for (const pid of pids) kill(pid);
    return pids.length === 0;
  });
}
