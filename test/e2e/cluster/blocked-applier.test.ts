// Whatever a client's session makes an applier wait for, that session is killed, and no other (docs/OPERATIONS.md).

import type { Connection } from 'mysql2/promise';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { TestCluster } from '../../support/cluster.ts';
import { eventually } from '../../support/wait.ts';

let cluster: TestCluster;
beforeAll(async () => {
  cluster = await TestCluster.start({ longLease: true });
  const tables = ['t', 'other'].map(
    (name) => `CREATE TABLE d.${name} (id INT PRIMARY KEY, n INT); INSERT INTO d.${name} VALUES (1, 0)`,
  );
  await cluster.sql((await cluster.master()).rw, ['CREATE DATABASE d', ...tables].join('; '));
  await cluster.converged();
});
afterAll(() => cluster?.destroy());

const LONG_READ = 'SELECT SLEEP(1000) FROM t';
const IDLE_READER = 'BEGIN; SELECT * FROM t';
const WRITE = 'UPDATE t SET n = n + 1';

/** The sessions on the replica that have to end and that have to stay, and then the master's statement. */
const CASES: readonly (readonly [killed: string, spared: readonly string[], statement: string])[] = [
  [LONG_READ, [IDLE_READER], 'FLUSH TABLES'],
  [LONG_READ, ['SELECT SLEEP(1000) FROM other'], 'FLUSH TABLES d.t'],
  ['HANDLER t OPEN', [IDLE_READER], 'FLUSH TABLES'],
  ['LOCK TABLES t READ', ['LOCK TABLES other READ'], 'FLUSH TABLE `t`'],
  // These wait for the reader, and the applier queues behind them.
  ['FLUSH LOCAL TABLES t WITH READ LOCK', [IDLE_READER], WRITE],
  ['REPAIR LOCAL TABLE t', [IDLE_READER], WRITE],
  ['FLUSH TABLES WITH READ LOCK', [IDLE_READER], WRITE],
  ['BEGIN; SELECT * FROM t FOR SHARE', [IDLE_READER], WRITE],
];

test.each(CASES)('%s is killed, but not %j, if the master runs %s', async (killed, spared, statement) => {
  const [replica] = await cluster.replicas();
  const sessions = async (): Promise<number[]> =>
    (await cluster.adminQuery<{ Id: number }>(replica!.id, 'SHOW PROCESSLIST')).map(({ Id }) => Id);
  const begin = async (sql: string): Promise<Connection> => {
    const connection = await cluster.connect(replica!.mysql, 'd');
    connection.on('error', () => {});
    onTestFinished(() => void cluster.adminQuery(replica!.id, `KILL ${connection.threadId}`).catch(() => {}));
    let hasEnded = false;
    const end = (): void => {
      hasEnded = true;
    };
    connection.query(sql).then(end, end);
    const waits = `SELECT 1 FROM performance_schema.processlist WHERE ID = ${connection.threadId} AND STATE RLIKE 'sleep|Waiting'`;
    await eventually('its start', async () => hasEnded || (await cluster.adminQuery(replica!.id, waits)).length > 0);
    return connection;
  };
  const others = [];
  for (const sql of spared) others.push((await begin(sql)).threadId);
  const blocker = (await begin(killed)).threadId;

  await cluster.sql((await cluster.master()).rw, `USE d; ${statement}`);
  await cluster.converged();
  const left = await sessions();
  expect(left).not.toContain(blocker);
  expect(left).toEqual(expect.arrayContaining(others));
  expect((await cluster.node(replica!.id)).pids.mysqld).toBe(replica!.pids.mysqld);
  for (const id of others) await cluster.adminQuery(replica!.id, `KILL ${id}`);
});

test.each([
  ['FLUSH TABLES WITH READ LOCK', 'UNLOCK TABLES', /^Writes are stopped: a session on the master.*global read lock/],
  ['SET GLOBAL read_only = ON', 'SET GLOBAL read_only = OFF', /^Writes are stopped: read_only was switched on/],
])('On the master, %s is left alone, and the first line of status names it.', async (begin, end, firstLine) => {
  const { id, rw } = await cluster.master();
  const session = await cluster.admin(id);
  onTestFinished(() => session.destroy());
  await session.query(begin);
  const written = cluster.sql(rw, `USE d; ${WRITE}`).catch(() => {});
  await eventually('the stall is shown', async () => (await cluster.status()).writesStalled !== undefined);
  expect(await cluster.refused('status', '--timeout', '10')).toMatch(firstLine);
  await session.query(end);
  await written;
  await eventually('its end is shown', async () => (await cluster.status()).writesStalled === undefined);
  expect((await cluster.master()).id).toBe(id);
});
