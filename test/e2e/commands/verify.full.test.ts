import { spawn } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Connection } from 'mysql2/promise';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { NodeState } from '../../../observe/status/status.ts';
import { BIN, TestCluster } from '../../support/cluster.ts';
import { writeUnlogged } from '../../support/faults/unlogged.ts';
import { fetchWithToken } from '../../support/node-http.ts';
import { FULL } from '../../support/tier.ts';
import { eventually, promisedWithin } from '../../support/wait.ts';
import { VERIFIED_TABLES } from '../../support/workloads/verified-tables.ts';

type Found = Readonly<{
  tables: number;
  rows: number;
  snapshots: number;
  nodes: readonly number[];
  differences: readonly Readonly<{ node: number; table: string; what: string; from: string; to: string }>[];
}>;
type Outcome = Readonly<{ code: number; found: Found; said: string }>;

describe.runIf(FULL)('phxsql verify', () => {
  let cluster: TestCluster;
  beforeAll(async () => {
    cluster = await TestCluster.start();
    await cluster.keepDifferences(/^v\.(words|keyless|secret)$/);
    const { nodes } = await cluster.converged();
    await cluster.sql(nodes[0]!.rw, VERIFIED_TABLES);
    await cluster.converged();
  });
  afterAll(() => cluster?.destroy());

  const verify = async (...args: string[]): Promise<Outcome> => {
    const read = (text: string): Found => JSON.parse(text || '{}') as Found;
    try {
      return { code: 0, found: read(await cluster.cli(['verify', '--json', ...args], 300_000)), said: '' };
    } catch (error) {
      const { code = -1, stdout = '', stderr = '' } = error as { code?: number; stdout?: string; stderr?: string };
      if (stdout === '') throw error;
      return { code, found: read(stdout), said: stderr };
    }
  };
  const replicaOf = async (): Promise<NodeState> => {
    const { nodes, master } = await cluster.healthy();
    return nodes.find(({ id }) => id !== master)!;
  };

  test('equal data of all column types is reported as equal', async () => {
    const { code, found, said } = await verify('--load', '100');
    expect({ code, said, differences: found.differences }).toEqual({ code: 0, said: '', differences: [] });
    expect(found.nodes).toEqual([1, 2, 3]);
    expect(found.tables).toBe(6);
    expect(found.rows).toBe(2 + 900 + 3 + 3 + 0 + 1);
    expect(existsSync(join(cluster.dir, 'verify.json'))).toBe(false);
  });

  test('a table under a write load gives no false alarm', async () => {
    const { rw } = await cluster.master();
    // On a busy machine the master may change, here and below, so the clients reconnect.
    await eventually('two tables', () =>
      cluster.sql(
        rw,
        `DROP TABLE IF EXISTS v.busy, v.bag; CREATE TABLE v.bag (n INT);
         CREATE TABLE v.busy (id INT AUTO_INCREMENT PRIMARY KEY, n INT NOT NULL, t VARCHAR(200));
         SET SESSION cte_max_recursion_depth = 30000; INSERT INTO v.busy (n, t) WITH RECURSIVE s (n) AS
           (SELECT 1 UNION ALL SELECT n + 1 FROM s WHERE n < 20000) SELECT n, REPEAT('r', 150) FROM s`,
      ),
    );
    let writes = 0;
    const stop = new AbortController();
    const writer = async (i: number): Promise<void> => {
      const enter = (): Promise<Connection> =>
        eventually('a connection', async () => {
          const made = await cluster.connect(rw, 'v');
          // A lost connection shows in the next statement.
          made.on('error', () => {});
          return made;
        });
      let connection = await enter();
      for (let k = 0; !stop.signal.aborted; k += 1) {
        const write = (sql: string, values: number[]) =>
          connection.query(sql, values).catch(async (error: { errno?: number; fatal?: boolean }) => {
            // Two clients may lock the same rows in a different order, and then one gets the usual deadlock error.
            if (error.errno === 1213) return;
            if (error.errno !== 1053 && !error.fatal) throw error;
            connection.destroy();
            connection = await enter();
          });
        const at = 1 + ((k * 37 + i) % 19_000);
        await write('UPDATE busy SET n = n + 1 WHERE id BETWEEN ? AND ?', [at, at + 19]);
        await write('DELETE FROM busy WHERE id = ?', [1 + ((k * 101 + i) % 20_000)]);
        await write("INSERT INTO busy (n, t) VALUES (?, 'new'); INSERT INTO bag VALUES (?)", [k, i]);
        writes += 1;
      }
      connection.destroy();
    };
    const writers = Promise.all(Array.from({ length: 4 }, (_, i) => writer(i)));
    try {
      const results: Outcome[] = [];
      for (let i = 0; i < 3; i += 1) results.push(await verify());
      expect(results.map(({ code, found }) => [code, found.differences])).toEqual(results.map(() => [0, []]));
      for (const { found } of results) expect(found.rows).toBeGreaterThan(15_000);
    } finally {
      stop.abort();
      await writers;
    }
    expect(writes).toBeGreaterThan(50);
    await cluster.converged();
  });

  test('a row that was altered behind the cluster is found by its key, and its node goes out of service', async () => {
    const node = await replicaOf();
    await writeUnlogged(
      cluster,
      node.id,
      'UPDATE v.words SET n = -1 WHERE n = 417',
      'DELETE FROM v.words WHERE n = 419',
    );
    const { code, found, said } = await verify('--table', 'v.words');
    expect(code).toBe(1);
    expect(found.differences).toEqual([
      expect.objectContaining({ node: node.id, table: 'v.words', what: '1 rows changed, 1 missing, 0 extra' }),
    ]);
    // 417 % 4 = 1: Ünder, 417 % 97 = 29; 419 % 4 = 3, 419 % 97 = 31.
    expect([found.differences[0]!.from, found.differences[0]!.to].sort()).toEqual([
      `("Ünder29", 2026-01-01 00:06:57.000, 0x000001A1)`,
      `("日本31", 2026-01-01 00:06:59.000, 0x000001A3)`,
    ]);
    expect(said).toContain(`node ${node.id} is out of service (maintenance)`);
    const answer = await promisedWithin(30_000, 'out of the rotation', async () => {
      const response = await fetchWithToken(cluster, node.http, '/replica');
      return response.status === 503 && response.text();
    });
    expect(answer).toContain('maintenance');
    const events = JSON.parse(await cluster.cli(['events', '--kind', 'verify', '--json'])) as {
      what: string;
      node: number;
    }[];
    expect(events.map((each) => each.node).sort()).toEqual([1, 2, 3]);
    expect(events[0]!.what).toBe(`node ${node.id} differs in v.words: 1 rows changed, 1 missing, 0 extra`);

    // Follow the remedy. The node is re-cloned, and then nothing differs.
    await cluster.cli((/run phxsql (repair \d --from \d)/.exec(said)?.[1] ?? '').split(' '));
    await cluster.converged();
    await cluster.cli(['maintenance', 'off', String(node.id)]);
    expect((await verify()).code).toBe(0);
  });

  test('a master that differs is reported and stays in service, as are missing tables and tables without a key', async () => {
    const master = (await cluster.healthy()).master!;
    await writeUnlogged(
      cluster,
      master,
      'INSERT INTO v.keyless VALUES (2, NULL)',
      'CREATE TABLE v.secret (id INT PRIMARY KEY)',
    );
    const { code, found, said } = await verify();
    expect(code).toBe(1);
    const what = found.differences.map((each) => [each.node, each.table, each.what]);
    expect(what).toContainEqual([master, 'v.keyless', 'its rows differ; it has 4, and the others have 3']);
    expect(what).toContainEqual([master, 'v.secret', 'only it has such a table']);
    expect(said).not.toContain('out of service');
    expect((await cluster.node(master)).reason).not.toContain('in maintenance');
  });

  test('an interrupted run resumes where it stopped', async () => {
    const file = join(cluster.dir, 'verify.json');
    // Progress is saved twice a second, and a fast machine compares the first 20,000 rows within that time.
    const { rw } = await cluster.master();
    for (let i = 0; i < 4; i += 1) await cluster.sql(rw, 'INSERT INTO v.busy (n, t) SELECT n, t FROM v.busy');
    await cluster.converged();
    const command = ['verify', '--table', 'v.busy', '--report-only', '--dir', cluster.dir];
    const child = spawn(process.execPath, [BIN, ...command, '--load', '2']);
    const rows = (): number =>
      existsSync(file) ? (JSON.parse(readFileSync(file, 'utf8')) as { rows: number }).rows : 0;
    const before = await eventually('some rows compared', async () => rows() > 0 && rows());
    const gone = new Promise((resolve) => child.once('exit', resolve));
    child.kill('SIGINT');
    await gone;
    expect(existsSync(file)).toBe(true);
    const { code, text } = await cluster.exit([...command, '--load', '100'], true);
    expect(code, text).toBe(0);
    expect(text).toMatch(/resuming the interrupted run: 0 tables and [1-9]\d* rows/);
    const [row] = await cluster.sql<{ n: number }>((await cluster.master()).rw, 'SELECT COUNT(*) AS n FROM v.busy');
    expect(text).toContain(`: 1 table, ${row!.n} rows in `);
    expect(before).toBeLessThan(row!.n);
  });
});
