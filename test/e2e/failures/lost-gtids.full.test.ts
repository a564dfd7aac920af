// Sends SIGHUP to a cluster's master, and kills it while the rotation saves the GTIDs of its last commits.

import { globSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { kill, TestCluster } from '../../support/cluster.ts';
import { StalledGtidSave } from '../../support/faults/stalled-gtid-save.ts';
import { FULL } from '../../support/tier.ts';
import { eventually, promisedWithin } from '../../support/wait.ts';

const TRIES_MAX = 5;
const LOST = 'lost the GTIDs of its last commits';
/** The commit waits while binlogsvr is stopped, and the lease must outlast that. */
const CONFIG = '[lease]\nlease_ms = 6000';

/** Returns the node that crashed, and how many rows were inserted. */
async function crashDuringRotation(
  cluster: TestCluster,
  beforeKill?: (id: number) => void,
): Promise<{ id: number; rows: number }> {
  await cluster.sql(
    (await cluster.master()).rw,
    'DROP DATABASE IF EXISTS d; CREATE DATABASE d; CREATE TABLE d.keyless (v INT)',
  );
  for (let rows = 1; ; rows += 1) {
    await cluster.converged();
    const { id, pids } = await cluster.master();
    const [writer, watcher] = [await cluster.admin(id), await cluster.admin(id)];
    for (const connection of [writer, watcher]) connection.on('error', () => {});
    const stall = await StalledGtidSave.begin(() => cluster.admin(id));
    kill(pids.binlogsvr, 'SIGSTOP');
    const commit = writer.query('INSERT INTO d.keyless VALUES (1)');
    try {
      await promisedWithin(2_000, 'the commit waits for its ack', async () => {
        const [[row]] = (await watcher.query("SHOW STATUS LIKE 'Rpl_semi_sync_source_wait_sessions'")) as unknown as [
          { Value: string }[],
        ];
        return row?.Value === '1';
      });
      kill(pids.mysqld, 'SIGHUP');
      await stall.rotationWaits();
    } finally {
      kill(pids.binlogsvr, 'SIGCONT');
    }
    await commit;
    const isReached = await stall.reached();
    beforeKill?.(id);
    kill(pids.mysqld);
    stall.end();
    await eventually('mysqld has restarted', async () => {
      const { mysqld } = (await cluster.node(id)).pids;
      return mysqld !== null && mysqld !== pids.mysqld;
    });
    if (isReached) return { id, rows };
    expect(rows, "InnoDB's thread always came first").toBeLessThan(TRIES_MAX);
  }
}

const rowsOn = async (cluster: TestCluster, id: number): Promise<number> =>
  (await cluster.adminQuery(id, 'SELECT v FROM d.keyless')).length;

describe.runIf(FULL)('a master that is killed during a rotation that SIGHUP began', () => {
  test('is re-cloned, and has every row once', async () => {
    await using cluster = await TestCluster.start({ config: CONFIG });
    // In the second round the master's redo log is one that a clone has begun.
    for (const round of [1, 2]) {
      const { id, rows } = await crashDuringRotation(cluster);
      const log = join(cluster.nodeDir(id), 'log', 'agent.log');
      const cloned = new RegExp(`${LOST}.*"msg":"the re-clone has finished"`, 'g');
      await eventually('the former master is cloned', () => readFileSync(log, 'utf8').match(cloned)?.length === round);
      const { nodes, warnings } = await cluster.converged();
      for (const node of nodes) expect(await rowsOn(cluster, node.id), `node ${node.id}`).toBe(rows);
      expect(warnings.join()).not.toContain(LOST);
      await cluster.cli(['switchover', String(id)]);
    }
  });

  test('is re-cloned if it synced its binlog but that was deleted', async () => {
    await using cluster = await TestCluster.start({ config: `${CONFIG}\n[replication]\nsync_master = true` });
    const { id, rows } = await crashDuringRotation(cluster, (master) => {
      for (const file of globSync(join(cluster.nodeDir(master), 'mysql', 'binlog.*')))
        rmSync(file, { recursive: true });
    });
    await cluster.converged();
    expect(readFileSync(join(cluster.nodeDir(id), 'log', 'agent.log'), 'utf8')).toContain(LOST);
    expect(await rowsOn(cluster, id)).toBe(rows);
  });

  test('has every row once in a one-node cluster, which says so in status, doctor and events', async () => {
    await using cluster = await TestCluster.start({ config: CONFIG });
    for (const { id } of await cluster.replicas()) await cluster.cli(['member', 'remove', String(id), '--delete-data']);
    const { id, rows } = await crashDuringRotation(cluster);
    await eventually('the status warns', async () => (await cluster.status()).warnings.join().includes(LOST));
    await cluster.converged();
    expect(await rowsOn(cluster, id)).toBe(rows);
    for (const command of ['status', 'doctor', 'events']) {
      const said = await cluster.output(command);
      expect(said.replaceAll(/\s+/g, ' '), command).toContain(LOST);
    }
  });
});
