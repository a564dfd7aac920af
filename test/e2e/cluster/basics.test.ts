import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { BUSY_MS_MAX } from '../../../agent/mysqld/mysqld-watch.ts';
import { METRIC_NAMES } from '../../../observe/metrics/catalogue.ts';
import { kill, TestCluster } from '../../support/cluster.ts';
import { fetchWithToken } from '../../support/node-http.ts';
import { policyOf, SCHED_BATCH } from '../../support/scheduling.ts';
import { eventually, FAILOVER_MS, promisedWithin } from '../../support/wait.ts';
import { describeDumpsql } from './dumpsql.ts';
import { BALANCER, describeSessionList } from './session-list.ts';
import { ACCOUNTS, DEFINITIONS, SESSION } from './statements.ts';

describe('a running cluster', () => {
  let cluster: TestCluster;
  beforeAll(async () => {
    cluster = await TestCluster.start({
      fromNothing: true,
      config: `[proxy]\nproxy_protocol_from = ["${BALANCER}"]\n`,
    });
  });
  afterAll(async () => {
    await cluster?.destroy();
  });

  describeSessionList(() => cluster);
  describeDumpsql(() => cluster);

  test('the proxy and mysqld run under SCHED_BATCH, but not the processes that keep the lease', async () => {
    const { pids } = await cluster.master();
    for (const pid of [pids.mysqld, ...pids.proxy]) expect(policyOf(pid)).toBe(SCHED_BATCH);
    for (const pid of [pids.binlogsvr, pids.agent]) expect(policyOf(pid)).toBe(policyOf(process.pid));
  });

  test('the helper for refusals does not take a success for one', async () => {
    await expect(cluster.refused('master')).rejects.toThrow('exited with 0');
    expect(await cluster.refused('switchover', '9')).toContain('node 9');
  });

  test('status --json has the field names that scripts rely on', async () => {
    await cluster.converged();
    const status = await cluster.statusByCommand();
    expect(Object.keys(status).sort()).toEqual(
      'activity check chosenIndex cluster consumers epoch flow gtid holds lease master mastership nodes verdict voters warnings writesStopped'.split(
        ' ',
      ),
    );
    expect(status.lease.holder).toBe(status.master);
    expect(status.lease.remainingMs).toBeGreaterThan(0);
    expect(status.nodes.map((node) => node.state).sort()).toEqual(['master', 'slave', 'slave']);
    for (const node of status.nodes) {
      expect(Object.keys(node)).toEqual(
        expect.arrayContaining([
          ...['id', 'state', 'reason', 'reachable', 'rw', 'ro', 'dump', 'rpc', 'mysql'],
          ...['gtidExecuted', 'executedIndex', 'chosenIndex', 'lagMs', 'pids'],
        ]),
      );
      for (const pid of [
        node.pids.supervisor,
        node.pids.mysqld,
        node.pids.binlogsvr,
        node.pids.agent,
        node.pids.sync,
      ]) {
        expect(pid).toBeGreaterThan(0);
      }
      expect(node.pids.proxy.length).toBeGreaterThan(0);
    }
  });

  test('each node reports its role and its metrics over HTTP', async () => {
    await cluster.untilCheck('the first pass', ({ lastPass }) => lastPass !== null);
    const status = await cluster.converged();
    const seen = new Set<string>();
    for (const { id, http } of status.nodes) {
      const ask = (path: string) => fetchWithToken(cluster, http, path);
      const code = async (path: string) => (await ask(path)).status;
      const isMaster = id === status.master;
      await eventually(`node ${id} to know`, async () => (await code('/ready')) === 200);
      expect([await code('/primary'), await code('/replica?lag=1m')]).toEqual(isMaster ? [200, 503] : [503, 200]);
      expect(await (await ask('/cluster')).json()).toMatchObject({ scope: status.cluster, master: status.master });
      expect((await fetch(`http://${http.host}:${http.port}/status`)).status).toBe(401);
      const metrics = await (await ask('/metrics')).text();
      for (const [, name] of metrics.matchAll(/^# TYPE (\w+) /gm)) seen.add(name ?? '');
    }
    // Nobody is connected, nothing happened.
    const absent = ['phxsql_proxy_sessions', 'phxsql_proxy_cut_total', 'phxsql_events_total', 'phxsql_applier_error'];
    absent.push(...METRIC_NAMES.filter((name) => /^phxsql_(consumer|log_hold|archive|backup|way_back)_/.test(name)));
    absent.push('phxsql_standby_following', 'phxsql_standby_lag_seconds');
    expect(METRIC_NAMES.filter((name) => !seen.has(name) && !absent.includes(name))).toEqual([]);
  });

  test('a client that writes to the RW port of each node in turn sees one database', async () => {
    const { nodes } = await cluster.status();
    await cluster.sql(nodes[0]!.rw, 'CREATE DATABASE one; CREATE TABLE one.t (id INT PRIMARY KEY, v VARCHAR(20))');
    for (const [i, node] of nodes.entries())
      await cluster.sql(node.rw, 'INSERT INTO one.t VALUES (?, ?)', [i, `by node ${node.id}`]);
    const seen = await Promise.all(
      nodes.map((node) => cluster.sql(node.rw, 'SELECT @@server_id AS s, id, v FROM one.t ORDER BY id')),
    );
    for (const rows of seen) expect(rows).toEqual(seen[0]);
    expect(seen[0]).toHaveLength(nodes.length);
  });

  test('the read-only ports reach replicas, which refuse writes', async () => {
    const status = await cluster.converged();
    const master = status.nodes.find((node) => node.id === status.master)!;
    const [onMaster] = await cluster.sql<{ uuid: string }>(master.rw, 'SELECT @@server_uuid AS uuid');
    for (const node of status.nodes) {
      const [read] = await cluster.sql<{ uuid: string; n: number }>(
        node.ro,
        'SELECT @@server_uuid AS uuid, (SELECT COUNT(*) FROM one.t) AS n',
      );
      expect(read?.uuid).not.toBe(onMaster?.uuid);
      expect(read?.n).toBe(3);
      await expect(cluster.sql(node.ro, "INSERT INTO one.t VALUES (99, 'no')")).rejects.toThrow(/read-only/);
    }
  });

  test('the root account has no privilege that could bypass the log', async () => {
    const { nodes } = await cluster.status();
    const at = nodes[0]!.rw;
    for (const statement of [
      'SET GLOBAL super_read_only=1',
      'SET SESSION sql_log_bin=0',
      'SET GLOBAL rpl_semi_sync_source_enabled=OFF',
      'SET PERSIST_ONLY rpl_semi_sync_source_enabled=OFF',
      'RESET BINARY LOGS AND GTIDS',
      'STOP REPLICA',
      'SHUTDOWN',
      'DROP USER phxsql_agent@localhost',
    ]) {
      await expect(cluster.sql(at, statement), statement).rejects.toThrow(/denied/i);
    }
    await cluster.sql(at, "CREATE USER app@'%' IDENTIFIED BY 'p'; GRANT ALL ON one.* TO app@'%'; DROP USER app@'%'");
  });

  test('definitions, accounts, temporary tables and savepoints end up the same everywhere', async () => {
    const { nodes } = await cluster.status();
    await cluster.sql(nodes[0]!.rw, 'CREATE DATABASE odd');
    const connection = await cluster.connect(nodes[0]!.rw, 'odd');
    try {
      for (const statement of [...DEFINITIONS, ...ACCOUNTS, ...SESSION])
        await connection.query(statement.replaceAll('{db}', 'odd'));
    } finally {
      connection.destroy();
    }
    await cluster.converged();
    expect(new Set(await cluster.checksums('odd')).size).toBe(1);
  });

  test('binlog events whose first byte is 0xEF are replicated intact (docs/SCHEDULES.md 9)', async () => {
    const { nodes } = await cluster.converged();
    const connection = await cluster.connect(nodes[0]!.rw, 'one');
    try {
      await connection.query('CREATE TABLE ef (id INT AUTO_INCREMENT PRIMARY KEY, v VARCHAR(100))');
      await connection.query('SET timestamp = ?', [0x6500_00ef]);
      for (let i = 0; i < 200; i += 1) await connection.query("INSERT INTO ef (v) VALUES (REPEAT('e', ?))", [i % 90]);
    } finally {
      connection.destroy();
    }
    await cluster.converged();
    expect(new Set(await cluster.checksums('one')).size).toBe(1);
  });

  test('statements that an administrator logs as text are executed by the replicas without a restart of mysqld', async () => {
    const { nodes, master } = await cluster.converged();
    const admin = await cluster.admin(master!);
    try {
      await admin.query("SET SESSION sql_log_bin = ON, binlog_format = 'STATEMENT'");
      await admin.query("INSERT INTO one.ef (v) VALUES ('as a statement')");
    } finally {
      admin.destroy();
    }
    const after = await cluster.converged();
    expect(after.nodes.map(({ pids }) => pids.mysqld)).toEqual(nodes.map(({ pids }) => pids.mysqld));
    for (const { id } of nodes) {
      expect(await cluster.adminQuery(id, "SELECT id FROM one.ef WHERE v = 'as a statement'")).toHaveLength(1);
    }
  });

  test('REPAIR TABLE on a replica leaves it electable (docs/SCHEDULES.md 14)', async () => {
    const status = await cluster.converged();
    const replica = status.nodes.find((node) => node.id !== status.master)!;
    const connection = await cluster.connect(replica.mysql, 'one');
    connection.on('error', () => {});
    // The statement never returns, because its binlog event waits for an ack that no node may send. The agent must
    // resolve that.
    connection.query('REPAIR TABLE t').catch(() => {});
    await eventually('the replica was restarted', async () => {
      const now = await cluster.node(replica.id);
      return now.pids.mysqld !== replica.pids.mysqld && now.state === 'slave';
    });
    connection.destroy();
    const after = await cluster.converged();
    expect(after.epoch).toBe(status.epoch);
    expect(new Set(await cluster.checksums('one')).size).toBe(1);
  });

  test('sync killed while a CREATE USER waits for its ack recovers by itself (docs/SCHEDULES.md 13)', async () => {
    const status = await cluster.converged();
    const master = status.nodes.find((node) => node.id === status.master)!;
    const followers = status.nodes.filter((node) => node.id !== status.master);
    const connection = await cluster.connect(master.rw);
    // The connection is opened first, because nobody can log in while CREATE USER holds the ACL lock.
    const admin = await cluster.admin(master.id);
    for (const each of [connection, admin]) each.on('error', () => {});
    for (const node of followers) kill(node.pids.binlogsvr, 'SIGSTOP');
    try {
      connection.query("CREATE USER waits@'%' IDENTIFIED BY 'w'").catch(() => {});
      await eventually('the statement waits', async () => {
        const [rows] = await admin.query(
          "SELECT 1 FROM performance_schema.processlist WHERE state LIKE 'Waiting for semi-sync%'",
        );
        return (rows as unknown[]).length > 0;
      });
      kill(master.pids.sync);
    } finally {
      for (const node of followers) kill(node.pids.binlogsvr, 'SIGCONT');
      admin.destroy();
    }
    const killedAt = Date.now();
    await eventually('writes go on', async () => {
      await cluster.sql(followers[0]!.rw, 'CREATE DATABASE IF NOT EXISTS after13');
      return true;
    });
    const tookMs = Date.now() - killedAt;
    console.log(`a write ${tookMs} ms after sync was killed`);
    // The agent must notice this from the failing logins, and not only when pings stop standing in for probes.
    expect(tookMs).toBeLessThan(BUSY_MS_MAX / 2);
    connection.destroy();
    await cluster.converged();
    const users = await Promise.all(
      status.nodes.map((node) => cluster.adminQuery(node.id, "SELECT user FROM mysql.user WHERE user='waits'")),
    );
    expect(new Set(users.map((rows) => rows.length)).size).toBe(1);
  });

  test('after SET PERSIST_ONLY of a pinned setting and a restart, commits are still synchronous and status warns', async () => {
    const before = await cluster.converged();
    const master = before.nodes.find((node) => node.id === before.master)!;
    await cluster.adminQuery(
      master.id,
      'SET PERSIST_ONLY rpl_semi_sync_source_enabled=OFF; SET PERSIST_ONLY sync_binlog=0; SET PERSIST_ONLY super_read_only=OFF',
    );
    kill(master.pids.mysqld);
    await promisedWithin(FAILOVER_MS, 'failover', async () => (await cluster.status()).epoch > before.epoch);
    const after = await cluster.converged();
    const back = after.nodes.find((node) => node.id === master.id)!;
    const [values] = await cluster.adminQuery(
      master.id,
      'SELECT @@global.rpl_semi_sync_source_enabled AS a, @@global.sync_binlog AS b, @@global.super_read_only AS c',
    );
    expect(values).toEqual({ a: 1, b: 1, c: back.state === 'master' ? 0 : 1 });
    expect(back.reason).toMatch(/persist/i);
  });
});
