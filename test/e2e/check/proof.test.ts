// MySQL numbers the rows differently on the replicas when an ALTER replaces the AUTO_INCREMENT column.

import { readdirSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { TestCluster } from '../../support/cluster.ts';
import { eventually } from '../../support/wait.ts';

describe('a statement that all replicas apply wrongly', () => {
  let cluster: TestCluster;
  beforeAll(async () => {
    cluster = await TestCluster.start({ defaultCheck: true });
    cluster.expectDifferences(/^s\.customers_/);
    await write('CREATE DATABASE s; CREATE TABLE s.visits (id SERIAL)');
  });
  afterAll(() => cluster?.destroy());

  const write = async (sql: string) => cluster.sql((await cluster.master()).rw, sql);
  /** Only the master's counter knows of the insert that was rolled back. */
  const fill = (table: string) =>
    write(`CREATE TABLE ${table} (id INT AUTO_INCREMENT PRIMARY KEY, name CHAR(3));
      INSERT INTO ${table} (name) VALUES ('ann'), ('bob'); BEGIN; INSERT INTO ${table} (name) VALUES ('eve'); ROLLBACK`);
  const renumber = (table: string) => write(`ALTER TABLE ${table} MODIFY id INT, ADD n INT AUTO_INCREMENT UNIQUE`);
  const ids = (table: string) => `SELECT name, n FROM ${table} ORDER BY name`;
  const onAll = (table: string) => Promise.all([1, 2, 3].map((node) => cluster.adminQuery(node, ids(table))));
  const setAside = (node: number) => readdirSync(cluster.nodeDir(node)).filter((name) => name.includes('set-aside'));
  async function repaired(): Promise<void> {
    await cluster.untilCheck('the repairs', ({ differences, unproved }) => differences.length === 0 && !unproved);
    await cluster.converged();
  }

  test('makes a switchover wait for a repaired node, and clients go on reading what they have read', async () => {
    const first = await cluster.healthyMaster();
    await fill('s.customers_1');
    await renumber('s.customers_1');
    const read = await write(ids('s.customers_1'));
    expect(await cluster.cli(['switchover'])).toContain(`has taken over from node ${first.id}`);
    expect(await write(ids('s.customers_1'))).toEqual(read);
    await repaired();
    expect(await onAll('s.customers_1')).toEqual([read, read, read]);
    expect([1, 2, 3].map((node) => setAside(node).length)).toEqual([1, 2, 3].map((node) => Number(node !== first.id)));
  });

  test('delays no failover, and the first master gets its data through when it is back', async () => {
    const first = await cluster.healthyMaster();
    await fill('s.customers_2');
    await repaired();
    // The check runs in the monitor, so nothing is compared before the crash.
    process.kill(first.pids.monitor as number, 'SIGSTOP');
    await renumber('s.customers_2');
    const read = await write(ids('s.customers_2'));
    process.kill(cluster.managerPid, 'SIGSTOP');
    try {
      await cluster.killNode(first.id);
      await cluster.untilCheck('the tables', ({ unproved }) => unproved?.formerMasters.includes(first.id) === true);
      expect(await cluster.output('status')).toContain(`before it was compared with node ${first.id} in s.customers_2`);
      expect(await write(ids('s.customers_2'))).not.toEqual(read);
      await write('INSERT INTO s.visits VALUES ()');
    } finally {
      process.kill(cluster.managerPid, 'SIGCONT');
    }
    await eventually('the first master leads again', async () => (await cluster.status()).master === first.id);
    await repaired();
    expect(await onAll('s.customers_2')).toEqual([read, read, read]);
  });
});
