import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { SESSION_ATTRIBUTE } from '../../../base/messages/proxy-session.ts';
import { connectToMysql } from '../../../base/system/mysql-connection.ts';
import { systemClock } from '../../../base/system/system-clock.ts';
import { existingCluster, statusSourceOf } from '../../../cli/local/cluster-dir.ts';
import { requestSwitchover, type SwitchoverResult } from '../../../observe/status/request-switchover.ts';
import { StatusCollector } from '../../../observe/status/status-collector.ts';
import { kill, TestCluster } from '../../support/cluster.ts';
import { TEST_ROOT_PASSWORD } from '../../support/evidence/node-logs.ts';
import { EXTRA, FINAL } from '../../support/tier.ts';
import { eventually, promisedWithin } from '../../support/wait.ts';
import { Transactions } from '../../support/workloads/transactions.ts';
import { longestGap, Writers } from '../../support/workloads/writers.ts';

describe('a planned switchover under a 4-thread insert load', () => {
  let cluster: TestCluster;
  let writers: Writers;

  beforeAll(async () => {
    cluster = await TestCluster.start();
    const { nodes } = await cluster.converged();
    writers = await Writers.start(
      cluster,
      4,
      nodes.map((node) => node.rw),
    );
  });
  afterAll(async () => {
    await writers?.stop();
    await cluster?.destroy();
  });

  const switchover = async (...args: string[]): Promise<SwitchoverResult> =>
    JSON.parse(
      await cluster
        .cli(['switchover', ...args, '--json'], 60_000)
        .catch((error: { stdout?: string }) => error.stdout ?? Promise.reject(error)),
    ) as SwitchoverResult;

  test('loses nothing, and the old master follows with the same mysqld', async () => {
    const before = await cluster.healthy();
    const began = Date.now();
    const result = await switchover();
    expect(result).toMatchObject({ result: 'done', from: before.master, epoch: before.epoch + 1 });
    await writers.firstAckAfter(Date.now(), 10_000);
    const gapMs = longestGap(writers.ackTimes.filter((at) => at >= began - 500));
    const after = await cluster.healthy();
    expect(after).toMatchObject({ master: result.to, epoch: before.epoch + 1 });
    for (const { id, pids } of before.nodes) {
      expect(after.nodes.find((node) => node.id === id)?.pids.mysqld).toBe(pids.mysqld);
      const { lost, invented } = await writers.check(id);
      expect(invented).toEqual([]);
      if (id === after.master) expect(lost).toEqual([]);
    }
    expect(result.timeline).toMatchObject({ kind: 'switchover', from: result.from, to: result.to });
    console.log(
      `write gap ${gapMs} ms, drain ${result.drain?.tookMs} ms`,
      JSON.stringify(result.timeline?.accounts.map(({ side, ms }) => ({ side, ms }))),
    );
    const shown = JSON.parse(await cluster.cli(['status', '--last-failover', '--json', '--timeout', '10']));
    expect(shown).toMatchObject({ epoch: after.epoch, from: result.from, to: result.to });
  });

  test('works to a named node, and the closed sessions get no error but a lost connection', EXTRA, async () => {
    const before = await cluster.healthy();
    const to = before.nodes.find(({ id }) => id !== before.master)!.id;
    const seen = writers.errors.length;
    expect(await switchover(String(to))).toMatchObject({ result: 'done', to });
    await writers.firstAckAfter(Date.now(), 10_000);
    expect(writers.errors.slice(seen).filter((error) => !LOST.test(error))).toEqual([]);
  });

  test('lets open transactions finish, and goes on when the last one has', async () => {
    const { nodes } = await cluster.healthy();
    await using transactions = await Transactions.start(
      cluster,
      nodes.map(({ rw }) => rw),
    );
    const { result, drain } = await switchover('--drain', '30s');
    expect({ result, drain }).toMatchObject({ result: 'done', drain: { limitMs: 30_000, ended: [], problem: '' } });
    expect(drain?.tookMs).toBeLessThan(30_000);
    await transactions.allCommit();
    expect(transactions.interrupted).toEqual([]);
  });

  test('keeps the sessions of the statement-aware port on the successor, and ends those that could write', async () => {
    const { nodes, master } = await cluster.healthy();
    const { id, mysql } = nodes.find((node) => node.id !== master)!;
    const login = { ...mysql, user: 'root', password: TEST_ROOT_PASSWORD };
    const kept = await eventually('the replica admits readers', () =>
      connectToMysql({ ...login, connectAttributes: { [SESSION_ATTRIBUTE]: '1' } }),
    );
    const others = await Promise.all([connectToMysql(login), connectToMysql(login)]);
    expect(await switchover(String(id))).toMatchObject({ result: 'done', to: id });
    expect((await kept.query('SELECT 1 AS alive'))[0]).toEqual([{ alive: 1 }]);
    kept.destroy();
    for (const other of others) await expect(other.query('SELECT 1')).rejects.toThrow(LOST);
  });

  test('is refused if the mysqld of the successor has just frozen', EXTRA, async () => {
    const { nodes, master, epoch } = await cluster.healthy();
    const { id, pids } = nodes.find((node) => node.id !== master)!;
    const source = statusSourceOf(cluster.dir, existingCluster(cluster.dir));
    const collector = new StatusCollector(source, systemClock);
    const seen = writers.errors.length;
    // The first line of progress comes just before the request.
    const freeze = (): void => kill(pids.mysqld, 'SIGSTOP');
    const result = await requestSwitchover(source, collector, id, 2000, freeze).finally(() => {
      kill(pids.mysqld, 'SIGCONT');
      return collector.close();
    });
    expect(result).toMatchObject({ result: 'refused', epoch });
    expect(result.reason).toMatch(/nothing was done: node \d: mysqld has not answered/);
    expect(writers.errors.slice(seen)).toEqual([]);
  });

  test('is refused to the master itself', async () => {
    const before = await cluster.healthy();
    const result = await switchover(String(before.master));
    expect(result.result).toBe('refused');
    expect(result.reason).toMatch(/master already/);
  });

  test('is refused while the successor lags, and closes no session', EXTRA, async () => {
    const before = await cluster.healthy();
    const replica = before.nodes.find(({ id }) => id !== before.master)!.id;
    const seen = writers.errors.length;
    const holder = await cluster.admin(replica);
    await holder.query('LOCK TABLES kills.acked READ'); // its applier waits
    const result = await switchover(String(replica), '--timeout', '3');
    holder.destroy();
    expect(result.result).toBe('refused');
    expect(result.reason).toMatch(/nothing was done: node \d .*ms behind, at most 250/);
    expect((await cluster.status()).epoch).toBe(before.epoch);
    expect(writers.errors.slice(seen)).toEqual([]);
  });

  test('is undone when a statement holds up super_read_only, and the master goes on', async () => {
    const before = await cluster.healthy();
    const master = before.master as number;
    await cluster.sql(before.nodes[0]!.rw, 'CREATE TABLE IF NOT EXISTS kills.slow (v INT)');
    // This uses the agent's account, which is spared when sessions are killed.
    const [holder, admin] = [await cluster.admin(master), await cluster.admin(master)];
    await admin.query("DO GET_LOCK('let it end', 0)");
    const held = holder.query("INSERT INTO kills.slow SELECT GET_LOCK('let it end', 60)");
    await eventually('it runs', async () => {
      const [rows] = await admin.query(
        "SELECT 1 FROM performance_schema.threads WHERE PROCESSLIST_INFO LIKE 'INSERT INTO kills.slow%'",
      );
      return (rows as unknown[]).length > 0;
    });
    const result = await switchover();
    expect(result).toMatchObject({ result: 'refused', to: master, epoch: before.epoch });
    expect(result.reason).toMatch(/undone, node \d goes on as master: .*[Ll]ock wait timeout/);
    await writers.firstAckAfter(Date.now(), 10_000);
    await admin.query("DO RELEASE_LOCK('let it end')");
    await held;
    for (const connection of [holder, admin]) connection.destroy();
    const after = await cluster.healthy();
    expect(after).toMatchObject({ master, epoch: before.epoch });
    await eventually('events run again', async () => {
      const [row] = await cluster.adminQuery<{ state: string }>(master, 'SELECT @@event_scheduler AS state');
      return row?.state === 'ON';
    });
    for (const { id } of after.nodes.filter((node) => node.id !== master)) {
      await promisedWithin(10_000, 'sync has closed the connections that it had prepared', async () => {
        const sql = "SELECT 1 FROM performance_schema.threads WHERE PROCESSLIST_USER = 'phxsql_sync'";
        return (await cluster.adminQuery(id, sql)).length === 1;
      });
    }
    expect(after.nodes.map(({ pids }) => pids.mysqld)).toEqual(before.nodes.map(({ pids }) => pids.mysqld));
  });

  test('with --warm, the node that has read the indexes takes over', async () => {
    const { master } = await cluster.healthy();
    expect(await switchover('9', '--warm')).toMatchObject({ result: 'refused', to: master });
    const { result, to } = await switchover('--warm');
    expect(result).toBe('done');
    const scans = `SELECT 1 FROM performance_schema.events_statements_summary_by_digest
      WHERE QUERY_SAMPLE_TEXT LIKE 'SELECT /*+%SUM(1) FROM _kills_%' AND SUM_ROWS_EXAMINED > 0`;
    expect(await cluster.adminQuery(to, scans)).not.toEqual([]);
  });

  test('restarts of both replicas at once take turns, so that writes go on', async () => {
    const { nodes, master, epoch } = await cluster.healthy();
    const replicas = nodes.filter(({ id }) => id !== master).map(({ id }) => id);
    const restarts = Promise.all(replicas.map((id) => cluster.cli(['node', 'restart', String(id)])));
    const shown = new Set<string>();
    let downMax = 0;
    let isOver = false;
    void Promise.allSettled([restarts]).then(() => (isOver = true));
    await eventually('both restarts end', async () => {
      const { operation, nodes: now } = await cluster.status();
      if (operation !== undefined) shown.add(operation.what);
      downMax = Math.max(downMax, now.filter(({ pids }) => pids.mysqld === null).length);
      return isOver;
    });
    await restarts;
    expect([...shown].sort()).toEqual(replicas.map((id) => `restart of node ${id}`));
    const after = await cluster.healthy();
    expect([downMax, after.master, after.epoch, after.operation]).toEqual([1, master, epoch, undefined]);
    await writers.firstAckAfter(Date.now(), 10_000);
  });

  test('no acknowledged commit is lost and all three nodes are equal', FINAL, async () => {
    await writers.stop();
    await cluster.converged();
    for (const { id } of (await cluster.status()).nodes)
      expect(await writers.check(id)).toEqual({ lost: [], invented: [] });
    expect(new Set(await cluster.checksums('kills')).size).toBe(1);
  });
});

/**
 * The errors that a client may get when its session is closed. None is an error from mysqld that looks like an answer.
 */
const LOST = /closed|ECONNRESET|EPIPE|Server shutdown in progress|read-write session is over|no longer|lost/i;

test('all nodes are restarted one after the other under load, the master after a switchover', EXTRA, async () => {
  await using cluster = await TestCluster.start();
  const before = await cluster.converged();
  const writers = await Writers.start(
    cluster,
    2,
    before.nodes.map((node) => node.rw),
  );
  await cluster.cli(['node', 'restart', '--all', '--timeout', '60'], 200_000);
  const after = await cluster.healthy();
  await writers.stop();
  expect(JSON.parse(await cluster.cli(['status', '--last-failover', '--json'])).kind).toBe('switchover');
  for (const { id, pids } of before.nodes) {
    const now = after.nodes.find((node) => node.id === id)!.pids;
    expect(now.supervisor).not.toBe(pids.supervisor);
    expect(now.mysqld).not.toBe(pids.mysqld);
  }
  await cluster.converged();
  for (const { id } of after.nodes) expect(await writers.check(id)).toEqual({ lost: [], invented: [] });
  console.log(`longest silence ${longestGap(writers.ackTimes)} ms, rows ${writers.acked.size}`);
});
