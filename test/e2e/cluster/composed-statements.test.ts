// The statements that MySQL composes for the binlog mean the same on the replicas and in a restore.

import { afterAll, beforeAll, expect, test } from 'vitest';
import { TestCluster } from '../../support/cluster.ts';
import { composeAll, storedBytes } from '../../support/differential/composed.ts';
import { beginRestore, rescuesOf, withNode } from '../../support/differential/copies.ts';
import { CHARSETS, OddSession } from '../../support/differential/odd-session.ts';
import { count } from '../../support/tier.ts';

let cluster: TestCluster;
beforeAll(async () => {
  cluster = await TestCluster.start({
    config: '[mysqld]\nsql_generate_invisible_primary_key = true\n',
    longLease: true,
  });
});
afterAll(() => cluster?.destroy());

test('drawn names, values and session settings give the same bytes on the master, a replica and a restore', async () => {
  using restore = await beginRestore(cluster);
  const master = await cluster.master();
  const seeds = count(5 * CHARSETS.length, 7);
  for (let seed = 0; seed < seeds; seed += 1) {
    using session = await OddSession.open(master.rw.port, seed);
    await composeAll(session, `odd${seed}x`);
  }
  await cluster.converged();
  expect(await rescuesOf(cluster)).toEqual([]);
  const expected = await withNode(cluster, master.id, (query) => storedBytes(query, 'odd'));
  expect(expected.size).toBeGreaterThan(50 * seeds);
  const differing = (copy: ReadonlySet<string>) => [...copy.symmetricDifference(expected)].sort();
  const [replica] = await cluster.replicas();
  expect(differing(await withNode(cluster, replica!.id, (query) => storedBytes(query, 'odd')))).toEqual([]);
  expect(differing(await restore.use((query) => storedBytes(query, 'odd')))).toEqual([]);

  // The next master alters each event to set its state.
  await cluster.cli(['switchover', String(replica!.id), '--yes']);
  const unset = "SELECT EVENT_NAME FROM information_schema.EVENTS WHERE STATUS <> 'DISABLED'";
  await expect.poll(() => cluster.adminQuery(replica!.id, unset), { interval: 500 }).toEqual([]);
  expect(differing(await withNode(cluster, replica!.id, (query) => storedBytes(query, 'odd')))).toEqual([]);
});

test('the check reports a table whose ENUM has lost an emoji in the log, until it is declared again', async () => {
  await cluster.keepDifferences(/^poll.saved$/);
  const { rw } = await cluster.master();
  await cluster.sql(
    rw,
    `CREATE DATABASE poll; USE poll; CREATE TABLE t (id INT PRIMARY KEY, vote ENUM('👍', 'x') NOT NULL);
     INSERT INTO t VALUES (1, '👍'); CREATE TABLE saved (PRIMARY KEY (id)) SELECT * FROM t`,
  );
  // From MySQL 9.7 on, the alarm about the definition comes first.
  const { differences } = await cluster.untilCheck('the alarm', (check) =>
    check.differences.some(({ aspect }) => aspect === 'rows'),
  );
  expect(differences.filter(({ aspect }) => aspect !== 'definition')).toMatchObject([
    { table: 'poll.saved', aspect: 'rows' },
  ]);
  await cluster.sql(
    rw,
    `USE poll; CREATE TABLE mended LIKE t; INSERT INTO mended SELECT * FROM saved;
     DROP TABLE saved; RENAME TABLE mended TO saved`,
  );
  await cluster.untilCheck('the end of the alarm', (check) => check.differences.length === 0);
});
