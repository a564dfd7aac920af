import { mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { HOOK_NAMES } from '../../../config/hook-names.ts';
import { allPids } from '../../../observe/pids/pids-file.ts';
import type { NodeState } from '../../../observe/status/status.ts';
import { kill, TestCluster } from '../../support/cluster.ts';
import { HAPROXY, Haproxy } from '../../support/haproxy.ts';
import { fetchWithToken } from '../../support/node-http.ts';
import { FULL } from '../../support/tier.ts';
import { eventually, FAILOVER_MS, promisedWithin } from '../../support/wait.ts';

const ask = (node: NodeState, path: string): Promise<Response> =>
  fetch(`http://${node.http.host}:${node.http.port}${path}`, { signal: AbortSignal.timeout(5_000) });
const codeOf = async (node: NodeState, path: string): Promise<number> => (await ask(node, path)).status;

describe.runIf(FULL)('the HTTP endpoints of the nodes', () => {
  let cluster: TestCluster;
  const told = join(mkdtempSync(join(tmpdir(), 'phx-hooks-')), 'told');
  beforeAll(async () => {
    const hook = `${told}.sh`;
    const line = '$PHXSQL_HOOK on $PHXSQL_NODE: former $PHXSQL_FORMER, down $PHXSQL_DOWN';
    writeFileSync(hook, `#!/bin/sh\necho "${line}" >> '${told}'\n`, { mode: 0o700 });
    const hooks = HOOK_NAMES.map((name) => `${name} = "${hook}"\n`).join('');
    // Sessions that block an applier are not killed, because a replica has to fall behind here.
    const flow = '[flow]\nkill_blockers_after_ms = 0\nmax_delay_ms = 0\n';
    cluster = await TestCluster.start({ config: `${flow}\n[proxy]\nreads_without_majority = true\n[hooks]\n${hooks}` });
    const { nodes } = await cluster.converged();
    await cluster.sql(nodes[0]!.rw, 'CREATE DATABASE m; CREATE TABLE m.t (id INT AUTO_INCREMENT PRIMARY KEY)');
  });
  afterAll(() => cluster?.destroy());

  test('the monitor keeps answering while binlogsvr restarts', async () => {
    const { nodes } = await cluster.healthy();
    const node = nodes.find(({ state }) => state === 'slave')!;
    kill(node.pids.binlogsvr);
    let asked = 0;
    await eventually('binlogsvr back', async () => {
      // The monitor must answer at once, whichever status it gives.
      expect([200, 503]).toContain(await codeOf(node, '/ready'));
      expect(await codeOf(node, '/live')).toBe(200);
      asked += 1;
      const now = await cluster.node(node.id);
      return now.pids.binlogsvr !== null && now.pids.binlogsvr !== node.pids.binlogsvr && now.state === 'slave';
    });
    expect(asked).toBeGreaterThan(1);
    expect((await cluster.node(node.id)).pids.monitor).toBe(node.pids.monitor);
    const metrics = await (await ask(node, '/metrics')).text();
    expect(metrics).toContain('phxsql_process_starts_total{process="binlogsvr"} 2');
    expect(metrics).toContain('phxsql_process_starts_total{process="monitor"} 1');
  });

  test('a monitor that dies is restarted, and nothing else happens', async () => {
    const before = await cluster.healthy();
    const [node] = before.nodes;
    kill(node!.pids.monitor);
    await eventually('the monitor back', async () => (await codeOf(node!, '/ready')) === 200);
    const after = await cluster.healthy();
    expect(after.epoch).toBe(before.epoch);
    expect(after.nodes.map(({ pids }) => pids.binlogsvr)).toEqual(before.nodes.map(({ pids }) => pids.binlogsvr));
  });

  test('a lagging replica fails the health check that sets a limit on the lag', async () => {
    const { nodes, master } = await cluster.converged();
    const rw = nodes.find(({ id }) => id === master)!.rw;
    const replica = nodes.find(({ id }) => id !== master)!;
    // A monitor that has just been restarted fails the check too.
    await eventually('the replica passes', async () => (await codeOf(replica, '/replica?lag=500ms')) === 200);
    const blocker = await cluster.admin(replica.id);
    try {
      await blocker.query('LOCK TABLES m.t READ');
      await cluster.sql(rw, 'INSERT INTO m.t VALUES ()');
      await eventually('a lag', async () => (await codeOf(replica, '/replica?lag=500ms')) === 503);
      expect(await codeOf(replica, '/replica?lag=1h')).toBe(400);
      expect(await codeOf(replica, '/replica?lag=10m')).toBe(200);
      const body = (await (await fetchWithToken(cluster, replica.http, '/replica?lag=500ms')).json()) as {
        reason: string;
      };
      expect(body.reason).toMatch(/^\d+ ms behind, 500 allowed$/);
    } finally {
      blocker.destroy();
    }
    await eventually('no lag', async () => (await codeOf(replica, '/replica?lag=500ms')) === 200);
  });

  test.skipIf(HAPROXY === null)('the HAProxy example leads to the master, and to the next one', async () => {
    const { nodes } = await cluster.converged();
    const ports = { rw: 3306 + cluster.offset, ro: 3307 + cluster.offset };
    await using _haproxy = Haproxy.start(nodes, ports);
    const at = (port: number) => ({ host: '127.0.0.1', port });
    // HAProxy counts a server as up until its first check, and closes the sessions of one that is down. So this
    // retries.
    const serverOf = (port: number): Promise<number> =>
      eventually('an answer through HAProxy', async () => {
        const [row] = await cluster.sql<{ id: number }>(at(port), 'SELECT @@server_id AS id');
        return row!.id;
      });
    const mysqldOf = async (node: NodeState): Promise<number> => {
      const [row] = await cluster.adminQuery<{ id: number }>(node.id, 'SELECT @@server_id AS id');
      return row!.id;
    };
    const before = await cluster.master();
    expect(await serverOf(ports.rw)).toBe(await mysqldOf(before));
    await eventually('a write through HAProxy', () => cluster.sql(at(ports.rw), 'INSERT INTO m.t VALUES ()'));
    for (let i = 0; i < 6; i += 1) expect(await serverOf(ports.ro)).not.toBe(await mysqldOf(before));

    await cluster.killNode(before.id);
    const written = await eventually('a write through HAProxy', async () => {
      await cluster.sql(at(ports.rw), 'INSERT INTO m.t VALUES ()');
      return serverOf(ports.rw);
    });
    const after = await cluster.master();
    expect(after.id).not.toBe(before.id);
    expect(written).toBe(await mysqldOf(after));
    await cluster.healthy();
  });

  test.skipIf(HAPROXY === null)('the HAProxy example serves reads without a majority if the nodes do', async () => {
    const { nodes, master } = await cluster.healthy();
    const ports = { rw: 3306 + cluster.offset, ro: 3307 + cluster.offset };
    await using _haproxy = Haproxy.start(nodes, ports);
    const left = nodes.find(({ id }) => id !== master)!;
    const frozen = nodes.filter((node) => node !== left).flatMap(({ pids }) => allPids(pids));
    for (const pid of frozen) kill(pid, 'SIGSTOP');
    try {
      await eventually('a lag beyond all limits', async () => (await codeOf(left, '/replica?lag=15s')) === 503);
      const read = () => cluster.sql({ host: '127.0.0.1', port: ports.ro }, 'SELECT 1 AS one');
      expect(await eventually('a read through HAProxy', read)).toEqual([{ one: 1 }]);
    } finally {
      for (const pid of frozen) kill(pid, 'SIGCONT');
    }
    await cluster.healthy();
  });

  test('when the master freezes, hooks run on the next master, and on the frozen node once it resumes', async () => {
    const before = await cluster.healthy();
    const former = before.nodes.find(({ id }) => id === before.master)!;
    const known = readFileSync(told, 'utf8').length;
    const heard = (line: string): Promise<boolean> =>
      eventually(line, () => {
        const said = readFileSync(told, 'utf8').slice(known);
        if (said.split('\n').includes(line)) return true;
        throw new Error(said);
      });
    const pids = allPids(former.pids);
    for (const pid of pids) kill(pid, 'SIGSTOP');
    try {
      const next = await eventually('another master', async () => {
        const { master } = await cluster.status();
        return master !== former.id && master;
      });
      for (const hook of ['on_promote', 'on_failover']) await heard(`${hook} on ${next}: former ${former.id}, down `);
      await heard(`on_node_down on ${next}: former , down ${former.id}`);
    } finally {
      for (const pid of pids) kill(pid, 'SIGCONT');
    }
    await heard(`on_demote on ${former.id}: former ${former.id}, down `);
    await cluster.healthy();
  });

  test('the journals record the cause and duration of a failover, and each decision of the log appears once', async () => {
    await cluster.healthy();
    const before = await cluster.status();
    await cluster.killMysqld(before.master!);
    const after = await eventually('another epoch', async () => {
      const status = await cluster.healthy();
      return status.epoch > before.epoch && status;
    });
    type Entry = { kind: string; what: string; node: number; nodes: number[]; facts: Record<string, unknown> };
    const entries = JSON.parse(await cluster.cli(['events', '--since', '10m', '--json'])) as Entry[];
    const elections = entries.filter(({ kind, facts }) => kind === 'election' && facts['epoch'] === after.epoch);
    expect(elections.map(({ what }) => what)).toEqual([`node ${after.master} was elected master`]);
    expect(elections[0]!.nodes).toEqual([1, 2, 3]);
    const gone = entries.find(
      ({ kind, node, facts }) => kind === 'mysqld' && node === before.master && facts['role'] === 'master',
    );
    expect(gone?.facts['how']).toContain('SIGKILL');
    const turn = entries.find(
      ({ kind, node, facts }) => kind === 'failover' && node === after.master && facts['epoch'] === after.epoch,
    );
    expect(turn?.facts['ms']).toMatchObject({ promoted: expect.any(Number) });
    // The journal of a node that is down is read from its directory.
    const [replica] = after.nodes.filter(({ id }) => id !== after.master);
    kill(replica!.pids.binlogsvr);
    const again = JSON.parse(await cluster.cli(['events', '--json', '--node', String(replica!.id)])) as Entry[];
    expect(again.some(({ what }) => what === 'node starts')).toBe(true);
    await cluster.healthy();
  });

  test('a node in maintenance votes but is not elected and serves no reads, and a master switches over first', async () => {
    const before = await cluster.healthy();
    const resting = before.master!;
    await cluster.cli(['maintenance', 'on', String(resting)]);
    const { master, nodes } = await promisedWithin(FAILOVER_MS, 'another master', async () => {
      const status = await cluster.healthy();
      return status.master !== resting && status;
    });
    const node = nodes.find(({ id }) => id === resting)!;
    await promisedWithin(20_000, 'out of the rotation', async () => (await codeOf(node, '/replica')) === 503);
    expect(node.reason).toContain('in maintenance');
    const other = nodes.find(({ id }) => id !== resting && id !== master)!;
    const serves = async (at: NodeState['ro']) => (await cluster.sql<{ p: number }>(at, 'SELECT @@port AS p'))[0]!.p;
    for (let i = 0; i < 6; i += 1) expect(await serves(node.ro)).not.toBe(node.mysql.port);
    await cluster.killMysqld(master!);
    const next = await eventually('a master again', async () => {
      const status = await cluster.status();
      return status.master !== null && status.epoch > before.epoch + 1 && status.master;
    });
    expect(next).toBe(other.id);
    await cluster.healthy();
    await cluster.cli(['maintenance', 'off', String(resting)]);
    await eventually('in the rotation again', async () => (await codeOf(node, '/replica')) === 200);
  });

  test('phxsql master and phxsql gtid ask a majority', async () => {
    const status = await cluster.converged();
    const master = JSON.parse(await cluster.cli(['master', '--json'])) as Record<string, unknown>;
    expect(master).toMatchObject({ master: status.master, epoch: status.epoch });
    expect(master['leaseRemainingMs']).toBeGreaterThan(0);
    const gtid = JSON.parse(await cluster.cli(['gtid', '--json'])) as { log: string; nodes: { lacks: string }[] };
    expect(gtid.log).toBe(status.gtid);
    expect(gtid.nodes.map(({ lacks }) => lacks)).toEqual(['', '', '']);
  });
});
