// Takes one cluster through a stop of its master, a pause, a damaged page and a repair. The long forms are the files
// stop-signal, pause, damage and check of the full tier.

import { afterAll, beforeAll, expect, test } from 'vitest';
import { kill, TestCluster } from '../../support/cluster.ts';
import {
  asidesOf,
  crashesOf,
  damageTable,
  ROWS,
  tableSql,
  untilDamage,
  untilRecloned,
} from '../../support/faults/damaged-table.ts';
import { writeUnlogged } from '../../support/faults/unlogged.ts';
import { eventually } from '../../support/wait.ts';
import { Writers } from '../../support/workloads/writers.ts';

let cluster: TestCluster;

beforeAll(async () => {
  cluster = await TestCluster.start({ config: '[check]\nmax_cpu_percent = 50\n' });
  cluster.expectDifferences(/^s\.[ab]$/);
  await cluster.sql((await cluster.master()).rw, `CREATE DATABASE s; ${tableSql('a')} ${tableSql('b')}`);
});
afterAll(() => cluster?.destroy());

test('At SIGTERM the master switches over before it stops, and no acknowledged row is lost.', async () => {
  const { nodes, epoch } = await cluster.converged();
  const { id, pids } = await cluster.master();
  const writers = await Writers.start(
    cluster,
    1,
    nodes.map(({ rw }) => rw),
  );
  try {
    await eventually('a write', () => writers.ackTimes.length > 0);
    kill(pids.supervisor, 'SIGTERM');
    await eventually('a new supervisor', async () => {
      return ![null, pids.supervisor].includes((await cluster.node(id)).pids.supervisor);
    });
  } finally {
    await writers.stop();
  }
  const after = await cluster.converged();
  expect(after.epoch).toBe(epoch + 1);
  expect(after.master).not.toBe(id);
  expect(await cluster.cli(['events', '--verbose'])).toContain(`node ${after.master} became master by switchover`);
  expect(await writers.check(after.master as number)).toMatchObject({ lost: [], invented: [] });
  expect(after.damage).toBeUndefined();
});

test('A master with a damaged page crashes once, stays during a pause, and is re-cloned after it.', async () => {
  const { id } = await cluster.master();
  expect(await cluster.cli(['pause'])).toContain('Automatic failover is paused');
  await cluster.cli(['cluster', 'stop']);
  damageTable(cluster, id, 'a', 'page');
  await cluster.resume();
  await untilDamage(cluster, `${id} s.a`);
  const { lastPass, differences } = await cluster.nextPass();
  expect(lastPass?.skipped).toMatchObject([{ table: 's.a', why: `node ${id} could not read it (page 9 is corrupt)` }]);
  expect(differences).toEqual([]);
  expect((await cluster.healthy()).master).toBe(id);
  const status = await cluster.cli(['status', '--timeout', '10']);
  expect(status).toContain(`Writes work, but node ${id} cannot read s.a (page 9 is corrupt).`);
  expect(status).toContain('found no difference in what it could compare');
  const verified = await cluster.cli(['verify', '--table', 's', '--json']).catch((error) => error);
  expect(verified.code).toBe(1);
  expect(JSON.parse(verified.stdout)).toMatchObject({ tables: 1, unreadable: [{ node: id, table: 's.a' }] });
  const other = String((id % 3) + 1);
  expect(await cluster.refused('repair', other, '--from', String(id))).toContain('its damage would be copied');
  expect([1, 2, 3].map((node) => asidesOf(cluster, node))).toEqual([0, 0, 0]);

  await cluster.cli(['resume']);
  await untilRecloned(cluster, id, 1);
  expect(await cluster.cli(['events'])).toContain('the master has switched over, because it cannot read s.a');
  expect(await cluster.adminQuery(id, 'SELECT COUNT(v) AS n FROM s.a')).toEqual([{ n: ROWS }]);
  expect([1, 2, 3].map((node) => crashesOf(cluster, node))).toEqual([1, 2, 3].map((node) => Number(node === id)));
});

test('A repair gives a replica that differs the data of the chosen node, and keeps its own.', async () => {
  const { id: from } = await cluster.master();
  const wrong = [1, 2, 3].find((node) => node !== from && asidesOf(cluster, node) === 0) as number;
  await cluster.keepDifferences(/^s\.b$/);
  await writeUnlogged(cluster, wrong, 'DELETE FROM s.b WHERE id = 7');
  await cluster.untilCheck('the alarm', ({ differing }) => differing.includes(wrong));
  expect(JSON.parse(await cluster.cli(['repair', '--from', String(from), '--json']))).toEqual({
    from,
    repaired: [wrong],
  });
  await cluster.untilCheck('the end of the alarm', ({ differences }) => differences.length === 0);
  expect(await cluster.adminQuery(wrong, 'SELECT COUNT(v) AS n FROM s.b')).toEqual([{ n: ROWS }]);
  expect(asidesOf(cluster, wrong)).toBe(1);
});
