// Tests the limits for many connections from one client address.

import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { connect } from 'node:net';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { NO_VIEW } from '../../../proxy/routing/view.ts';
import { createConnection } from '../../support/mysql-client.ts';
import { startTestMysqld, type TestMysqld } from '../../support/mysqld.ts';
import { NetworkNamespace, namespaceObstacle } from '../../support/network-namespace.ts';
import { FULL } from '../../support/tier.ts';
import { eventually } from '../../support/wait.ts';
import { leaseFor } from '../../unit/proxy/fakes.ts';

const FAILURES = 1000;
const account = { user: 'app', password: 'app password' };
const obstacle = namespaceObstacle();
const WORKER = new URL('../../unit/proxy/worker-process.ts', import.meta.url).pathname;

/**
 * To a mysqld, all clients of a proxy have the same address, so the errors of one client count against all of them.
 * mysqld never counts errors for a loopback address, so the proxy runs in a network namespace of its own.
 */
describe.skipIf(!FULL || obstacle !== null)(
  `many clients behind one proxy address${obstacle === null ? '' : ` (skipped: ${obstacle})`}`,
  () => {
    let network: NetworkNamespace;
    beforeAll(() => {
      network = new NetworkNamespace();
    });
    afterAll(() => network?.[Symbol.dispose]());

    it.each(['rw', 'split'] as const)(
      `on %s, ${FAILURES} failed handshakes of one client block no other client`,
      async (name) => {
        await using server = await startServer();
        // These settings keep mysqld from blocking the address. With a host cache and name lookups it would do so.
        expect(await server.query('SELECT @@host_cache_size AS cache, @@skip_name_resolve AS skip')).toEqual([
          { cache: 0, skip: 1 },
        ]);
        await using proxy = await proxyBefore(server);
        await failHandshakes(proxy[name], FAILURES);
        // The failed handshakes did reach mysqld. The statement-aware port closes its connection when the client leaves.
        await eventually('mysqld to have counted them', async () => (await failures(server)) >= FAILURES);
        expect(await logIn(proxy[name])).toBe('logged in');
      },
    );

    async function startServer(): Promise<TestMysqld> {
      const server = await startTestMysqld({ name: 'shared', cnfOverrides: ['bind_address=*'] });
      // This server has no replica, so nothing acknowledges its commits.
      await server.query('SET GLOBAL rpl_semi_sync_source_enabled=OFF');
      await server.query('SET GLOBAL super_read_only=0; SET GLOBAL read_only=0; SET GLOBAL offline_mode=0');
      await server.query(`CREATE USER app@'%' IDENTIFIED BY '${account.password}'`);
      await server.query("CREATE USER phxsql_proxy IDENTIFIED BY 'own'; GRANT SELECT ON mysql.user TO phxsql_proxy");
      return server;
    }

    async function failures(server: TestMysqld): Promise<number> {
      const sql =
        "SELECT variable_value AS n FROM performance_schema.global_status WHERE variable_name = 'Aborted_connects'";
      return Number((await server.query<{ n: string }>(sql))[0]?.n);
    }

    async function proxyBefore(server: TestMysqld): Promise<AsyncDisposable & { rw: number; split: number }> {
      const [file, ...args] = network.running(process.execPath, WORKER, network.address, 'own');
      const child: ChildProcess = spawn(file, args, { stdio: ['ignore', 'inherit', 'inherit', 'ipc'] });
      const [ports] = (await once(child, 'message')) as [{ rw: number; split: number }];
      const master = { node: 1, host: network.here[0] as string, port: server.port };
      child.send({ kind: 'view', view: { ...NO_VIEW, seq: 1, epoch: 1, elected: 1, master, ...leaseFor(600_000) } });
      const dispose = async (): Promise<void> => {
        child.disconnect();
        await once(child, 'exit');
      };
      return { rw: ports.rw, split: ports.split, [Symbol.asyncDispose]: dispose };
    }

    /**
     * Each handshake fails differently: by leaving after the greeting, or with a wrong sequence, half a packet or
     * garbage.
     */
    async function failHandshakes(port: number, count: number): Promise<void> {
      const last = [
        Buffer.alloc(0),
        Buffer.from([1, 0, 0, 9, 1]),
        Buffer.from([200, 0, 0, 1, 1, 2, 3]),
        Buffer.from('GET / HTTP/1.1\r\n\r\n'),
      ];
      for (let i = 0; i < count; i += 1) {
        const socket = connect({ host: network.address, port, localAddress: network.here[0] as string });
        socket.on('error', () => {});
        await once(socket, 'data');
        socket.end(last[i % last.length] as Buffer);
        socket.resume();
        await once(socket, 'close');
      }
    }

    /** Logs in from another address than the clients that failed. */
    async function logIn(port: number): Promise<string> {
      const stream = connect({ host: network.address, port, localAddress: network.here[1] as string });
      try {
        const connection = await createConnection({ stream, ...account });
        const [rows] = await connection.query('SELECT SUBSTRING_INDEX(USER(), "@", -1) AS seen');
        expect(rows).toEqual([{ seen: network.address }]); // not a loopback address
        connection.destroy();
        return 'logged in';
      } catch (error) {
        stream.destroy();
        return (error as Error).message;
      }
    }
  },
);
