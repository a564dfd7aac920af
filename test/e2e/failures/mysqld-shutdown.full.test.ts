import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { kill, TestCluster } from '../../support/cluster.ts';
import { FULL } from '../../support/tier.ts';
import { promisedWithin } from '../../support/wait.ts';
import { Writers } from '../../support/workloads/writers.ts';

const FAILOVER_MS_MAX = 30_000;

test.runIf(FULL)(
  "after SIGTERM to the master's mysqld, the agent does not wait for the shutdown and nothing is lost",
  async () => {
    const cluster = await TestCluster.start();
    onTestFinished(() => cluster.destroy());
    const { epoch, nodes } = await cluster.healthy();
    const master = await cluster.master();
    const ports = nodes.map(({ rw }) => rw);
    const writers = await Writers.start(cluster, 4, ports, 'term.acked');
    try {
      await writers.firstAckAfter(Date.now(), FAILOVER_MS_MAX);
      kill(master.pids.mysqld, 'SIGTERM');
      await promisedWithin(FAILOVER_MS_MAX, 'a failover', async () => (await cluster.status()).epoch > epoch);
      await writers.firstAckAfter(Date.now(), FAILOVER_MS_MAX);
    } finally {
      await writers.stop();
    }
    await cluster.converged();
    for (const { id } of nodes) expect(await writers.check(id)).toMatchObject({ lost: [], invented: [] });
    const said = readFileSync(join(cluster.nodeDir(master.id), 'log', 'agent.log'), 'utf8');
    expect(said).toContain("the master's mysqld is being shut down");
  },
);
