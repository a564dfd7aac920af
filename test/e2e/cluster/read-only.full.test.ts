import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { NodeState } from '../../../observe/status/status.ts';
import { kill, TestCluster } from '../../support/cluster.ts';
import { diverge, donorsOf } from '../../support/faults/diverge.ts';
import { UNCOUNTED } from '../../support/faults/unlogged.ts';
import { FULL } from '../../support/tier.ts';
import { eventually, promisedWithin } from '../../support/wait.ts';
import { Readers } from '../../support/workloads/readers.ts';

const CLIENTS_PER_NODE = 4;
/** A replica that is lost is noticed within 5 s (proxy/routing/master-view.ts); processes start meanwhile. */
const ELSEWHERE_MS_MAX = 20_000;
const NOBODY_AGREED = 1000;

/**
 * While a replica is unusable, clients of the read-only ports are served by another one. They never see data that is
 * not in the log.
 */
describe.runIf(FULL)('the read-only ports without one of the replicas', () => {
  let cluster: TestCluster;
  let readers: Readers;
  beforeAll(async () => {
    // The clones are slowed down so that the test can observe them.
    cluster = await TestCluster.start({ config: '[recovery]\nclone_max_mib_per_s = 10\n' });
    const { nodes } = await cluster.converged();
    const { rw } = await cluster.master();
    await cluster.sql(rw, 'CREATE DATABASE data; CREATE TABLE data.t (id INT PRIMARY KEY, v LONGBLOB)');
    await cluster.sql(rw, 'CREATE TABLE data.gone (id INT PRIMARY KEY)');
    await cluster.converged();
    const doors = nodes.flatMap(({ ro }) =>
      Array.from({ length: CLIENTS_PER_NODE }, () => () => cluster.connect(ro, 'data')),
    );
    readers = new Readers(doors, `(SELECT COUNT(*) FROM t WHERE id >= ${NOBODY_AGREED})`);
  });
  afterAll(async () => {
    await readers?.[Symbol.asyncDispose]();
    await cluster?.destroy();
  });

  /** A replica that clients read from. */
  async function replica(): Promise<NodeState & { server: number }> {
    await cluster.healthy();
    const [node] = await cluster.replicas();
    const [row] = await cluster.adminQuery<{ id: number }>(node!.id, 'SELECT @@server_id AS id');
    const server = Number(row?.id);
    const now = Date.now();
    await eventually('clients read from it', () => readers.from(server, now).length > 20);
    return { ...node!, server };
  }

  /** Checks that every client is served, and none of them by `server`. */
  async function elsewhere(server: number): Promise<void> {
    await promisedWithin(ELSEWHERE_MS_MAX, 'all clients read elsewhere', async () => {
      const since = Date.now();
      await promisedWithin(ELSEWHERE_MS_MAX, 'everybody was served', () => readers.allServedSince(since));
      return readers.from(server, since).length === 0;
    });
  }

  async function backAgain(node: NodeState & { server: number }): Promise<void> {
    await cluster.converged();
    const now = Date.now();
    await eventually('clients read from it again', () => readers.from(node.server, now).length > 20);
  }

  test('when a replica freezes, its sessions end and another replica serves its clients', async () => {
    const node = await replica();
    kill(node.pids.mysqld, 'SIGSTOP');
    try {
      await elsewhere(node.server);
    } finally {
      kill(node.pids.mysqld, 'SIGCONT');
    }
    await backAgain(node);
  });

  test('a replica whose applier stops with an error gets no more readers', async () => {
    const node = await replica();
    cluster.expectDifferences(/^data\.gone$/);
    const admin = await cluster.admin(node.id);
    try {
      await admin.query(UNCOUNTED);
      await admin.query('SET sql_log_bin = 0; SET GLOBAL super_read_only = OFF; DROP TABLE data.gone');
    } finally {
      admin.destroy();
    }
    await cluster.sql((await cluster.master()).rw, 'INSERT INTO data.gone VALUES (1)');
    await elsewhere(node.server);
    await backAgain(node);
  });

  test('when a replica has diverged and is re-cloned, no client reads data that is not in the log', async () => {
    const node = await replica();
    const began = Date.now();
    const clones = donorsOf(cluster, node.id).length;
    await diverge(cluster, node, NOBODY_AGREED);
    await eventually('it is cloned', () => donorsOf(cluster, node.id).length > clones);
    await elsewhere(node.server);
    await backAgain(node);
    expect(readers.answers.filter(({ at, seen }) => at > began && seen > 0)).toEqual([]);
  });
});
