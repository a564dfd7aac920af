// Three nodes on file systems of 2 GiB take far more changes than fit on them.

import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { runToEnd, TestCluster } from '../../support/cluster.ts';
import { SmallDisk } from '../../support/faults/small-disk.ts';
import { count } from '../../support/tier.ts';

const [CLIENTS, ROWS, ROW_BYTES, ROWS_AT_ONCE] = [4, 6_400, 7_800, 16];
const { obstacle } = SmallDisk;

describe.skipIf(obstacle !== '')(`small disks ${obstacle}`, () => {
  let cluster: TestCluster;
  const disks: SmallDisk[] = [];
  /** Each acknowledged update has added one to this many rows. */
  let acknowledged = 0;

  beforeAll(async () => {
    cluster = await TestCluster.start({ config: '[server]\nmemory = "1G"\n' });
    await cluster.cli(['cluster', 'stop']);
    for (const id of [1, 2, 3]) disks.push(SmallDisk.under(cluster.nodeDir(id), 2_048));
    await cluster.resume();
    await cluster.sql(
      (await cluster.master()).rw,
      `CREATE DATABASE d; USE d; CREATE TABLE t (id INT PRIMARY KEY, n INT, pad VARBINARY(${ROW_BYTES}));
       SET cte_max_recursion_depth = ${ROWS}; INSERT INTO t WITH RECURSIVE s (i) AS
         (SELECT 0 UNION ALL SELECT i + 1 FROM s WHERE i < ${ROWS - 1}) SELECT i, 0, REPEAT('x', ${ROW_BYTES}) FROM s`,
    );
  });
  afterAll(async () => {
    await cluster?.requireNoAlarm().finally(async () => {
      await cluster.killAll();
      for (const disk of disks) disk[Symbol.dispose]();
      await cluster.destroy();
    });
  });

  /** An update logs each row twice. */
  async function update(bytes: number): Promise<void> {
    const { rw } = await cluster.master();
    const goal = acknowledged + bytes / (2 * ROW_BYTES);
    let next = 0;
    const client = async (): Promise<void> => {
      await using stack = new AsyncDisposableStack();
      const connection = stack.adopt(await cluster.connect(rw, 'd'), (each) => each.destroy());
      while (acknowledged < goal) {
        next = (next + ROWS_AT_ONCE) % ROWS;
        await connection.query(`UPDATE t SET n = n + 1 WHERE id >= ${next} ORDER BY id LIMIT ${ROWS_AT_ONCE}`);
        acknowledged += ROWS_AT_ONCE;
      }
    };
    await Promise.all(Array.from({ length: CLIENTS }, client));
  }

  async function expectAllUpdates(): Promise<void> {
    await cluster.converged(300_000);
    for (const id of [1, 2, 3]) {
      expect(await cluster.adminQuery(id, 'SELECT SUM(n) AS n FROM d.t')).toEqual([{ n: String(acknowledged) }]);
    }
  }

  test('a node that starts on a full disk deletes its old binlogs, and rejoins', async () => {
    const disk = disks[(await cluster.master()).id - 1]!;
    const resize = (size: string) => runToEnd('mount', ['-o', `remount,size=${size}`, disk.path], 60_000);
    await resize('8g');
    await update(6e8);
    await cluster.killAll();
    await resize('2g');
    await disk.fill();
    await cluster.resume();
    await expectAllUpdates();
    disk.free();
  });

  test('updates of several times their size cause no failed write and no change of master', async () => {
    const { epoch } = await cluster.healthy();
    await update(count(10e9, 3e9));
    await expectAllUpdates();
    expect((await cluster.status()).epoch).toBe(epoch);
  });

  test('a node that is down meanwhile is left behind, and returns by itself', async () => {
    const { epoch } = await cluster.healthy();
    const [replica] = await cluster.replicas();
    await cluster.cli(['node', 'stop', String(replica!.id)]);
    await update(count(10e9, 1.5e9));
    expect(await cluster.cli(['events'])).toContain('left behind');
    await cluster.cli(['node', 'start', String(replica!.id)], 300_000);
    await expectAllUpdates();
    expect((await cluster.status()).epoch).toBe(epoch);
  });

  test('status warns when another program has taken most of a disk', async () => {
    const [disk] = disks;
    const filler = join(disk!.path, 'filler');
    // The log gives way, so the other program has to go on.
    let taken = 0;
    const fillAndAsk = async (): Promise<string> => {
      taken += Math.max(0, disk!.freeBytes - 150 * 2 ** 20);
      await runToEnd('fallocate', ['-l', String(taken), filler], 60_000);
      return JSON.stringify(await cluster.status());
    };
    await expect.poll(fillAndAsk, { timeout: 60_000, interval: 500 }).toContain(`MiB are free under ${disk!.path}`);
    rmSync(filler);
  });

  test('all commits and a prepared XA transaction survive full disks and the kill of all nodes', async () => {
    await cluster.sql(
      (await cluster.master()).rw,
      "XA START 'x'; INSERT INTO d.t VALUES (-1, 1, ''); XA END 'x'; XA PREPARE 'x'",
    );
    await update(3e8); // The binlog file with the XA PREPARE is purged meanwhile.
    for (const disk of disks) await disk.fill();
    await cluster.killAll();
    for (const disk of disks) disk.free();
    await cluster.resume();
    await cluster.sql((await cluster.master()).rw, "XA COMMIT 'x'");
    acknowledged += 1;
    await expectAllUpdates();
  });
});
