// Tests what clients see of `config apply` and of a node that stops.

import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import type { Connection } from 'mysql2/promise';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { systemClock } from '../../../base/system/system-clock.ts';
import { awaitingRestart } from '../../../cli/local/restart-plan.ts';
import { sourceOf } from '../../../cli/status-source.ts';
import type { NodeState } from '../../../observe/status/status.ts';
import { StatusCollector } from '../../../observe/status/status-collector.ts';
import { kill, TestCluster } from '../../support/cluster.ts';
import { fetchWithToken } from '../../support/node-http.ts';
import { FULL } from '../../support/tier.ts';
import { eventually, promisedWithin } from '../../support/wait.ts';

type Address = NodeState['rw'];

describe.runIf(FULL)('a restart with clients', () => {
  let cluster: TestCluster;
  const fileOf = (id: number): string => join(cluster.nodeDir(id), 'node.toml');
  const logOf = (id: number, name: string): string =>
    readFileSync(join(cluster.nodeDir(id), 'log', `${name}.log`), 'utf8');
  const apply = (id: number): Promise<string> => cluster.cliAt(['config', 'apply', '--config', fileOf(id)]);
  const edit = (id: number, from: string, to: string): void =>
    writeFileSync(fileOf(id), readFileSync(fileOf(id), 'utf8').replace(from, to));
  const aReplica = async (): Promise<NodeState> =>
    (await cluster.healthy()).nodes.find(({ state }) => state === 'slave')!;
  const others = ({ pids }: NodeState): unknown => [pids.supervisor, pids.binlogsvr, pids.proxy];

  async function session(at: Address): Promise<Connection> {
    const connection = await cluster.connect(at);
    connection.on('error', () => {});
    onTestFinished(() => connection.destroy());
    return connection;
  }

  const refuses = (at: Address): Promise<boolean> =>
    new Promise((resolve) => {
      const socket = connect(at.port, at.host, () => {
        socket.destroy();
        resolve(false);
      }).on('error', () => resolve(true));
    });

  beforeAll(async () => {
    cluster = await TestCluster.start({ config: '[split]\nread_functions = ["one"]\n[mysqld]\nback_log = 70\n' });
    await cluster.sql((await cluster.master()).rw, 'CREATE DATABASE s; CREATE TABLE s.t (id INT PRIMARY KEY)');
    await cluster.converged();
  });
  afterAll(() => cluster?.destroy());

  test('config apply restarts every mysqld, and the sessions of the statement-aware port go on', async () => {
    const { nodes } = await cluster.healthy();
    const sessions = await Promise.all(nodes.map(({ split }) => session(split!)));
    await cluster.cli(['config', 'set', 'innodb_read_io_threads=3']);
    for (const { id } of nodes) edit(id, 'back_log = 70', 'back_log = 80');
    const collector = new StatusCollector(sourceOf({ dir: cluster.dir }), systemClock);
    onTestFinished(() => collector.close());
    const waiting = async (): Promise<readonly number[]> => awaitingRestart((await collector.ask(10_000)).replies);
    expect(await waiting()).toEqual([1, 2, 3]);
    await cluster.cli(['config', 'apply']);
    expect(await waiting()).toEqual([]);
    for (const node of nodes) {
      expect(others(await cluster.node(node.id))).toEqual(others(node));
      expect(await cluster.adminQuery(node.id, 'SELECT @@back_log a, @@innodb_read_io_threads b')).toEqual([
        { a: 80, b: 3 },
      ]);
    }
    for (const [i, each] of sessions.entries()) await each.query('INSERT INTO s.t VALUES (?)', [i]);
    expect((await cluster.status()).warnings).toEqual([]);
  });

  test('config apply takes a replica out of the routing, and lets its reader finish', async () => {
    const { ro } = await aReplica();
    const reader = await session(ro);
    const [rows] = await reader.query('SELECT @@port AS port');
    const [{ port }] = rows as [{ port: number }];
    const { nodes } = await cluster.status();
    const { id, rpc } = nodes.find(({ mysql }) => mysql.port === port)!;
    await reader.query('START TRANSACTION READ ONLY');
    const applied = apply(id);
    await promisedWithin(
      60_000,
      'the agent to stop',
      async () => (await cluster.agentReportAt(rpc))?.stopping === true,
    );
    // Together these take longer than a proxy keeps the sessions of a replica that has merely become unhealthy.
    await reader.query('SELECT SLEEP(0.5)');
    const read = reader.query('SELECT SLEEP(2.8); COMMIT');
    for (const node of nodes) expect(await cluster.sql(node.ro, 'SELECT @@port AS port')).not.toEqual([{ port }]);
    await read;
    await applied;
    expect(logOf(id, 'agent')).not.toContain('still running');
  });

  test('config apply undoes a setting with which mysqld does not start, and keeps the proxy', async () => {
    const node = await aReplica();
    const good = readFileSync(fileOf(node.id), 'utf8');
    edit(node.id, '[mysqld]\n', '[mysqld]\ndefault_time_zone = "Mars/Olympus"\n');
    await expect(apply(node.id)).rejects.toThrow(/Mars\/Olympus.*last good configuration again/s);
    expect(readFileSync(fileOf(node.id), 'utf8')).toBe(good);
    expect(others(await cluster.node(node.id))).toEqual(others(node));
  });

  test('config apply restarts the proxy for its own setting, but keeps the supervisor, which a container needs', async () => {
    const { id, pids } = await aReplica();
    edit(id, '"one"', '"two"');
    await apply(id);
    const after = (await cluster.node(id)).pids;
    expect(after.supervisor).toBe(pids.supervisor);
    expect(after.proxy).not.toEqual(pids.proxy);
  });

  test('config apply replaces a supervisor that takes no requests', async () => {
    const { id, pids } = await aReplica();
    rmSync(join(cluster.nodeDir(id), 'run', 'apply.json'));
    await apply(id);
    expect((await cluster.node(id)).pids.supervisor).not.toBe(pids.supervisor);
  });

  test('a node that stops is not ready, then refuses clients, and ends only the transaction that outlasts the limit', async () => {
    const { id, pids, rw, split, http } = await aReplica();
    const [endless, ...short] = await Promise.all([session(rw), session(rw), session(split!)]);
    for (const [i, each] of [...short, endless].entries()) {
      await each.query('BEGIN');
      await each.query('INSERT INTO s.t VALUES (?)', [100 + i]);
    }
    kill(pids.supervisor, 'SIGTERM');
    await promisedWithin(30_000, 'closed ports', async () => (await refuses(rw)) && (await refuses(split!)));
    const ready = await fetchWithToken(cluster, http, '/ready');
    expect([ready.status, await ready.text()]).toEqual([503, expect.stringContaining('the node is stopping')]);
    for (const each of short) {
      await each.query('COMMIT');
      await expect(each.query('INSERT INTO s.t VALUES (110)')).rejects.toThrow();
    }
    await eventually(
      'a new supervisor',
      async () => ![null, pids.supervisor].includes((await cluster.node(id)).pids.supervisor),
    );
    await expect(endless.query('COMMIT')).rejects.toThrow();
    expect(await cluster.sql((await cluster.master()).rw, 'SELECT id FROM s.t WHERE id >= 100')).toEqual([
      { id: 100 },
      { id: 101 },
    ]);
  });
});
