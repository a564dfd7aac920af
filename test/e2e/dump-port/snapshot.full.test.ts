// A snapshot that is taken through the dump port matches the position that the port reports.

import type { Connection } from 'mysql2/promise';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import { batchHoles } from '../../../mysql/gtid/batch-gtids.ts';
import { GtidSet } from '../../../mysql/gtid/gtid-set.ts';
import type { NodeState } from '../../../observe/status/status.ts';
import type { TestCluster } from '../../support/cluster.ts';
import { FULL } from '../../support/tier.ts';
import { eventually, promisedWithin } from '../../support/wait.ts';
import { CDC, Load, readToEnd, rowsOf, type Status, startSourceCluster, statusOf } from './source-cluster.ts';

const BEGIN = 'START TRANSACTION /*!40100 WITH CONSISTENT SNAPSHOT */';

describe.runIf(FULL)('a snapshot through the dump port', () => {
  let cluster: TestCluster;
  let master: NodeState;
  const open: Connection[] = [];

  beforeAll(async () => {
    cluster = await startSourceCluster();
  });
  beforeEach(async () => {
    await cluster.converged();
    master = await cluster.master();
  });
  afterEach(() => {
    for (const connection of open.splice(0)) connection.destroy();
  });
  afterAll(() => cluster?.destroy());

  async function connect(node: NodeState): Promise<Connection> {
    const connection = await cluster.connect(node.dump, 's', CDC);
    open.push(connection.on('error', () => {}));
    return connection;
  }

  const idsIn = async (connection: Connection): Promise<number[]> =>
    (await rowsOf<{ id: number }>(connection, 'SELECT id FROM t')).map(({ id }) => id);

  /** The snapshot and the log after its position hold each row of the table exactly once. */
  async function expectMatch(
    snapshot: readonly number[],
    { File, Position, Executed_Gtid_Set }: Status,
  ): Promise<void> {
    const all = (await cluster.sql<{ id: number }>(master.rw, 'SELECT id FROM s.t ORDER BY id')).map(({ id }) => id);
    await cluster.converged();
    for (const start of [{ file: File, position: Position }, { gtidSet: Executed_Gtid_Set }]) {
      const { ids } = await readToEnd(cluster, master.dump, start);
      expect(ids.length).toBeGreaterThan(0);
      expect([...snapshot, ...ids].sort((a, b) => a - b)).toEqual(all);
    }
  }

  /** The node on which the CDC account has its only session. */
  async function readerNode(): Promise<NodeState> {
    const sql = `SELECT id FROM information_schema.processlist WHERE user = '${CDC.user}'`;
    for (const node of await cluster.replicas()) if ((await cluster.adminQuery(node.id, sql)).length > 0) return node;
    throw new Error('no replica has a session of the CDC account');
  }

  test('matches its position on every node, under a load that is applied in batches, and stops no writer', async () => {
    const taken: [number[], Status][] = [];
    {
      await using load = new Load(cluster, master.rw, 48);
      const [replica] = (await cluster.replicas()) as [NodeState];
      await eventually('a batch', async () => {
        const [row] = await cluster.adminQuery(replica.id, 'SELECT @@gtid_executed AS executed');
        return !batchHoles(GtidSet.parse(String(row?.['executed']))).isEmpty;
      });
      for (const node of (await cluster.status()).nodes) {
        const [connection, second] = [await connect(node), await connect(node)];
        await connection.query('SET autocommit = 0');
        await connection.query('SHOW FULL TABLES');
        await connection.query('FLUSH /*!40101 LOCAL */ TABLES');
        await connection.query('FLUSH TABLES WITH READ LOCK');
        await connection.query(BEGIN);
        await load.advance(100);
        await second.query('SET TRANSACTION ISOLATION LEVEL REPEATABLE READ');
        await second.query(BEGIN);
        const status = await statusOf(connection);
        const [{ executed } = {}] = await rowsOf(connection, 'SELECT @@GLOBAL.gtid_executed AS executed');
        expect(GtidSet.parse(String(executed)).toString()).toBe(status.Executed_Gtid_Set);
        await connection.query('UNLOCK TABLES');
        await load.advance(100);
        const ids = await idsIn(connection);
        expect(await idsIn(second)).toEqual(ids);
        taken.push([ids, status]);
        await connection.query('COMMIT');
        expect(await rowsOf(connection, 'SELECT @@read_only AS onReplica')).toEqual([{ onReplica: 0 }]);
      }
    }
    for (const [ids, status] of taken) await expectMatch(ids, status);
  });

  test('the replica goes on when the client leaves without unlocking', async () => {
    const connection = await connect(master);
    await connection.query('FLUSH TABLES WITH READ LOCK');
    await cluster.sql(master.rw, 'INSERT INTO s.t VALUES (1)');
    connection.destroy();
    const { nodes, gtid } = await cluster.converged();
    expect(nodes.map(({ gtidExecuted }) => gtidExecuted)).toEqual([gtid, gtid, gtid]);
  });

  test('may block an applier and outlast a switchover, until its node is the last that could become master', async () => {
    await cluster.sql(master.rw, 'CREATE TABLE s.altered (id INT PRIMARY KEY); INSERT INTO s.altered VALUES (1)');
    const connection = await connect(master);
    for (const sql of ['FLUSH TABLES WITH READ LOCK', BEGIN, 'UNLOCK TABLES', 'SELECT * FROM altered']) {
      await connection.query(sql);
    }
    const blocked = await readerNode();
    await cluster.sql(master.rw, 'ALTER TABLE s.altered ADD v INT; INSERT INTO s.altered VALUES (2, 2)');
    // Any other session is killed after a second.
    await eventually('a blocked applier', async () => (await cluster.node(blocked.id)).lagMs! > 4000);
    await cluster.cli(['switchover']);
    expect(await rowsOf(connection, 'SELECT * FROM altered')).toEqual([{ id: 1 }]);
    await cluster.cli(['maintenance', 'on', String(master.id)]);
    await promisedWithin(30_000, 'the end of the snapshot', () =>
      connection.ping().then(
        () => false,
        () => true,
      ),
    );
    await cluster.cli(['maintenance', 'off', String(master.id)]);
  });

  test('a lock on the last node that could become master is lost, and its client is told', async () => {
    const connection = await connect(master);
    await connection.query('FLUSH TABLES WITH READ LOCK');
    const held = await readerNode();
    await cluster.sql(master.rw, 'INSERT INTO s.t VALUES (2)');
    const other = (await cluster.replicas()).find(({ id }) => id !== held.id) as NodeState;
    await cluster.cli(['maintenance', 'on', String(other.id)]);
    await eventually('the row on the replica', async () => {
      return (await cluster.adminQuery(held.id, 'SELECT id FROM s.t WHERE id = 2')).length === 1;
    });
    await expect(connection.query('UNLOCK TABLES')).rejects.toThrow();
    await cluster.cli(['maintenance', 'off', String(other.id)]);
  });

  test('a session that cannot move to a replica locks the master, if its account has the privilege', async () => {
    const connection = await connect(master);
    await connection.query('SET @kept = 1');
    await expect(connection.query('FLUSH TABLES WITH READ LOCK')).rejects.toMatchObject({
      errno: 1227,
      message: expect.stringContaining('grant the account FLUSH_TABLES'),
    });
    await cluster.sql(master.rw, `GRANT FLUSH_TABLES ON *.* TO ${CDC.user}`);
    let snapshot: number[];
    let status: Status;
    {
      await using load = new Load(cluster, master.rw, 8);
      await load.advance(50);
      const allowed = await connect(master);
      for (const sql of ['SET @kept = 1', 'FLUSH TABLES WITH READ LOCK', BEGIN]) await allowed.query(sql);
      status = await statusOf(allowed);
      await allowed.query('UNLOCK TABLES');
      await load.advance(50);
      snapshot = await idsIn(allowed);
    }
    await expectMatch(snapshot, status);
  });
});
