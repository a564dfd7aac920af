import { TestCluster } from '../support/cluster.ts';
import { whenInterrupted } from './interrupt.ts';

/** Starts a cluster on loopback that is destroyed if the benchmark is interrupted or terminated. */
export function startCluster(options?: Parameters<typeof TestCluster.start>[0]): Promise<TestCluster> {
  const cluster = TestCluster.start({ defaultCheck: true, ...options });
  whenInterrupted(async () => (await cluster).destroy());
  return cluster;
}
