import { mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { networkInterfaces, tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { prepareCluster } from '../../../cli/local/cluster-prepare.ts';
import { findMysqld } from '../../../config/install/mysql-provision.ts';
import { TestCluster } from '../../support/cluster.ts';
import { FULL } from '../../support/tier.ts';

const HAS_IPV6 = Object.values(networkInterfaces()).some((list) => list?.some(({ address }) => address === '::1'));

test.runIf(FULL && HAS_IPV6)('a cluster on ::1 serves every port, switches over, clones and verifies', async () => {
  await using cluster = TestCluster.at(mkdtempSync(join(tmpdir(), 'phx-e2e-')), TestCluster.nextOffset());
  const { lock } = await prepareCluster(
    cluster.dir,
    { portOffset: cluster.offset },
    () => {},
    (progress) => findMysqld({ env: process.env, progress }),
  );
  await lock.release();
  const edit = (name: string, host: string): void => {
    const file = join(cluster.dir, name);
    writeFileSync(file, readFileSync(file, 'utf8').replaceAll('127.0.0.1', host));
  };
  edit('cluster.json', '::1');
  for (const id of [1, 2, 3]) edit(`node-${id}/node.toml`, '[::1]');
  writeFileSync(join(cluster.dir, 'root.password'), '\uFEFF# root\r\ntest root password \r\n');
  await cluster.resume();
  const { id, rw, ro, split, http } = (await cluster.replicas())[0]!;
  expect(rw.host).toBe('::1');
  await cluster.sql(rw, 'CREATE DATABASE d; CREATE TABLE d.t (id INT PRIMARY KEY); INSERT INTO d.t VALUES (6)');
  await cluster.converged();
  for (const port of [rw, ro, split!]) expect(await cluster.sql(port, 'SELECT id FROM d.t')).toEqual([{ id: 6 }]);
  expect((await fetch(`http://[::1]:${http.port}/metrics`)).status).toBe(200);
  await cluster.cli(['node', 'restart', String(id), '--new-data']);
  await cluster.converged();
  expect(await cluster.cli(['events', '--json'])).toContain('reprovision');
  await cluster.cli(['switchover', String(id)]);
  expect(await cluster.adminQuery(id, 'SELECT id FROM d.t')).toEqual([{ id: 6 }]);
  await cluster.converged();
  await cluster.cli(['verify']);
});
