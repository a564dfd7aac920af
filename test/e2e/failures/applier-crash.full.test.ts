// A transaction of the log crashes the replicas' mysqlds after every start. Here a damaged page is the cause.

import { expect, test } from 'vitest';
import { TestCluster } from '../../support/cluster.ts';
import { countLogged } from '../../support/differential/copies.ts';
import { damageTable } from '../../support/faults/damaged-table.ts';
import { FULL } from '../../support/tier.ts';
import { eventually } from '../../support/wait.ts';

async function damagePage(cluster: TestCluster, id: number): Promise<void> {
  const session = await cluster.admin(id);
  await session.query('FLUSH TABLES s.t FOR EXPORT').finally(() => session.destroy());
  await cluster.cli(['node', 'stop', String(id)]);
  // InnoDB does not log a page of zeros as corrupt, so the crashes are the only evidence.
  damageTable(cluster, id, 't', 'zeros');
  await cluster.cli(['node', 'start', String(id)]);
}

test.runIf(FULL)('replicas that crash at the same transaction again and again are re-cloned', async () => {
  // Only the applier may read the damaged page.
  const config = '[check]\nenabled = false\n[mysqld]\ninnodb_buffer_pool_load_at_startup = false\n';
  await using cluster = await TestCluster.start({ config });
  const master = await cluster.master();
  await cluster.sql(
    master.rw,
    `CREATE DATABASE s; CREATE TABLE s.t (id INT PRIMARY KEY, n INT, pad VARCHAR(1000)) STATS_AUTO_RECALC = 0;
     INSERT INTO s.t WITH RECURSIVE s (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s WHERE i < 300)
       SELECT i, 0, REPEAT('p', 1000) FROM s`,
  );
  await cluster.converged();
  const replicas = (await cluster.replicas()).map(({ id }) => id);
  for (const id of replicas) await damagePage(cluster, id);
  await cluster.converged();

  await cluster.sql(master.rw, 'UPDATE s.t SET n = 1');
  await eventually(
    'both replicas are re-cloned',
    async () => {
      return (await countLogged(cluster, 'the re-clone has finished')) === 2;
    },
    { limitMs: 300_000 },
  );
  await cluster.converged();
  expect(await cluster.cli(['events', '--kind', 'reprovision'])).toMatch(
    /crashed \d+ times in a row at the same place/,
  );
  for (const id of replicas) {
    expect(await cluster.adminQuery(id, 'SELECT COUNT(*) AS n FROM s.t WHERE n = 1')).toEqual([{ n: 300 }]);
  }
  expect(await cluster.status()).toMatchObject({ master: master.id, warnings: [] });
});
