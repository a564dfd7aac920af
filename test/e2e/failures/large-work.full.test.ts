/** Work that is large, long or sudden must not be mistaken for a fault. All settings of the cluster are the defaults. */
import { randomBytes } from 'node:crypto';
import { Readable } from 'node:stream';
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest';
import type { ClusterStatus } from '../../../observe/status/status.ts';
import { TestCluster } from '../../support/cluster.ts';
import { beyond, MiB, peakMemory } from '../../support/memory.ts';
import { createConnection } from '../../support/mysql-client.ts';
import { FULL } from '../../support/tier.ts';

const LOAD_BYTES = 2e9;
const ROW_BYTES = 2000;
const ROWS = LOAD_BYTES / ROW_BYTES;
const ALTER_MS_MIN = 120_000;
const TABLES = 20_000;
const CONNECTS = 5_000;
const timeout = 3_600_000;

describe.runIf(FULL)('Large work commits without a failover or a re-clone', () => {
  let cluster: TestCluster;
  let before: ClusterStatus;
  const login = { user: 'root', password: 'test root password', database: 'big' };
  const onEach = (sql: string) => Promise.all(before.nodes.map(({ id }) => cluster.adminQuery(id, sql)));
  /** Clients use the port of a replica's node, so their traffic crosses a proxy to another node. */
  const port = () => before.nodes.find(({ id }) => id !== before.master)!.rw;

  beforeAll(async () => {
    cluster = await TestCluster.start({ defaultCheck: true, config: '[mysqld]\nlocal_infile = true' });
    await cluster.sql((await cluster.master()).rw, 'CREATE DATABASE big');
    before = await cluster.converged();
  }, timeout);
  afterAll(() => cluster?.destroy(), timeout);

  afterEach(async () => {
    const after = await cluster.converged(timeout);
    const peaks = peakMemory(after);
    console.log(`The largest of our processes has used ${Math.round(Math.max(...peaks.values()) / MiB)} MiB.`);
    const events = await cluster.cli(['events']);
    // A re-clone would have restarted mysqld.
    const facts = ({ epoch, nodes }: ClusterStatus) => ({ epoch, pids: nodes.map(({ pids }) => pids) });
    expect(facts(after), events).toEqual(facts(before));
    expect(beyond(peaks, 500 * MiB)).toEqual([]);
  }, timeout);

  test('for a storm of 5,000 connects.', { timeout }, async () => {
    await cluster.sql(port(), 'CREATE TABLE big.visits (id INT PRIMARY KEY)');
    const visit = async (id: number) => {
      const connection = await createConnection({
        ...before.nodes[id % before.nodes.length]!.rw,
        ...login,
        connectTimeout: 120_000,
        maxPreparedStatements: 1,
      });
      await connection.query('INSERT INTO visits VALUES (?)', [id]);
      return connection;
    };
    const visits = await Promise.allSettled(Array.from({ length: CONNECTS }, (_, id) => visit(id)));
    for (const each of visits) if (each.status === 'fulfilled') each.value.destroy();
    const errors = visits.flatMap((each) => (each.status === 'rejected' ? [String(each.reason)] : []));
    expect(
      [...Map.groupBy(errors, (error) => error.replace(/\d+/g, 'N'))].map(([said, all]) => `${all.length}: ${said}`),
    ).toEqual([]);
    expect(await cluster.sql(port(), 'SELECT COUNT(*) AS n FROM big.visits')).toEqual([{ n: CONNECTS }]);
  });

  test('for one LOAD DATA of 2 GB.', { timeout }, async () => {
    const filler = randomBytes(ROW_BYTES / 2).toString('hex');
    function* lines() {
      for (let first = 0; first < ROWS; first += 100) {
        yield Buffer.from(Array.from({ length: 100 }, (_, i) => `${first + i}\t${filler}\n`).join(''));
      }
    }
    const connection = await createConnection({
      ...port(),
      ...login,
      infileStreamFactory: () => Readable.from(lines()),
    });
    await connection.query(`CREATE TABLE loaded (id INT PRIMARY KEY, body VARBINARY(${ROW_BYTES}))`);
    await connection.query("LOAD DATA LOCAL INFILE 'rows' INTO TABLE loaded");
    await connection.end();
    await cluster.converged(timeout);
    expect(await onEach('SELECT COUNT(*) AS n FROM big.loaded')).toEqual(Array(3).fill([{ n: ROWS }]));
  });

  test('for an ALTER that runs for minutes, on the master and then on the replicas.', { timeout }, async () => {
    // The time comes from a generated column that is costly to compute, so that the test needs no huge table.
    const costly = 'SHA2(REPEAT(SHA2(id, 512), 8000), 512)';
    const timed = async (sql: string): Promise<number> => {
      const began = performance.now();
      await cluster.sql(port(), sql);
      return performance.now() - began;
    };
    const fill = (table: string, rows: number) =>
      timed(`SET cte_max_recursion_depth = ${rows}; CREATE TABLE big.${table} (id INT PRIMARY KEY);
        INSERT INTO big.${table} WITH RECURSIVE n (id) AS (SELECT 1 UNION ALL SELECT id + 1 FROM n WHERE id < ${rows}) SELECT id FROM n`);
    const alter = (table: string) => timed(`ALTER TABLE big.${table} ADD digest CHAR(128) AS (${costly}) STORED`);
    await fill('sample', 1000);
    await fill('altered', Math.ceil((1000 * 1.5 * ALTER_MS_MIN) / (await alter('sample'))));
    console.log(`The ALTER took ${Math.round((await alter('altered')) / 1000)} s on the master.`);
    // These wait behind the ALTER on the replicas, so flow control must not stop them for ever.
    for (let id = 1; id <= 100; id += 1) await cluster.sql(port(), `DELETE FROM big.altered WHERE id = ${id}`);
    await cluster.converged(timeout);
    expect(await onEach('SELECT id, LENGTH(digest) AS n FROM big.altered LIMIT 1')).toEqual(
      Array(3).fill([{ id: 101, n: 128 }]),
    );
  });

  test('for 20,000 tables.', { timeout }, async () => {
    const SESSIONS = 16;
    const create = async (session: number) => {
      const connection = await createConnection({ ...port(), ...login });
      for (let table = session; table < TABLES; table += SESSIONS) {
        await connection.query(`CREATE TABLE many_${table} (id INT PRIMARY KEY)`);
      }
      await connection.query(`INSERT INTO many_${session} VALUES (1)`);
      await connection.end();
    };
    await Promise.all(Array.from({ length: SESSIONS }, (_, session) => create(session)));
    await cluster.converged(timeout);
    const count =
      "SELECT COUNT(*) AS n FROM information_schema.TABLES WHERE TABLE_SCHEMA = 'big' AND TABLE_NAME LIKE 'many%'";
    expect(await onEach(count)).toEqual(Array(3).fill([{ n: TABLES }]));
  });
});
