// Cuts the node from which the old server of a move reads off from the other nodes, but not from that server.

import { mkdtempDisposableSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import type { ClusterStatus } from '../../../observe/status/status.ts';
import { PartitionedCluster } from '../../support/faults/partitioned-cluster.ts';
import { testMysqlInstall } from '../../support/mysqld.ts';
import { namespaceObstacle } from '../../support/network-namespace.ts';
import { eventually } from '../../support/wait.ts';
import { APP, GTIDS, StockSource } from './site.ts';

const SOURCE_HOST = 'SELECT HOST AS host FROM performance_schema.replication_connection_configuration';

test.runIf(namespaceObstacle() === null)('the old server moves on, and the status tells what it lacks', async () => {
  using home = mkdtempDisposableSync(join(tmpdir(), 'phx-e2e-cut-off-way-back-'));
  using cluster = await PartitionedCluster.onlyHosts(3);
  await using cleanup = new AsyncDisposableStack();
  const install = testMysqlInstall();
  const source = await StockSource.make(home.path, { ...install, command: [...cluster.onClient, ...install.command] });
  cleanup.defer(() => source.server.kill());
  await source.start([...GTIDS, '--bind-address=*']);
  await source.populate();
  await source.allowFollowing();
  await source.server.query('GRANT ALL ON *.* TO mover', "CREATE USER root@'%' ACCOUNT LOCK");
  const status = async (id: number): Promise<ClusterStatus> =>
    JSON.parse((await cluster.phxsql(id, 'status --json --timeout 1')).output);
  const acked: { n: number }[] = [];
  const insert = async (): Promise<void> => {
    const sql = `INSERT INTO shop.orders VALUES (0, ${acked.length})`;
    const client = `MYSQL_PWD='${APP.password}' mysql --no-defaults -h db2 -P 54321 -u app -e '${sql}'`;
    expect(await cluster.shell(null, client)).toMatchObject({ code: 0 });
    acked.push({ n: acked.length });
  };
  const rows = () => source.server.query('SELECT n FROM shop.orders ORDER BY n');

  await cluster.succeed(null, 'init --hosts db1 --out prod');
  await cluster.succeed(
    1,
    `init --follow mysql://mover@client:${source.port}?ssl-ca=${source.server.datadir}/ca.pem --password-file ${source.passwordFile}`,
  );
  await cluster.startNode(1);
  await eventually('the standby', async () => (await status(1)).standby?.state === 'following', { everyMs: 500 });
  for (const id of [2, 3]) {
    await cluster.succeed(null, `init --hosts db${id} --out prod`);
    await cluster.startNode(id);
    await cluster.succeed(id, 'member add');
  }
  await cluster.succeed(1, 'promote --stop-source-writes --keep-source --cluster-ca none');
  await cluster.succeed(1, 'switchover 2 --yes');
  await insert();
  await expect.poll(rows).toEqual(acked);
  expect(await source.server.query(SOURCE_HOST)).toEqual([{ host: 'db1' }]);

  await cluster.cut(cluster.linksOf(1));
  for (let more = 0; more < 10; more += 1) await insert();
  await expect.poll(rows, { interval: 250 }).toEqual(acked);
  expect(await source.server.query(SOURCE_HOST)).not.toEqual([{ host: 'db1' }]);

  // A server that reaches only the dump port of that node has nowhere to go.
  const drop = (how: string) => cluster.shell(null, `iptables -w ${how} OUTPUT ! -d db1 -p tcp --dport 6000 -j DROP`);
  const dropFrom = (how: string) =>
    cluster.shell(null, `iptables -w ${how} INPUT ! -s db1 -p tcp --sport 6000 -j DROP`);
  await Promise.all([drop('-A'), dropFrom('-A')]);
  await insert();
  const wayBack = async () => (await status(2)).wayBack;
  await eventually('a lag', async () => ((await wayBack())?.lagMs ?? 0) > 0);
  await expect.poll(wayBack).toMatchObject({ state: 'stopped' });
  expect(await cluster.phxsql(2, 'way-back resume')).toMatchObject({ code: 1 });
  await Promise.all([drop('-D'), dropFrom('-D')]);

  await cluster.succeed(2, 'way-back resume');
  expect(await cluster.succeed(2, 'swap')).toContain('takes the writes now');
  expect(await rows()).toEqual(acked);
});
