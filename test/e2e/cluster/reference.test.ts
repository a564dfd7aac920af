// The short form of `npm run bench:size`. It checks what happens on a small reference database, and measures no time.

import { afterAll, beforeAll, expect, test } from 'vitest';
import { type HostPort, TestCluster } from '../../support/cluster.ts';
import { Pools } from '../../support/reference/pools.ts';
import { BIG_TABLE_SQL, countOf, range, SIZES, tenantSql } from '../../support/reference/shape.ts';

let cluster: TestCluster;

beforeAll(async () => {
  cluster = await TestCluster.start();
  const statements = [...BIG_TABLE_SQL, ...range(SIZES.small).flatMap(tenantSql)];
  await cluster.sql((await cluster.master()).rw, statements.join(';'));
});
afterAll(() => cluster?.destroy());

test('pools get no error in a switchover, and return after a crash with one change of master', async () => {
  const ports = (await cluster.converged()).nodes.map(({ split }) => split as HostPort);
  await using pools = new Pools({ size: 'small', ports });
  expect(await pools.useAll()).toEqual({});
  await pools.startTraffic();
  await cluster.cli(['switchover', '--yes']);
  expect(await pools.useAll()).toEqual({});

  const { master, epoch } = await cluster.healthy();
  await cluster.killMysqld(master as number);
  await pools.useAll(countOf('small', 'connections'));
  expect((await cluster.converged()).epoch).toBe(epoch + 1);
  await cluster.cli(['verify']);
});

test('the master measures its data, and its metrics show what each task costs', async () => {
  const { http, rpc } = await cluster.master();
  const dataBytes = async () => (await cluster.agentReportAt(rpc))?.dataBytes;
  await expect.poll(dataBytes).toBeGreaterThan(countOf('small', 'bigRows') * 100);
  const metrics = async () => (await fetch(`http://${http.host}:${http.port}/metrics`)).text();
  for (const task of ['probe', 'table_survey', 'unlogged_writes']) {
    const cost = new RegExp(`^phxsql_task_seconds_total\\{task="${task}"\\} [0.]*[1-9]`, 'm');
    await expect.poll(metrics).toMatch(cost);
  }
});
