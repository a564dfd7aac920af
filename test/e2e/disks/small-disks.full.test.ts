// Three nodes on file systems of 2 GiB take far more changes than fit on them.

import { mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { runToEnd, type TestCluster } from '../../support/cluster.ts';
import { MIB, SmallCluster } from '../../support/faults/small-cluster.ts';
import { SmallDisk } from '../../support/faults/small-disk.ts';
import { count } from '../../support/tier.ts';
import { eventually } from '../../support/wait.ts';

const { obstacle } = SmallDisk;

describe.skipIf(obstacle !== '')(`small disks ${obstacle}`, () => {
  let small: SmallCluster;
  let cluster: TestCluster;

  beforeAll(async () => {
    small = await SmallCluster.start(2_048);
    ({ cluster } = small);
  });
  afterAll(() => small?.destroy());

  test('nodes that start on full disks free space, and rejoin', async () => {
    const master = small.disks[(await cluster.master()).id - 1]!;
    const [replica] = await cluster.replicas();
    const resize = (size: string) => runToEnd('mount', ['-o', `remount,size=${size}`, master.path], 60_000);
    await resize('8g');
    await small.update(6e8);
    await cluster.killAll();
    await resize('2g');
    rmSync(join(cluster.nodeDir(replica!.id), 'store', 'ballast')); // Release 0.3.0 keeps none.
    for (const disk of small.disks) await disk.fill();
    await cluster.resume();
    await small.expectAllUpdates();
    for (const disk of small.disks) disk.free();
    await expect.poll(small.tryWrite).toBe('written');
  });

  test('updates of several times their size cause no failed write and no change of master', async () => {
    const { epoch } = await cluster.healthy();
    await small.update(count(10e9, 3e9));
    await small.expectAllUpdates();
    expect((await cluster.status()).epoch).toBe(epoch);
  });

  test('the data gets half of the disk before writes are refused', async () => {
    expect(await small.fillAndDrop()).toBeGreaterThan(1_024 * MIB);
  });

  test('all commits and a prepared XA transaction survive full disks and the kill of all nodes', async () => {
    await cluster.sql(
      (await cluster.master()).rw,
      "XA START 'x'; INSERT INTO d.t VALUES (-1, 1, ''); XA END 'x'; XA PREPARE 'x'",
    );
    await small.update(3e8); // The binlog file with the XA PREPARE is purged meanwhile.
    for (const disk of small.disks) await disk.fill();
    await cluster.killAll();
    for (const disk of small.disks) disk.free();
    await cluster.resume();
    await cluster.sql((await cluster.master()).rw, "XA COMMIT 'x'");
    small.acknowledged += 1;
    await small.expectAllUpdates();
  });
});

test.skipIf(obstacle !== '')('a node that is down and an unreachable archive are left behind', async () => {
  await using stack = new AsyncDisposableStack();
  const folder = stack.adopt(mkdtempSync(join(tmpdir(), 'phx-archive-')), (path) => rmSync(path, { recursive: true }));
  const target = join(folder, 'target');
  const small = stack.adopt(await SmallCluster.start(2_048, `[backup]\ntarget = "${target}"\n`), (each) =>
    each.destroy(),
  );
  const { cluster } = small;
  await expect.poll(() => cluster.status(), { interval: 500 }).toMatchObject({ holds: [{}] });
  renameSync(target, `${target}.gone`);
  writeFileSync(target, '');
  const { epoch } = await cluster.healthy();
  const [replica] = await cluster.replicas();
  // A node reports its position only some seconds after its start, and nobody can tell what it lacks before that.
  await eventually('all nodes know what the replica has executed', async () =>
    (await cluster.status()).nodes.every(({ log }) => log?.needs.some(({ node }) => node === replica!.id)),
  );
  await cluster.cli(['node', 'stop', String(replica!.id)]);
  await small.update(count(10e9, 1.5e9));
  const status = await cluster.cli(['status']);
  console.log(status);
  expect.soft(status).toContain(`has purged log that is still needed by node ${replica!.id}`);
  expect.soft(status).toMatch(/archive.*cut off/);
  await cluster.cli(['node', 'start', String(replica!.id)], 300_000);
  await small.expectAllUpdates();
  expect((await cluster.status()).epoch).toBe(epoch);
});
