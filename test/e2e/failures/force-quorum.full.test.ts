import { spawn } from 'node:child_process';
import { rmSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { BIN, kill, TestCluster } from '../../support/cluster.ts';
import { FULL } from '../../support/tier.ts';
import { eventually } from '../../support/wait.ts';

describe.runIf(FULL)('force-quorum after a majority is lost for ever', () => {
  let cluster: TestCluster;
  beforeAll(async () => {
    cluster = await TestCluster.start();
    const { nodes } = await cluster.converged();
    await cluster.sql(nodes[0]!.rw, 'CREATE DATABASE q; CREATE TABLE q.t (id INT PRIMARY KEY)');
  });
  afterAll(() => cluster?.destroy());

  const force = (...more: string[]) => cluster.cli(['force-quorum', '1', ...more]);
  const failure = async (call: Promise<unknown>): Promise<string> =>
    call.then(
      () => 'done',
      (error: { stderr?: string }) => error.stderr ?? String(error),
    );

  test('the lost nodes are given up only with the confirming flag, and the survivor then continues with all its data', async () => {
    const { nodes } = await cluster.converged();
    const rw = nodes[0]!.rw;
    for (let i = 0; i < 20; i += 1) await cluster.sql(rw, `INSERT INTO q.t VALUES (${i})`);
    await cluster.converged();
    expect(await failure(force('--others-are-lost-for-ever'))).toContain('there is a majority');
    await cluster.cli(['node', 'stop', '2']);
    expect(await failure(cluster.cli(['node', 'stop', '3']))).toContain('no majority');
    await cluster.cli(['node', 'stop', '3', '--force']);
    await eventually('no master', async () => (await cluster.status()).master === null);

    expect(await failure(force())).toContain('--others-are-lost-for-ever');
    expect((await cluster.status()).master).toBeNull();
    await force('--others-are-lost-for-ever');
    expect((await cluster.status()).nodes.map(({ id, state }) => [id, state])).toEqual([[1, 'master']]);
    const [row] = await cluster.sql<{ n: number }>(rw, 'SELECT COUNT(*) AS n FROM q.t');
    expect(row!.n).toBe(20);
    await cluster.sql(rw, 'INSERT INTO q.t VALUES (100)');
  });

  test('the survivor keeps every row and stays the only member when all its processes are killed', async () => {
    await cluster.killAll();
    await cluster.resume();
    const { rw } = await cluster.master();
    await cluster.sql(rw, 'INSERT INTO q.t VALUES (101)');
    const rows = await cluster.sql<{ id: number }>(rw, 'SELECT id FROM q.t ORDER BY id');
    expect(rows.map(({ id }) => id)).toEqual([...Array(20).keys(), 100, 101]);
    expect((await cluster.status()).nodes.map(({ id, state }) => [id, state])).toEqual([[1, 'master']]);
  });

  test('the lost nodes are refused when they come back with their data', async () => {
    const config = `${cluster.nodeDir(2)}/node.toml`;
    const node = spawn(process.execPath, [BIN, 'node', '--config', config], { stdio: 'ignore' });
    try {
      const said = await eventually('its removal', async () => {
        // The status of its own configuration shows it although it is no member.
        const text = await cluster
          .cliAt(['status', '--json', '--config', config])
          .catch((e: { stdout: string }) => e.stdout);
        const status = JSON.parse(text) as { nodes: { id: number; state: string; pids: { mysqld: number | null } }[] };
        const own = status.nodes.find(({ id }) => id === 2);
        return own?.state === 'removed' && own.pids.mysqld === null && own;
      });
      expect(said.id).toBe(2);
    } finally {
      kill(node.pid ?? null, 'SIGKILL');
    }
    expect((await cluster.status()).master).toBe(1);
  });

  test('new nodes restore the cluster to its full size', async () => {
    await cluster.cli(['member', 'add'], 300_000);
    await cluster.cli(['member', 'add'], 300_000);
    const { nodes, master } = await cluster.converged();
    expect(nodes.map(({ id }) => id)).toEqual([1, 4, 5]);
    const sums = await cluster.checksums('q');
    expect(new Set(sums).size).toBe(1);
    await cluster.killNode(master!);
    const { rw } = await cluster.master();
    await cluster.sql(rw, 'INSERT INTO q.t VALUES (200)');
    await cluster.healthy();
    rmSync(cluster.nodeDir(2), { recursive: true, force: true });
  });

  test('the messages lead out when two voters have come back with empty disks', async () => {
    await cluster.converged();
    const stopBoth = async () => {
      for (const id of ['4', '5']) await cluster.cli(['node', 'stop', id, '--force']);
    };
    await stopBoth();
    for (const id of [4, 5]) {
      for (const name of ['mysql', 'store']) rmSync(`${cluster.nodeDir(id)}/${name}`, { recursive: true });
      await failure(cluster.cli(['node', 'start', String(id), '--timeout', '5']));
    }
    await eventually('the advice', async () =>
      (await cluster.refused('status')).includes('No master can be elected while nodes 4 and 5 cannot vote.'),
    );
    expect(await failure(force('--others-are-lost-for-ever'))).toContain('It cannot vote, so stop it first.');
    await stopBoth();
    await force('--others-are-lost-for-ever');
    const { rw } = await cluster.master();
    await cluster.sql(rw, 'INSERT INTO q.t VALUES (300)');
    const rows = await cluster.sql<{ id: number }>(rw, 'SELECT id FROM q.t ORDER BY id');
    expect(rows.map(({ id }) => id)).toEqual([...Array(20).keys(), 100, 101, 200, 300]);
  });
});
