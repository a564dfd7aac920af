import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import type { NodeState } from '../../../observe/status/status.ts';
import { TestCluster } from '../../support/cluster.ts';
import { FULL } from '../../support/tier.ts';
import { eventually } from '../../support/wait.ts';

/** The replay looks slow only if much of it is left when the reader gets its lock, which can take a second. */
const ROWS = 20_000;
const WRITERS = 40;

test.runIf(FULL)('a node without data replays a short log, and clones where the replay is slow', async () => {
  await using cluster = await TestCluster.start({ config: '[flow]\nkill_blockers_after_ms = 0\n' });
  const master = await cluster.master();
  const [{ id }] = (await cluster.replicas()) as [NodeState];
  const inserts = Array.from({ length: ROWS / WRITERS }, () => 'INSERT INTO d.t VALUES ()').join('; ');
  await cluster.sql(master.rw, 'CREATE DATABASE d; CREATE TABLE d.t (id INT AUTO_INCREMENT PRIMARY KEY)');
  const events = (): Promise<string> => cluster.cli(['events', '--json']);
  const startWithoutData = async (): Promise<void> => {
    await cluster.converged();
    await cluster.cli(['node', 'stop', String(id)]);
    rmSync(join(cluster.nodeDir(id), 'mysql'), { recursive: true });
    await cluster.cli(['node', 'start', String(id)]);
  };

  await startWithoutData();
  await cluster.converged();
  expect(await events()).not.toContain('cloning');

  // The row that a reader holds stands in for a long log: the replay gets no further, and the data is small.
  await Promise.all(Array.from({ length: WRITERS }, () => cluster.sql(master.rw, inserts)));
  // The reader must not get its lock on the old data, while the last rows are still on their way.
  await cluster.converged();
  const started = startWithoutData();
  const reader = await eventually(
    'the table is there, and not all of its rows',
    async () => {
      const connection = await cluster.admin(id);
      connection.on('error', () => {});
      const locked = await connection.query(`BEGIN; SELECT id FROM d.t WHERE id = ${ROWS} FOR SHARE`).then(
        ([results]) => (results as unknown[][])[1]?.length === 0,
        () => false,
      );
      if (!locked) connection.destroy();
      return locked && connection;
    },
    { everyMs: 5 },
  );
  await Promise.all([started, cluster.converged()]).finally(() => reader.destroy());
  expect(await events()).toMatch(/replaying the log would take about \d+ s more, and cloning about \d+ s.*"cloned"/s);
  expect(new Set(await cluster.checksums('d')).size).toBe(1);
});
