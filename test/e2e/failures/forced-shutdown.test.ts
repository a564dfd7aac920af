import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { kill, TestCluster } from '../../support/cluster.ts';
import { eventually, FAILOVER_MS, promisedWithin } from '../../support/wait.ts';
import { Writers } from '../../support/workloads/writers.ts';

test("SIGTERM to the master's mysqld loses nothing while its binlogsvr is dead (docs/SCHEDULES.md 9.6)", async () => {
  const cluster = await TestCluster.start();
  onTestFinished(() => cluster.destroy());
  const before = await cluster.healthy();
  const master = before.nodes.find(({ id }) => id === before.master)!;
  const ports = before.nodes.map(({ rw }) => rw);
  const writers = await Writers.start(cluster, 8, ports);
  onTestFinished(() => writers.stop());
  await writers.firstAckAfter(Date.now(), 10_000);
  const logOf = (name: string) => readFileSync(join(cluster.dir, `node-${master.id}`, 'log', `${name}.log`), 'utf8');

  // The agent is frozen, so that it cannot hide the fault by killing mysqld first.
  kill(master.pids.agent, 'SIGSTOP');
  try {
    kill(master.pids.binlogsvr);
    kill(master.pids.mysqld, 'SIGTERM');
    await eventually('mysqld closes its sessions', () => /Forcing close|Shutdown complete/.test(logOf('mysqld')));
  } finally {
    kill(master.pids.agent, 'SIGCONT');
  }
  expect(logOf('mysqld').match(/Forced shutdown.*/g)).toBeNull();

  await promisedWithin(FAILOVER_MS, 'a new epoch', async () => (await cluster.status()).epoch > before.epoch);
  await writers.firstAckAfter(Date.now(), 30_000);
  await writers.stop();
  await cluster.converged();
  for (const { id } of before.nodes) expect(await writers.check(id)).toEqual({ lost: [], invented: [] });
});
