import type { RowDataPacket } from 'mysql2/promise';
import { expect, it, onTestFinished } from 'vitest';
import { TestCluster } from '../../support/cluster.ts';
import { FULL } from '../../support/tier.ts';
import { eventually } from '../../support/wait.ts';

const SLOW_READ = '/*phxsql:slave*/ SELECT 1 FROM d.t WHERE SLEEP(600)';

it.runIf(FULL)('KILL QUERY ends a read on a replica through every port of a cluster that can start one', async () => {
  const cluster = await TestCluster.start();
  onTestFinished(() => cluster.destroy());
  const { nodes, master } = await cluster.healthy();
  await cluster.sql(
    nodes[0]!.rw,
    'CREATE DATABASE d; CREATE TABLE d.t (a INT PRIMARY KEY); INSERT INTO d.t VALUES (1)',
  );
  const replicas = nodes.filter(({ id }) => id !== master);
  const onReplicas = async (sql: string): Promise<number> => {
    const counts = await Promise.all(replicas.map(({ id }) => cluster.adminQuery<{ n: number }>(id, sql)));
    return counts.reduce((sum, [row]) => sum + Number(row?.n), 0);
  };
  await eventually(
    'the row on both replicas',
    30_000,
    async () => (await onReplicas('SELECT COUNT(*) AS n FROM d.t')) === 2,
  );
  const running = "SELECT COUNT(*) AS n FROM performance_schema.processlist WHERE STATE = 'User sleep'";
  const atMaster = nodes.find(({ id }) => id === master)!;
  const pairs = [
    ...nodes.map((node) => [replicas[0]!.split!, node.split!] as const),
    // The master's node is the one that has two replicas to choose from.
    [atMaster.ro, atMaster.ro] as const,
  ];
  for (const [victimAt, killerAt] of pairs) {
    const [victim, killer] = [await cluster.connect(victimAt), await cluster.connect(killerAt)];
    const killed = victim.query<RowDataPacket[]>(SLOW_READ).catch((error: unknown) => error);
    await eventually('the read on a replica', 30_000, async () => (await onReplicas(running)) === 1);
    await killer.query(`KILL QUERY ${victim.threadId}`);
    expect(await killed).toMatchObject({ errno: 1317 });
    await victim.end();
    await killer.end();
  }
  // Between hosts, only the port's own account can see the sessions of another node.
  const grants = await cluster.adminQuery(replicas[0]!.id, 'SHOW GRANTS FOR phxsql_proxy');
  expect(JSON.stringify(grants)).toContain('`performance_schema`.`session_connect_attrs`');
});
