// Compares a cluster's master with its copies: the replicas, and a restore from a backup and the archive.

import { mkdtempDisposableSync, readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { systemClock } from '../../../base/system/system-clock.ts';
import { OfflineServer } from '../../../mysqld/host/offline/offline-server.ts';
import { kill, program, runToEnd, type TestCluster } from '../cluster.ts';
import { testMysqlInstall } from '../mysqld.ts';
import { type Contents, contentsOf, differenceOf, type Query } from './contents.ts';

export async function withNode<T>(cluster: TestCluster, id: number, use: (query: Query) => Promise<T>): Promise<T> {
  const connection = await cluster.admin(id);
  try {
    return await use(async (sql) => (await connection.query(sql))[0] as Record<string, unknown>[]);
  } finally {
    connection.destroy();
  }
}

export const contentsAt = (cluster: TestCluster, id: number, schema: string): Promise<Contents> =>
  withNode(cluster, id, (query) => contentsOf(query, schema));

/** Returns the lines with `text` in the logs of all agents, or of the agent of `node`. */
async function logged(cluster: TestCluster, text: string, node?: number): Promise<readonly string[]> {
  const nodes = node === undefined ? (await cluster.status()).nodes : [{ id: node }];
  const logs = nodes.map(({ id }) => readFileSync(join(cluster.nodeDir(id), 'log', 'agent.log'), 'utf8'));
  return logs.flatMap((log) => log.split('\n')).filter((line) => line.includes(text));
}

export const countLogged = async (cluster: TestCluster, text: string, node?: number): Promise<number> =>
  (await logged(cluster, text, node)).length;

/** A re-clone makes the data equal, and so does a restart after a crash, so equal data alone proves too little. */
export async function rescuesOf(cluster: TestCluster): Promise<readonly string[]> {
  return [...(await logged(cluster, 're-cloning this node')), ...(await logged(cluster, 'mysqld is gone'))];
}

export const countRescues = async (cluster: TestCluster): Promise<number> => (await rescuesOf(cluster)).length;

/** Waits until the replicas have applied everything. Describes the first difference in `schema`, or returns null. */
export async function differenceOfReplicas(cluster: TestCluster, schema: string): Promise<string | null> {
  const { master, nodes } = await cluster.converged();
  const expected = await contentsAt(cluster, master as number, schema);
  for (const { id } of nodes.filter((node) => node.id !== master)) {
    const difference = differenceOf(expected, await contentsAt(cluster, id, schema));
    if (difference !== null) return `on node ${id}, ${difference}`;
  }
  return null;
}

/** One replica gets what `work` commits as a backlog, which is batched at any rate of commits. */
export async function withBacklog<T>(cluster: TestCluster, work: () => Promise<T>): Promise<T> {
  const [replica] = await cluster.replicas();
  kill(replica?.pids.binlogsvr ?? null, 'SIGSTOP');
  try {
    return await work();
  } finally {
    kill(replica?.pids.binlogsvr ?? null, 'SIGCONT');
  }
}

/** Takes a backup now, from which everything that follows has to be replayed. */
export async function beginRestore(cluster: TestCluster) {
  const work = mkdtempDisposableSync(join(tmpdir(), 'phx-copies-'));
  const target = join(work.path, 'target');
  await cluster.cli(['backup', 'create', '--to', target]);
  return {
    [Symbol.dispose]: () => work.remove(),
    /** Restores to the present, and passes a connection to the restored data, what the command printed, and its directory. */
    async use<T>(use: (query: Query, output: string, dir: string) => Promise<T>): Promise<T> {
      await cluster.converged();
      await cluster.cli(['backup', 'archive', '--to', target]);
      using restored = mkdtempDisposableSync(join(work.path, 'restored-'));
      const where = ['--dir', restored.path, '--port-offset', String(cluster.offset + 50)];
      const output = await runToEnd(process.execPath, [program(), 'restore', '--from', target, ...where], 900_000);
      const datadir = join(restored.path, 'node-1', 'mysql');
      const options = { install: testMysqlInstall(), datadir, args: ['--skip-log-bin'], clock: systemClock };
      await using server = await OfflineServer.start(options);
      return await use((sql) => server.query(sql), output, restored.path);
    },
  };
}

/** Returns the first difference in each of `schemas` that has one. */
export async function differencesOfRestore(cluster: TestCluster, restored: Query, schemas: readonly string[]) {
  const { id } = await cluster.master();
  const differences = new Map<string, string>();
  for (const schema of schemas) {
    const difference = differenceOf(await contentsAt(cluster, id, schema), await contentsOf(restored, schema));
    if (difference !== null) differences.set(schema, `in the restore, ${difference}`);
  }
  return differences;
}
