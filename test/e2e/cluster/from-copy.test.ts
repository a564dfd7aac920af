/** A snapshot of a running master becomes a cluster of its own, beside the original. */
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { createWithCachedTemplate } from '../../support/cached-template.ts';
import { TestCluster } from '../../support/cluster.ts';
import { phxsql } from '../standby/site.ts';
import { APP, EVENT_STATES, initFromCopy, SHOP, snapshotOf, stateOf } from './copies.ts';

const ORDERS = 'SELECT GROUP_CONCAT(id ORDER BY id) AS ids FROM shop.orders';

/** One node costs a third of three, and its data is that of any master. */
async function startOneNode(home: string): Promise<TestCluster> {
  const cluster = TestCluster.at(mkdtempSync(join(home, 'original-')), TestCluster.nextOffset());
  await createWithCachedTemplate(cluster.dir, 1, cluster.offset);
  const settings = join(home, 'settings.toml');
  const lease = '[lease]\nlease_ms = 8000\ntakeover_ms = 9000';
  writeFileSync(settings, `${lease}\n[mysqld]\ninnodb_ft_min_token_size = 2\nmax_connections = 77\n`);
  await cluster.cli(['cluster', 'start', '--detach', '--settings', settings]);
  return cluster;
}

test('a snapshot of a running master becomes a cluster of its own, and the original goes on', async () => {
  const home = mkdtempSync(join(tmpdir(), 'phx-e2e-copy-'));
  onTestFinished(() => rmSync(home, { recursive: true, force: true }));
  await using original = await startOneNode(home);
  const master = await original.healthyMaster();
  await original.sql(master.rw, SHOP);
  await original.adminQuery(1, 'FLUSH NO_WRITE_TO_BINLOG ENGINE LOGS');
  const snapshot = await snapshotOf(original.nodeDir(1), join(home, 'snapshot'));
  writeFileSync(join(snapshot, 'mysql', 'phxsql_history'), 'of the original\n');
  const untouched = stateOf(snapshot);
  await original.sql(master.rw, 'INSERT INTO shop.orders VALUES (4)');

  const refused = await phxsql('init', '--from-copy', original.dir, '--dir', join(home, 'copy'));
  expect(refused).toMatchObject({ code: 1, stderr: expect.stringContaining('it is in use by process') });

  const made = await initFromCopy(snapshot, join(home, 'copy'));
  await using copy = made.copy;
  expect(made.said).toContain("the original's work: shop.bill.");
  expect(stateOf(snapshot)).toEqual(untouched);
  expect(existsSync(join(copy.nodeDir(1), 'mysql', 'phxsql_history'))).toBe(false);
  for (const file of ['cluster.secret', 'node-1/node.pem']) {
    expect(readFileSync(join(copy.dir, file), 'utf8')).not.toBe(readFileSync(join(original.dir, file), 'utf8'));
  }

  await copy.resume();
  const { rw } = await copy.healthyMaster();
  const app = await copy.connect(rw, 'shop', APP);
  await app.query('INSERT INTO orders VALUES (5)').finally(() => app.destroy());
  expect(await copy.sql(rw, ORDERS)).toEqual([{ ids: '1,2,3,5' }]);
  expect(await original.sql(master.rw, ORDERS)).toEqual([{ ids: '1,2,3,4' }]);
  expect(await copy.sql(rw, 'SELECT @@server_uuid')).not.toEqual(await original.sql(master.rw, 'SELECT @@server_uuid'));
  expect(await copy.sql(rw, 'SELECT @@innodb_ft_min_token_size AS size, @@max_connections = 77 AS same')).toEqual([
    { size: 2, same: 0 },
  ]);

  const states = (bill: string): unknown => [
    { name: 'bill', status: bill },
    { name: 'off', status: 'DISABLED' },
  ];
  expect(await copy.sql(rw, EVENT_STATES)).toEqual(states('DISABLED'));
  expect(await original.sql(master.rw, EVENT_STATES)).toEqual(states('ENABLED'));
  await copy.cli(['scheduler', 'resume']);
  expect(await copy.sql(rw, EVENT_STATES)).toEqual(states('ENABLED'));
});
