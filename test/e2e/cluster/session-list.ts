// The tests of `phxsql sessions`, which share the cluster of another file.

import { once } from 'node:events';
import { connect } from 'node:net';
import type { Connection } from 'mysql2/promise';
import { afterEach, beforeAll, describe, expect, it } from 'vitest';
import { CDC_ROLE } from '../../../base/accounts.ts';
import { clusterAt } from '../../../cli/cluster-client.ts';
import {
  type ClusterSession,
  listClusterSessions,
  type SessionList,
} from '../../../cli/commands/sessions/cluster-sessions.ts';
import { type HostPort, kill, type TestCluster } from '../../support/cluster.ts';
import { createConnection } from '../../support/mysql-client.ts';
import { eventually } from '../../support/wait.ts';

/** The cluster must have this address in `proxy_protocol_from`. */
export const BALANCER = '127.0.0.9';
const CLIENT = '127.0.0.8';
const ACCOUNT = { user: 'listed', password: 'listed password', database: 'listed' };

/** Runs the command, which prints its JSON even if that is incomplete. */
export async function listSessions(cluster: TestCluster, ...flags: string[]): Promise<SessionList & { exit: number }> {
  return cluster.cli(['sessions', '--json', ...flags]).then(
    (stdout) => ({ ...JSON.parse(stdout), exit: 0 }),
    ({ stdout, code }) => ({ ...JSON.parse(stdout), exit: code }),
  );
}

export function describeSessionList(clusterOf: () => TestCluster): void {
  describe('phxsql sessions', () => {
    let cluster: TestCluster;
    const connections: Connection[] = [];

    async function open(at: HostPort, tls = false, header = ''): Promise<{ connection: Connection; client: string }> {
      const stream = connect({ ...at, localAddress: header === '' ? CLIENT : BALANCER });
      await once(stream, 'connect');
      const client = `${CLIENT}:${stream.localPort}`;
      stream.write(header);
      const connection = await createConnection({
        stream,
        ...ACCOUNT,
        ...(tls && { ssl: { rejectUnauthorized: false } }),
      });
      connections.push(connection);
      return { connection, client };
    }

    beforeAll(async () => {
      cluster = clusterOf();
      await cluster.sql(
        (await cluster.master()).rw,
        `CREATE DATABASE listed; CREATE TABLE listed.t (id INT PRIMARY KEY, v TEXT); INSERT INTO listed.t VALUES (1, '');
         CREATE USER listed IDENTIFIED BY '${ACCOUNT.password}'; GRANT ALL ON listed.* TO listed;
         CREATE ROLE IF NOT EXISTS ${CDC_ROLE}; GRANT ${CDC_ROLE} TO listed`,
      );
      await cluster.converged();
    });
    afterEach(() => {
      for (const connection of connections.splice(0)) connection.destroy();
    });

    it('gives the address of a client on each port, also with TLS and behind a load balancer', async () => {
      const master = await cluster.master();
      const replica = (await cluster.replicas())[0]!;
      const expected: Partial<ClusterSession>[] = [];
      for (const [index, port] of (['rw', 'ro', 'split', 'dump'] as const).entries()) {
        const where = { via: { node: replica.id, port }, ...(port !== 'ro' && { node: master.id }) };
        for (const tls of [false, true]) {
          const { connection, client } = await open(replica[port]!, tls);
          expected.push({ ...where, client, ...(port === 'rw' && { id: connection.threadId }) });
        }
        if (port === 'dump') continue;
        await open(replica[port]!, true, `PROXY TCP6 2001:db8::7 2001:db8::1 500${index} 3306\r\n`);
        expected.push({ ...where, client: `[2001:db8::7]:500${index}` });
      }
      await open(replica.mysql);
      expected.push({ node: replica.id, client: CLIENT, via: { node: replica.id, port: 'mysql' } });
      const { sessions, ...rest } = await listSessions(cluster);
      expect(rest).toEqual({ missing: [], exit: 0 });
      const idle = { user: 'listed', database: 'listed', transactionMs: null, statement: null };
      for (const each of expected) expect(sessions).toContainEqual(expect.objectContaining({ ...idle, ...each }));
      expect(sessions.filter(({ user }) => user !== 'root')).toHaveLength(expected.length);
    });

    it('shows transactions and statements without their strings, and doctor names the client that blocks', async () => {
      const { id, rw, split } = (await cluster.replicas())[0]!;
      const [holder, writer, prepared, reader] = [
        await open(rw, true),
        await open(rw),
        await open(split!),
        await open(split!),
      ];
      await holder.connection.query('BEGIN');
      await holder.connection.query('SELECT * FROM t FOR UPDATE');
      const heldAt = Date.now();
      const update = 'UPDATE t SET v = SHA2(?, 256) WHERE id = 1';
      const waits = [writer.connection.query(update, ['hunter2']), prepared.connection.execute(update, ['hunter2'])];
      const blocker = `held by session ${holder.connection.threadId} (listed@127.0.0.1)`;
      await eventually('the note on the lock', async () => JSON.stringify(await cluster.status()).includes(blocker), {
        everyMs: 200,
      });
      await eventually('a read on a replica', async () => {
        const [rows] = await reader.connection.query('/*phxsql:slave*/ SELECT 1 FROM DUAL WHERE @@super_read_only');
        return (rows as unknown[]).length > 0;
      });
      await reader.connection.query('SET @mine = 1');
      const heldMs = Date.now() - heldAt;
      const [{ sessions }, text, doctor] = await Promise.all([
        listSessions(cluster),
        cluster.cli(['sessions', '--active']),
        cluster.output('doctor', '--all'),
      ]);
      await holder.connection.query('COMMIT');
      await Promise.all(waits);
      const of = (wanted: { client: string }): ClusterSession[] =>
        sessions.filter(({ client }) => client === wanted.client);
      expect(sessions[0]).toMatchObject({ client: holder.client, command: 'Sleep', statement: null });
      expect(sessions[0]?.transactionMs).toBeGreaterThan(heldMs / 2);
      expect([...of(writer), ...of(prepared)]).toMatchObject([{ statement: update }, { statement: update }]);
      expect(new Set(of(reader).map(({ node }) => node)).size).toBe(2);
      expect(of(reader)[0]).toMatchObject({ readsOnMaster: null, endsWithMaster: 'user variables' });
      expect(text).toMatch(new RegExp(`${holder.client} +node ${id} rw +listed +listed +\\d.*\\(idle\\)`));
      expect(text).toContain(update);
      expect(text).not.toContain(reader.client);
      expect(doctor).toContain(`${blocker}, whose client is ${holder.client}, through node ${id}`);
    });

    it('says which addresses are missing while a proxy is frozen', async () => {
      const master = await cluster.master();
      const { id, rw, pids } = (await cluster.replicas())[0]!;
      const [known, unknown] = [await open(master.rw), await open(rw)];
      // The command could take so long to start that the supervisor replaces the frozen workers.
      await using nodes = await clusterAt({ dir: cluster.dir, timeout: 0 }).members(3000);
      for (const pid of pids.proxy) kill(pid, 'SIGSTOP');
      const { sessions, ...rest } = await listClusterSessions(nodes).finally(() => {
        for (const pid of pids.proxy) kill(pid, 'SIGCONT');
      });
      expect(rest).toEqual({
        missing: [{ node: id, part: 'proxy', reason: expect.stringContaining('did not answer') }],
      });
      expect(sessions).toContainEqual(expect.objectContaining({ client: known.client }));
      expect(sessions).toContainEqual(
        expect.objectContaining({ id: unknown.connection.threadId, client: null, via: null }),
      );
    });
  });
}
