// Starts the clusters of the benchmarks. They run in the background, where Ctrl-C does not reach them.

import { TestCluster } from '../support/cluster.ts';

const started: Promise<TestCluster>[] = [];

async function destroyAllAndExit(): Promise<void> {
  await Promise.allSettled(started.map(async (cluster) => (await cluster).destroy()));
  process.exit(130);
}

/** Starts a cluster that is destroyed if the benchmark is interrupted or terminated. */
export function startCluster(options?: Parameters<typeof TestCluster.start>[0]): Promise<TestCluster> {
  const cluster = TestCluster.start({ defaultCheck: true, ...options });
  if (started.push(cluster) === 1) {
    for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => void destroyAllAndExit());
  }
  return cluster;
}
