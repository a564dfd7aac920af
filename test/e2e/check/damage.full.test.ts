// Tests the kinds of damage, whoever hits them, and the cases in which no node may be re-cloned.

import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { TestCluster } from '../../support/cluster.ts';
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
import { FULL } from '../../support/tier.ts';
import { eventually } from '../../support/wait.ts';

const NODES = [1, 2, 3];

describe.runIf(FULL)('a node that cannot read a table', () => {
  let cluster: TestCluster;
  let [first, second] = [0, 0];
  const write = async (sql: string): Promise<unknown> => cluster.sql((await cluster.master()).rw, sql);
  const rowsOn = async (node: number, table: string): Promise<unknown> =>
    (await cluster.adminQuery(node, `SELECT COUNT(v) AS n FROM s.${table}`))[0]?.['n'];
  const whileStopped = async (node: number, harm: () => void): Promise<void> => {
    await cluster.cli(['node', 'stop', String(node)]);
    harm();
    await cluster.cli(['node', 'start', String(node)]);
  };

  beforeEach(async () => {
    cluster = await TestCluster.start({ config: '[check]\nmax_cpu_percent = 50\n' });
    await write(`CREATE DATABASE s; ${['a', 'b', 'c', 'd'].map(tableSql).join(' ')}`);
    const { master } = await cluster.converged();
    [first = 0, second = 0] = NODES.filter((node) => node !== master);
  });
  afterEach(() => cluster?.destroy());

  test('With reprovision off, it crashes once for each table and remembers that across a restart.', async () => {
    cluster.expectDifferences(/^s\.[abc]$/);
    await cluster.cli(['config', 'set', 'recovery.reprovision=off']);
    await whileStopped(first, () => {
      damageTable(cluster, first, 'a', 'zeros');
      damageTable(cluster, first, 'b', 'truncated');
      damageTable(cluster, first, 'c', 'missing');
    });
    await untilDamage(cluster, `${first} s.a`, `${first} s.b`, `${first} s.c`);
    await whileStopped(first, () => {});
    await cluster.converged();
    expect((await cluster.nextPass()).lastPass).toMatchObject({ tables: 1, skippedCount: 3 });
    await eventually('the reason', async () => (await cluster.cli(['status'])).includes('reprovision is off'));
    await cluster.cli(['switchover', '--timeout', '60']);
    expect((await cluster.master()).id).toBe(second);
    await cluster.cli(['config', 'set', 'recovery.reprovision=auto']);
    await untilRecloned(cluster, first, 1);
    expect(await Promise.all(['a', 'b', 'c'].map((table) => rowsOn(first, table)))).toEqual([ROWS, ROWS, ROWS]);
    expect(crashesOf(cluster, first)).toBe(2);
  });

  test('Without the check, it is re-cloned when a client or the applier hits a damaged page.', async () => {
    await cluster.cli(['config', 'set', 'check.enabled=false']);
    await cluster.untilCheck('the end of the check', ({ off }) => off !== null);
    await whileStopped(first, () => damageTable(cluster, first, 'a', 'page'));
    await expect(rowsOn(first, 'a')).rejects.toThrow();
    await untilRecloned(cluster, first, 1);
    await whileStopped(second, () => damageTable(cluster, second, 'b', 'page'));
    await write("UPDATE s.b SET v = 'new'");
    await untilRecloned(cluster, second, 1);
    expect(new Set(await cluster.checksums('s')).size).toBe(1);
  });

  test('A tablespace that is discarded everywhere accuses no node, unlike one that only the master lacks.', async () => {
    cluster.expectDifferences(/^s\.b$/);
    await write('ALTER TABLE s.a DISCARD TABLESPACE');
    const why = 'no node could read it (its tablespace is discarded)';
    expect((await cluster.nextPass()).lastPass?.skipped).toEqual([{ table: 's.a', why, lasting: true }]);
    expect((await cluster.status()).damage).toBeUndefined();
    await write('DROP TABLE s.a');
    const { id } = await cluster.master();
    await writeUnlogged(cluster, id, 'ALTER TABLE s.b DISCARD TABLESPACE');
    await untilRecloned(cluster, id, 1);
    expect(await rowsOn(id, 'b')).toBe(ROWS);
  });

  test('If all nodes have the damage, each crashes once, none is re-cloned, and DROP TABLE ends the alarm.', async () => {
    await cluster.cli(['cluster', 'stop']);
    for (const node of NODES) damageTable(cluster, node, 'a', 'zeros');
    await cluster.resume();
    await untilDamage(cluster, ...NODES.map((node) => `${node} s.a`));
    await cluster.converged();
    expect((await cluster.nextPass()).lastPass).toMatchObject({ tables: 3, skippedCount: 1 });
    expect(await cluster.cli(['status'])).toContain('No node is free of damage');
    await write('DROP TABLE s.a');
    await untilDamage(cluster);
    expect(NODES.map((node) => crashesOf(cluster, node))).toEqual([1, 1, 1]);
    expect(NODES.map((node) => asidesOf(cluster, node))).toEqual([0, 0, 0]);
  });
});
