import { execFileSync } from 'node:child_process';
import { chmodSync, mkdtempSync, writeFileSync } from 'node:fs';
import { connect as dial } from 'node:net';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import type { Connection, RowDataPacket } from 'mysql2/promise';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { Cut } from '../../../chaos/target/target.ts';
import { ContainerNetwork } from '../../chaos/docker/network.ts';
import { buildImage, ComposeCluster, dockerMissing, type Published } from '../../support/compose.ts';
import { createConnection } from '../../support/mysql-client.ts';
import { slownessNow } from '../../support/mysqld.ts';
import { FULL } from '../../support/tier.ts';
import { eventually } from '../../support/wait.ts';
import { FRESH_TABLE, FreshReads } from '../../support/workloads/fresh-reads.ts';

const missing = FULL ? await dockerMissing() : 'only npm run test:full does it';

/** On an otherwise idle machine, a new cluster must have a master within 60 s. */
const UP_MS_MAX = 60_000;
/** Five nodes get more time, because they share the same cores. */
const FIVE_UP_MS_MAX = 240_000;
/** The port on which the nodes talk to each other. */
const RPC_PORT = 17_000;
const PASSWORD = 'handed over in a file';

describe.skipIf(missing !== null)(
  `the cluster of deploy/compose.yaml${missing === null ? '' : ` (skipped: ${missing})`}`,
  () => {
    let cluster: ComposeCluster;

    beforeAll(async () => {
      await buildImage();
      // The container reads this file as user 3306, which does not exist on this machine.
      const file = join(mkdtempSync(join(tmpdir(), 'phxsql-secret-')), 'root.password');
      writeFileSync(file, `${PASSWORD}\n`);
      chmodSync(file, 0o644);
      chmodSync(dirname(file), 0o755);
      cluster = await ComposeCluster.create({ env: { PHXSQL_ROOT_PASSWORD_FILE: file } });
    }, 20 * 60_000);
    afterAll(async () => {
      await cluster?.down();
    });

    const connect = async (node: number, through: Published): Promise<Connection> =>
      createConnection({
        ...(await cluster.port(node, through, 'ask')),
        user: 'root',
        password: await cluster.rootPassword(),
        connectTimeout: 20_000,
        multipleStatements: true,
      });
    const sql = async (node: number, statement: string, values: unknown[] = []): Promise<Record<string, unknown>[]> => {
      const connection = await connect(node, 'rw');
      try {
        const [rows] = await connection.query(statement, values);
        return rows as Record<string, unknown>[];
      } finally {
        connection.destroy();
      }
    };

    /**
     * Logs in at the read-write port of `node` like a client that connects to `name` and verifies the server's
     * identity.
     */
    const verify = async (node: number, name: string): Promise<void> => {
      const { host, port } = await cluster.port(node, 'rw', 'ask');
      const ca = await cluster.exec(node, ['cat', '/etc/phxsql/ca.pem']);
      const connection = await createConnection({
        host: name,
        stream: () => dial(port, host),
        user: 'root',
        password: PASSWORD,
        ssl: { ca, verifyIdentity: true, rejectUnauthorized: true },
      });
      connection.destroy();
    };

    test('the cluster starts from empty volumes within a minute', async () => {
      const begun = performance.now();
      await cluster.up();
      await cluster.master(5 * UP_MS_MAX);
      const ms = performance.now() - begun;
      // Starting takes mostly processor time, so the limit grows with the time that three mysqlds need to start here.
      const slowness = await slownessNow();
      console.log(`from nothing to a master: ${Math.round(ms)} ms, slowness ${slowness.toFixed(1)}`);
      expect(ms).toBeLessThan(UP_MS_MAX * slowness);
      await cluster.healthy();
      await cluster.called();
    });

    test('takes writes through the published port of every node', async () => {
      await sql(1, 'CREATE DATABASE compose');
      await sql(1, 'CREATE TABLE compose.t (id INT PRIMARY KEY)');
      expect(await cluster.rootPassword()).toBe(PASSWORD);
      for (const node of cluster.nodes) await sql(node, 'INSERT INTO compose.t VALUES (?)', [node]);
      expect(await sql(2, 'SELECT COUNT(*) AS n FROM compose.t')).toEqual([{ n: cluster.nodes.length }]);
    });

    test('the statement-aware port answers on every node, and uses TLS to the mysqlds', async () => {
      const [master] = await sql(1, 'SELECT @@server_id AS id');
      for (const node of cluster.nodes) {
        const connection = await connect(node, 'third');
        const ask = async (statement: string): Promise<RowDataPacket | undefined> =>
          (await connection.query<RowDataPacket[]>(statement))[0][0];
        try {
          await connection.query('INSERT INTO compose.t VALUES (?)', [10 + node]);
          const read = `/*phxsql:slave*/ SELECT id, @@server_id <> ${master?.['id']} AS slave FROM compose.t WHERE id = ${10 + node}`;
          const seen = new Set<unknown>();
          // If no replica has the write in time, the master serves the read.
          await eventually(`node ${node} to read at a replica`, async () => {
            const row = await ask(read);
            seen.add(row?.['id']);
            return row?.['slave'] === 1;
          });
          expect([...seen]).toEqual([10 + node]);
          // This is the cipher of the session with a mysqld, whose certificate must come from the cluster's authority
          // (proxy/split/connections/server-connection.ts).
          expect(await ask("SHOW SESSION STATUS LIKE 'Ssl_cipher'")).toMatchObject({
            Value: expect.stringMatching(/^TLS_/),
          });
        } finally {
          connection.destroy();
        }
      }
    });

    test('runs as an unprivileged user, has no build tools, and lets only their owner read the secrets', async () => {
      expect((await cluster.exec(1, ['id', '-u'])).trim()).toBe('3306');
      const processes = await cluster.exec(1, [
        'sh',
        '-c',
        'for p in /proc/[0-9]*; do stat -c %u $p 2>/dev/null; done | sort -u',
      ]);
      expect(processes.trim()).toBe('3306');
      const tools = await cluster.exec(1, ['sh', '-c', 'for t in cc gcc make npm git node; do command -v $t; done']);
      expect(tools.trim()).toBe('/usr/bin/node');
      const modes = await cluster.exec(1, ['sh', '-c', 'find -L /etc/phxsql /passwords -type f -printf "%m %p\\n"']);
      expect(
        modes
          .trim()
          .split('\n')
          .filter((line) => !line.startsWith('600 ')),
      ).toEqual([]);
      await expect(cluster.exec(1, ['ls', '/setup/ca/ca.key']), 'the authority is not in a node').rejects.toThrow();
    });

    test('when a container is killed, another node takes over, no acknowledged commit is lost, and it rejoins', async () => {
      const before = await cluster.master();
      await sql(before, 'INSERT INTO compose.t VALUES (100)');
      await cluster.docker(['kill'], before);
      const after = await cluster.master(60_000, before);
      await sql(after, 'INSERT INTO compose.t VALUES (101)');
      expect(await sql(after, 'SELECT COUNT(*) AS n FROM compose.t WHERE id >= 100')).toEqual([{ n: 2 }]);
      for (const name of [`node${before}`, 'phxsql']) await verify(after, name);
      await expect(verify(after, 'elsewhere')).rejects.toThrow(/altnames/);
      const byName = ['mysql', '-h', 'mysql', '-u', 'root', `-p${PASSWORD}`, '-Ne', 'SELECT MAX(id) FROM compose.t'];
      expect(await cluster.exec(after, byName), 'one name leads to a live node on port 3306').toBe('101\n');
      await cluster.docker(['start'], before);
      const { nodes } = await cluster.healthy();
      expect(nodes.find(({ id }) => id === before)?.state).toBe('slave');
    });

    test('a master that is cut off from the others serves no read after its lease has ended (I5)', async () => {
      const { master } = await cluster.healthy();
      const server = Number((await sql(master!, 'SELECT @@server_id AS id'))[0]?.['id']);
      await sql(master!, FRESH_TABLE);
      const [place] = await cluster.places();
      await using network = new ContainerNetwork(place!.gateway, RPC_PORT, () => cluster.places());
      const doors = await Promise.all(cluster.nodes.map((node) => cluster.port(node, 'rw', 'ask')));
      const login = { user: 'root', password: await cluster.rootPassword(), database: 'fresh', connectTimeout: 20_000 };
      await using clients = new FreshReads(doors.map((at) => () => createConnection({ ...at, ...login })));
      await clients.atWork();
      const others = cluster.nodes.filter((node) => node !== master);
      const cuts = others.flatMap((other): Cut[] => [
        [master!, other],
        [other, master!],
      ]);
      await clients.survive({
        server,
        inflict: () => network.cut(cuts),
        heal: [() => network.cut([]), () => cluster.healthy()],
      });
    });

    test('commands in a container act on the node of that container', async () => {
      const master = await cluster.master();
      const other = cluster.nodes.find((node) => node !== master)!;
      await cluster.exec(other, ['phxsql', 'switchover', String(other)]);
      expect(await cluster.master(30_000, master)).toBe(other);
      expect(JSON.parse(await cluster.exec(other, ['phxsql', 'status', '--json']))).toMatchObject({ master: other });
    });

    test('when its container is stopped, the master switches over first', async () => {
      const { master } = await cluster.healthy();
      await sql(master!, 'INSERT INTO compose.t VALUES (200)');
      await cluster.docker(['stop'], master!);
      expect((await cluster.docker(['inspect', '--format', '{{.State.ExitCode}}'], master!)).trim()).toBe('0');
      const next = await cluster.master(30_000, master);
      const events = await cluster.exec(next, ['phxsql', 'events', '--verbose']);
      expect(events.match(/node \d became master.*/g)?.at(-1)).toContain(`node ${next} became master by switchover`);
      expect(await sql(next, 'SELECT id FROM compose.t WHERE id = 200')).toEqual([{ id: 200 }]);
      await cluster.docker(['start'], master!);
    });

    test('replacing the image node by node loses no acknowledged commit', async () => {
      await cluster.healthy();
      await cluster.takeNextImage();
      await sql(1, 'CREATE TABLE compose.upgrade (id INT PRIMARY KEY)');
      const acknowledged: number[] = [];
      let over = false;
      const writing = (async (): Promise<void> => {
        let connection: Connection | null = null;
        for (let id = 1; !over; id += 1) {
          try {
            connection ??= await connect(cluster.nodes[id % cluster.nodes.length]!, 'rw');
            connection.on('error', () => {});
            await connection.query('INSERT INTO compose.upgrade VALUES (?)', [id]);
            acknowledged.push(id);
          } catch {
            connection?.destroy();
            connection = null;
          }
        }
        connection?.destroy();
      })();
      try {
        for (const node of cluster.nodes.toReversed()) {
          const before = acknowledged.length;
          await cluster.compose(['up', '--detach', '--no-deps', '--wait', `node${node}`]);
          const label = ['inspect', '--format', '{{index .Config.Labels "next"}}'];
          expect((await cluster.docker(label, node)).trim()).toBe('yes');
          await eventually('writes go on', () => acknowledged.length > before + 10);
        }
      } finally {
        over = true;
        await writing;
      }
      await cluster.healthy();
      const there = new Set((await sql(1, 'SELECT id FROM compose.upgrade')).map(({ id }) => id));
      expect(acknowledged.filter((id) => !there.has(id))).toEqual([]);
    });

    test('taking the cluster down leaves nothing behind', async () => {
      await cluster.down();
      const its = `label=com.docker.compose.project=${cluster.project}`;
      for (const what of [
        ['ps', '--all'],
        ['volume', 'ls'],
        ['network', 'ls'],
      ])
        expect(execFileSync('docker', [...what, '--quiet', '--filter', its], { encoding: 'utf8' }), what[0]).toBe('');
    });
  },
);

describe.skipIf(missing !== null)('the five nodes of deploy/compose.five.yaml', () => {
  test('come up, and have a master again after two of them are lost', async () => {
    await buildImage();
    await using cluster = await ComposeCluster.create({ nodes: 5 });
    await cluster.up();
    const { nodes, master } = await cluster.healthy(FIVE_UP_MS_MAX);
    expect(nodes).toHaveLength(5);
    const other = cluster.nodes.find((node) => node !== master)!;
    await Promise.all([cluster.docker(['kill'], master!), cluster.docker(['kill'], other)]);
    expect([master, other]).not.toContain(await cluster.master(FIVE_UP_MS_MAX, master));
  });
});
