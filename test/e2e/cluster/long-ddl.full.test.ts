import { expect, test } from 'vitest';
import { TestCluster } from '../../support/cluster.ts';
import { FULL } from '../../support/tier.ts';
import { eventually } from '../../support/wait.ts';

test.runIf(FULL)('status shows a running DDL and its progress, on the master and on a replica', async () => {
  await using cluster = await TestCluster.start({ config: '[flow]\nkill_blockers_after_ms = 0\n' });
  const master = await cluster.master();
  await cluster.sql(master.rw, 'CREATE DATABASE d; CREATE TABLE d.t (id INT PRIMARY KEY); INSERT INTO d.t VALUES (1)');
  await cluster.converged();
  const [replica = master] = await cluster.replicas();
  const shows = (node: number, pattern: RegExp): Promise<boolean> =>
    eventually(`node ${node} shows ${pattern}`, async () => {
      const { reason } = await cluster.node(node);
      if (!pattern.test(reason)) throw new Error(reason);
      return true;
    });

  // Hashing a few megabytes for each row makes the copy slow, and an open transaction keeps it from ending.
  const rows = Array.from({ length: 300 }, (_, i) => `(${i + 100})`).join(', ');
  await cluster.sql(master.rw, `INSERT INTO d.t VALUES ${rows}`);
  await cluster.converged();
  const column = "h CHAR(128) AS (SHA2(REPEAT(CONCAT('private', id), 500000), 512)) STORED";
  const running = /running ALTER TABLE on d\.t for \d+ s/;
  const withProgress = /running ALTER TABLE on d\.t for \d+ s, \d+% done \(copy to tmp table\)/;
  const readers = await Promise.all([cluster.admin(master.id), cluster.admin(replica.id)]);
  for (const reader of readers) await reader.query('BEGIN; SELECT * FROM d.t');
  await Promise.all([
    cluster.sql(master.rw, `ALTER TABLE d.t ADD ${column}`),
    shows(master.id, running).finally(() => readers[0].destroy()),
  ]);
  await shows(replica.id, withProgress);
  const { gtid } = await cluster.status();
  expect((await cluster.agentReportAt(replica.rpc))?.ddl?.gtid).toBe(gtid.replace(/:1-/, ':'));
  expect(await cluster.cli(['status'])).toMatch(running);
  expect(await cluster.cli(['status', '--json'])).not.toContain('private');
  readers[1].destroy();
  await shows(replica.id, /^$/);
});
