import type { Connection, RowDataPacket } from 'mysql2/promise';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { type HostPort, TestCluster } from '../../support/cluster.ts';
import { FULL } from '../../support/tier.ts';
import { eventually } from '../../support/wait.ts';
import { Writers } from '../../support/workloads/writers.ts';

describe.runIf(FULL)('a cluster whose replicas are all busy with a DDL', () => {
  let cluster: TestCluster;

  beforeAll(async () => {
    cluster = await TestCluster.start({ config: '[proxy]\nro_max_lag_ms = 1500\nro_wait_ms = 500\n' });
    const { rw } = await cluster.master();
    await cluster.sql(rw, 'CREATE DATABASE d; CREATE TABLE d.t (id INT PRIMARY KEY); INSERT INTO d.t VALUES (1)');
    await cluster.converged();
  });
  afterAll(() => cluster?.destroy());

  async function connect(at: HostPort): Promise<Connection> {
    const connection = await cluster.connect(at, 'd');
    connection.on('error', () => {});
    onTestFinished(() => connection.destroy());
    return connection;
  }

  async function servedBy(connection: Connection): Promise<'master' | 'replica'> {
    const [[row]] = await connection.query<RowDataPacket[]>('SELECT @@super_read_only AS replica');
    return row?.['replica'] === 1 ? 'replica' : 'master';
  }

  it('serves the read-only ports from the master, does not delay commits, and returns to the replicas', async () => {
    const master = await cluster.master();
    const writers = await Writers.start(cluster, 2, [master.rw], 'd.rows');
    onTestFinished(() => writers.stop());
    await cluster.healthy();
    // The agent kills no session of its own account, so these locks make the DDL last as long as the test needs.
    const locks = await Promise.all((await cluster.replicas()).map(({ id }) => cluster.admin(id)));
    onTestFinished(() => locks.forEach((lock) => void lock.destroy()));
    for (const lock of locks) await lock.query('BEGIN; SELECT * FROM d.t');
    await cluster.sql(master.rw, 'ALTER TABLE d.t ADD COLUMN v INT, FORCE');
    // Flow control would be at its longest delay by a lag of 4 s.
    const flow = await eventually('a lag of 5 s', async () => {
      const { flow } = await cluster.status();
      return (flow?.candidateLagMs ?? 0) > 5000 && flow;
    });
    expect(flow).toMatchObject({ delayMs: 0 });

    const readers = await Promise.all((await cluster.status()).nodes.map(({ ro }) => connect(ro)));
    for (const reader of readers) {
      expect((await reader.query('SELECT * FROM t'))[0]).toEqual([{ id: 1, v: null }]);
      expect(await servedBy(reader)).toBe('master');
      await expect(reader.query('DELETE FROM t')).rejects.toMatchObject({ errno: 1290 });
    }

    for (const lock of locks) await lock.query('COMMIT');
    for (const reader of readers) {
      const answer = () => servedBy(reader).catch(({ message }: Error) => message);
      // An idle reader hears of it as an event, and then finds its connection closed.
      await expect.poll(answer).toMatch(/a replica is healthy again|closed state/);
    }
    for (const { ro } of (await cluster.healthy()).nodes) {
      const reader = await connect(ro);
      expect(await servedBy(reader)).toBe('replica');
      expect((await reader.query('SELECT * FROM t'))[0]).toEqual([{ id: 1, v: null }]);
    }
    expect(writers.errors).toEqual([]);
  });
});
