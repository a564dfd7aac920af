// Kills the master's node while clients run two-phase XA transactions. xa.test.ts has the single cases.

import { readdirSync } from 'node:fs';
import { expect, test } from 'vitest';
import { TestCluster } from '../../support/cluster.ts';
import { eventually } from '../../support/wait.ts';
import { XaWriters } from '../../support/workloads/xa-writers.ts';

const HELD = { commit: -1, rollback: -2 };

test('XA transactions that are prepared at a failover end on the next master, and on every node alike', async () => {
  await using cluster = await TestCluster.start();
  const writers = await XaWriters.start(cluster, 3, 20);
  const { epoch } = await cluster.status();
  const master = await cluster.master();
  const commitsGoOn = (): Promise<boolean> => {
    const before = writers.ackTimes.length;
    return eventually('XA commits', () => writers.ackTimes.length > before + 20);
  };
  try {
    for (const [xid, id] of Object.entries(HELD)) {
      await cluster.sql(
        master.rw,
        `XA START '${xid}'; INSERT INTO xa.t VALUES (${id}); XA END '${xid}'; XA PREPARE '${xid}'`,
      );
    }
    await commitsGoOn();
    await cluster.killNode(master.id);
    const next = await eventually('the next master', async () => {
      const status = await cluster.status();
      return status.epoch > epoch && status.nodes.find(({ id }) => id === status.master);
    });
    await commitsGoOn();
    await cluster.sql(next.rw, "XA COMMIT 'commit'; XA ROLLBACK 'rollback'");
  } finally {
    await writers.stop();
  }
  for (const { id } of (await cluster.converged()).nodes) {
    const rows = await cluster.adminQuery<{ id: number }>(id, 'SELECT id FROM xa.t');
    expect(new Set(rows.map((row) => row.id)), `node ${id}`).toEqual(new Set([HELD.commit, ...writers.decided]));
    expect(await cluster.adminQuery(id, 'XA RECOVER')).toEqual([]);
    expect(readdirSync(cluster.nodeDir(id)).filter((name) => name.includes('set-aside'))).toEqual([]);
  }
});
