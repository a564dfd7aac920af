import { planCluster } from '../../cli/local/cluster-dir.ts';
import { checkPorts, portsOf } from '../../node/process/host-checks.ts';

/** Returns a port offset at which a cluster of that many nodes finds all its ports free. */
export async function freeOffset(nodes: number): Promise<number> {
  for (let tried = -5000 + (process.pid % 1000); ; tried += 97) {
    if (tried > 9000) throw new Error('no free ports');
    const free = await checkPorts(portsOf(planCluster(nodes, tried).nodes)).then(
      () => true,
      () => false,
    );
    if (free) return tried;
  }
}
