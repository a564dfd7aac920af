// Commits a row that MySQL cannot send to any replica.

import { expect, test } from 'vitest';
import { TestCluster } from '../../support/cluster.ts';
import { MiB } from '../../support/memory.ts';
import { createConnection } from '../../support/mysql-client.ts';

const COLUMNS = Array.from({ length: 17 }, (_, index) => `c${index}`);
const APP = { user: 'app', password: 'app password', database: 'd' };

test('a row above 1 GiB costs one failover, and both its client and the events name the limit', async () => {
  await using cluster = await TestCluster.start({ longLease: true });
  const master = await cluster.healthyMaster();
  const survivor = (await cluster.replicas())[0]!;
  await cluster.sql(
    master.rw,
    `CREATE DATABASE d; CREATE TABLE d.t (id INT PRIMARY KEY, ${COLUMNS.map((name) => `${name} LONGBLOB`)});
     CREATE USER app IDENTIFIED BY '${APP.password}'; GRANT ALL ON d.* TO app`,
  );
  const { epoch } = await cluster.converged();
  const client = await createConnection({ ...survivor.split!, ...APP });
  client.on('error', () => {});
  await client.query('BEGIN');
  // Sync appends this row again at each try, which must not count as progress.
  await client.query(`INSERT INTO t (id, c0) VALUES (1, REPEAT('a', ${8 * MiB}))`);
  await client.query(`INSERT INTO t VALUES (2, ${COLUMNS.map(() => `REPEAT('b', ${63 * MiB})`)})`);
  const error = await client.query('COMMIT').catch((failure) => failure);
  client.destroy();
  expect(error).toMatchObject({ errno: 1105, message: expect.stringContaining('a row of more than 1 GiB') });

  await cluster.sql(survivor.rw, 'INSERT INTO d.t (id) VALUES (3)');
  expect(await cluster.sql(survivor.rw, 'SELECT id FROM d.t')).toEqual([{ id: 3 }]);
  expect(await cluster.cli(['events'])).toMatch(/has written a row above 1 GiB.*so this master is given up/);
  expect((await cluster.status()).epoch).toBe(epoch + 1);
});
