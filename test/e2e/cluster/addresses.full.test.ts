// Follows "Change addresses" in docs/OPERATIONS.md. Each node listens only on its own loopback address.

import { readFileSync, writeFileSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { NodeAddress } from '../../../base/topology.ts';
import { configFileOf, existingCluster, nodeAt, writeCluster } from '../../../cli/local/cluster-dir.ts';
import { mysqlCertificateOf } from '../../../config/pki/paths.ts';
import { readJournal } from '../../../observe/journal/journal-file.ts';
import { certificatesIn } from '../../../proto/tls-files.ts';
import { TestCluster } from '../../support/cluster.ts';
import { FULL } from '../../support/tier.ts';
import { eventually } from '../../support/wait.ts';

const NODES = [1, 2, 3];

describe.runIf(FULL)('nodes change their addresses', () => {
  let cluster: TestCluster;
  let rows = 0;

  /** Changes a node's entry in cluster.json, and in the configurations of the nodes `inFilesOf`. */
  function move(id: number, to: Partial<NodeAddress>, inFilesOf = NODES): void {
    const before = existingCluster(cluster.dir);
    writeCluster(cluster.dir, {
      ...before,
      nodes: before.nodes.map((node) => (node.id === id ? { ...node, ...to } : node)),
    });
    const edit = (entry: string): string =>
      entry.replace(/^(\w+) = .*$/gm, (line, key: keyof NodeAddress) =>
        key in to ? `${key} = ${JSON.stringify(to[key])}` : line,
      );
    for (const file of inFilesOf.map((each) => configFileOf(cluster.dir, each))) {
      writeFileSync(file, readFileSync(file, 'utf8').replace(new RegExp(`^id = ${id}\\n(?:.+\\n)+`, 'm'), edit));
    }
  }

  /** Returns what a command prints with the configuration of a node, whatever its exit code. */
  const askOn = (id: number, command: string): Promise<string> =>
    cluster
      .cliAt([command, '--config', configFileOf(cluster.dir, id)])
      .catch(({ stdout }: { stdout: string }) => stdout);

  async function expectServiceWithoutClone(): Promise<void> {
    const wanted = existingCluster(cluster.dir).nodes;
    await eventually('the log has the addresses', async () => {
      const members = await cluster.cli(['members']);
      return wanted.every(({ host, rpc }) => members.includes(`${host}:${rpc}`));
    });
    for (const { host, rw } of wanted) await cluster.sql({ host, port: rw }, 'INSERT INTO d.t VALUES (?)', [++rows]);
    for (const { id, ro, split } of (await cluster.converged()).nodes) {
      for (const port of [ro, split!]) expect(await cluster.sql(port, 'SELECT id FROM d.t')).toHaveLength(rows);
      const journal = await readJournal(cluster.nodeDir(id), 0, 100_000);
      expect(journal.filter(({ kind }) => kind === 'reprovision')).toEqual([]);
    }
  }

  beforeAll(async () => {
    cluster = await TestCluster.start();
    await cluster.sql((await cluster.master()).rw, 'CREATE DATABASE d; CREATE TABLE d.t (id INT PRIMARY KEY)');
  });
  afterAll(() => cluster.destroy());

  test('one node gets another host and other ports while the master serves', async () => {
    const { master, epoch } = await cluster.converged();
    const { id } = (await cluster.replicas())[0]!;
    const to = { ...nodeAt(id, TestCluster.nextOffset()), host: '127.0.1.9' };
    await cluster.cli(['node', 'stop', String(id)]);
    move(id, to, [id]);
    expect(await askOn(id, 'status')).toContain(`is at ${to.host}:${to.rpc} in this configuration, but at 127.0.0.1:`);
    await cluster.cli(['node', 'start', String(id)]);
    await expectServiceWithoutClone();
    expect(await cluster.status()).toMatchObject({ master, epoch });
    expect(await askOn(master!, 'status')).toContain('The cluster is healthy');
    expect(await askOn(master!, 'doctor')).toContain(`answers at ${to.host}:${to.rpc}, but this configuration has`);
    move(id, to);
    await cluster.cli(['switchover', String(id)]);
    await expectServiceWithoutClone();
  });

  test('nodes that know only their own new address say what is missing', async () => {
    await cluster.cli(['cluster', 'stop']);
    for (const id of NODES) move(id, { host: `127.0.2.${id}` }, [id]);
    await cluster.refused('cluster', 'start', '--detach', '--timeout', '1');
    await eventually('all answer', async () => (await cluster.status()).nodes.every(({ reachable }) => reachable));
    for (const said of [
      await cluster.refused('status', '--timeout', '15'),
      await cluster.refused('doctor'),
      await askOn(1, 'doctor'),
    ]) {
      expect(said).toContain('Node 1 has moved to 127.0.2.1:');
      expect(said).toContain('List the present address of every node');
      expect(said).not.toMatch(/A failover takes|is not running|Open the rpc port/);
    }
  });

  test('all nodes move at once', async () => {
    await cluster.cli(['cluster', 'stop']);
    for (const id of NODES) move(id, { host: `127.0.3.${id}` });
    await cluster.cli(['ca', 'rotate']);
    const [certificate] = certificatesIn(readFileSync(mysqlCertificateOf(cluster.nodeDir(1)), 'utf8'));
    expect(certificate?.checkIP('127.0.3.2')).toBe('127.0.3.2');
    await cluster.resume();
    await expectServiceWithoutClone();
    expect(await askOn(1, 'doctor')).not.toContain('address:');
  });

  test('a clone and a comparison find the moved nodes', async () => {
    const { id } = (await cluster.replicas())[0]!;
    await cluster.cli(['node', 'restart', String(id), '--new-data']);
    await cluster.converged();
    expect(await cluster.adminQuery(id, 'SELECT id FROM d.t')).toHaveLength(rows);
    await cluster.cli(['verify']);
  });
});
