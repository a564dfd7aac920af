// Runs a cluster with `[replication] log_replica_updates = true` under a steady load of XA transactions.

import { readdirSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { ClusterStatus, NodeState } from '../../../observe/status/status.ts';
import { TestCluster } from '../../support/cluster.ts';
import { FULL } from '../../support/tier.ts';
import { eventually } from '../../support/wait.ts';
import { XaWriters } from '../../support/workloads/xa-writers.ts';

describe.runIf(FULL)('replicas that log what they replicate, while XA transactions are in use', () => {
  let cluster: TestCluster;
  let writers: XaWriters;
  beforeAll(async () => {
    cluster = await TestCluster.start({ config: '[replication]\nlog_replica_updates = true\n' });
    writers = await XaWriters.start(cluster, 4, 50);
    // This one stays prepared through all tests, so every change of master has to deal with one.
    const statements = "XA START 'long'; INSERT INTO xa.t VALUES (0); XA END 'long'; XA PREPARE 'long'";
    await cluster.sql((await cluster.master()).rw, statements);
  });
  afterAll(async () => {
    await writers?.stop().catch(() => {});
    await cluster?.destroy();
  });

  const wasRecloned = (id: number): boolean =>
    readdirSync(cluster.nodeDir(id)).some((name) => name.startsWith('mysql.set-aside-'));

  async function commitsGoOn(): Promise<ClusterStatus> {
    const before = writers.ackTimes.length;
    await eventually('more XA commits', () => writers.ackTimes.length > before + 20);
    return await cluster.healthy();
  }

  const replicasIn = ({ nodes, master }: ClusterStatus): readonly NodeState[] =>
    nodes.filter(({ id }) => id !== master);

  test('every replica serves reads', async () => {
    for (const { ro, mysql } of replicasIn(await commitsGoOn())) {
      const rows = await cluster.sql(ro, 'SELECT @@port AS port, @@log_replica_updates AS logs');
      expect(rows).toEqual([{ port: mysql.port, logs: 1 }]);
    }
  });

  test.each([
    ["kill -9 of the master's mysqld", (master: number) => cluster.killMysqld(master)],
    ['a switchover', () => cluster.cli(['switchover', '--timeout', '60'])],
    ["kill -9 of the next master's mysqld", (master: number) => cluster.killMysqld(master)],
  ])('after %s no replica has restarted its mysqld', async (_, event) => {
    const before = await commitsGoOn();
    await event(before.master as number);
    await eventually('a new master', async () => {
      const { epoch, master } = await cluster.status();
      return epoch > before.epoch && master !== null;
    });
    await commitsGoOn();
    for (const { id, pids } of replicasIn(before)) expect((await cluster.node(id)).pids.mysqld).toBe(pids.mysqld);
  });

  test('a replica whose mysqld is killed keeps its data', async () => {
    const [{ id, pids }] = replicasIn(await commitsGoOn()) as [NodeState];
    await cluster.killMysqld(id);
    await eventually('another mysqld', async () => {
      const now = await cluster.node(id);
      return now.state === 'slave' && now.pids.mysqld !== null && now.pids.mysqld !== pids.mysqld;
    });
    await commitsGoOn();
    expect([1, 2, 3].filter(wasRecloned)).toEqual([]);
  });

  test('a replica on which a client has committed is re-cloned, and can become master afterwards', async () => {
    const [{ id, ro }] = replicasIn(await commitsGoOn()) as [NodeState];
    await cluster.sql(ro, 'FLUSH PRIVILEGES');
    await eventually('its data is set aside', () => wasRecloned(id));
    await commitsGoOn();
    await cluster.cli(['switchover', String(id), '--timeout', '60']);
    expect((await commitsGoOn()).master).toBe(id);
    expect([1, 2, 3].filter(wasRecloned)).toEqual([id]);
  });

  test('in the end every node has exactly the committed rows, and nothing is prepared', async () => {
    await writers.stop();
    await cluster.sql((await cluster.master()).rw, "XA COMMIT 'long'");
    const expected = [0, ...writers.decided].sort((a, b) => a - b).map((id) => ({ id }));
    for (const { id } of (await cluster.converged()).nodes) {
      expect(await cluster.adminQuery(id, 'SELECT id FROM xa.t ORDER BY id')).toEqual(expected);
      expect(await cluster.adminQuery(id, 'XA RECOVER')).toEqual([]);
    }
  });
});
