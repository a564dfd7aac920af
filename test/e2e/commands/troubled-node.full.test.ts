// Tests that commands work with any healthy majority, and that they name a certificate that keeps them out.

import { join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { existingCluster } from '../../../cli/local/cluster-dir.ts';
import { adminRequest, issueInto, readAuthority } from '../../../config/pki/certificates.ts';
import { adminFileOf, caDirOf } from '../../../config/pki/paths.ts';
import { TestCluster } from '../../support/cluster.ts';
import { StallingDisk } from '../../support/faults/stalling-disk.ts';
import { eventually } from '../../support/wait.ts';

let cluster: TestCluster;

beforeAll(async () => {
  cluster = await TestCluster.start();
});
afterAll(() => cluster?.destroy());

test("Commands name the administrator's expired certificate, and their advice helps.", async () => {
  const caDir = caDirOf(cluster.dir);
  const request = { ...adminRequest(existingCluster(cluster.dir).name), days: 1 };
  await issueInto(await readAuthority(caDir), adminFileOf(caDir), request, Date.now() - 3 * 86_400_000);
  for (const command of ['status', 'doctor', 'master', 'switchover']) {
    expect(await cluster.refused(command), command).toMatch(/admin\.pem has expired.*Run `phxsql ca rotate`/s);
  }
  await cluster.cli(['ca', 'rotate']);
  expect(await cluster.cli(['master'])).toMatch(/^node \d/);
});

test("Commands work during a pause although the disk of the master's store hangs.", async ({ skip }) => {
  skip(StallingDisk.obstacle !== '', StallingDisk.obstacle);
  await cluster.cli(['cluster', 'stop']);
  const store = join(cluster.nodeDir(1), 'store');
  const disk = await StallingDisk.mount(store, `${store}.real`);
  onTestFinished(async () => {
    disk.heal();
    await cluster.cli(['cluster', 'stop']);
    await disk[Symbol.asyncDispose]();
  });
  await cluster.resume();
  if ((await cluster.converged()).master !== 1) await cluster.cli(['switchover', '1', '--timeout', '60']);
  await cluster.cli(['pause']);
  disk.stall();
  await eventually('the lease has ended', async () => (await cluster.status()).master === null);

  expect(await cluster.refused('doctor')).toMatch(/phxsql resume.*disk that does not answer/s);
  expect(await cluster.cli(['pause', '--for', '1h'])).toContain('Automatic failover is paused');
  await cluster.cli(['member', 'set', '3', '--election', 'never', '--timeout', '60']);
  expect(await cluster.cliAt(['resume', '--config', join(cluster.nodeDir(1), 'node.toml')])).toContain(
    'Automatic failover is on.',
  );
  expect((await cluster.master()).id).toBe(2);

  // Node 1 still believes that it is the master of a paused cluster.
  expect(await cluster.cli(['resume'])).toContain('Automatic failover is on.');
  expect(await cluster.cli(['master'])).toMatch(/^node 2/);
  expect(await cluster.cli(['config', 'set', 'max_connections=500'])).toContain('node 2: in effect');
  expect(await cluster.refused('node', 'stop', '3')).toContain('node 1 does not follow the log');
  expect(await cluster.cli(['events'])).toContain('node 2 was elected master');
});
