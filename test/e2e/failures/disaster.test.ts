import { cpSync, existsSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import type { Connection } from 'mysql2/promise';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { recoveryMsMax } from '../../../base/recovery-time.ts';
import { DEFAULT_LEASE } from '../../../base/timing.ts';
import { requireWholeLog } from '../../../cli/container/whole-log.ts';
import { configFileOf } from '../../../cli/local/cluster-dir.ts';
import { readNodeConfig } from '../../../config/config.ts';
import { readMysqlInstall } from '../../../config/node-dir.ts';
import { kill, TestCluster } from '../../support/cluster.ts';
import { eventually, FAILOVER_MS, promisedWithin } from '../../support/wait.ts';
import { Writers } from '../../support/workloads/writers.ts';

const RECOVERY_MS = recoveryMsMax({ leaseMs: DEFAULT_LEASE.leaseMs, roundTripMs: 0, backlogMs: 0 });
/** Polling the status more often would take processor time from the start that is being timed. */
const LOOK_MS = 300;

describe('losing more nodes than the cluster tolerates', () => {
  let cluster: TestCluster;
  beforeAll(async () => {
    cluster = await TestCluster.start();
  });
  afterAll(async () => {
    await cluster?.destroy();
  });

  test('the unacknowledged rows and DDL of a killed master are gone after it rejoins', async () => {
    const before = await cluster.converged();
    const master = before.nodes.find((node) => node.id === before.master)!;
    await cluster.sql(
      master.rw,
      'CREATE DATABASE ua; CREATE TABLE ua.t (id INT PRIMARY KEY); INSERT INTO ua.t VALUES (1)',
    );
    const a = await cluster.connect(master.rw, 'ua');
    const b = await cluster.connect(master.rw, 'ua');
    const admin = await cluster.admin(master.id);
    for (const each of [a, b, admin]) each.on('error', () => {});
    let acknowledged = 0;
    // With its binlogsvr (and so sync) frozen, nothing can be acknowledged any more.
    kill(master.pids.binlogsvr, 'SIGSTOP');
    try {
      a.query('INSERT INTO t VALUES (666)').then(
        () => (acknowledged += 1),
        () => {},
      );
      b.query('CREATE TABLE ghost (id INT PRIMARY KEY)').then(
        () => (acknowledged += 1),
        () => {},
      );
      await eventually('both wait in mysqld', async () => (await waitingCommits(admin)) >= 2);
      // Only after its epoch has ended is it certain that the log will refuse whatever sync still holds.
      await promisedWithin(FAILOVER_MS, 'failover', async () => {
        const status = await cluster.status();
        return status.epoch > before.epoch && status.master !== null;
      });
      kill(master.pids.mysqld);
    } finally {
      kill(master.pids.binlogsvr, 'SIGCONT');
    }
    for (const each of [a, b, admin]) each.destroy();
    const after = await cluster.converged();
    expect(acknowledged).toBe(0);
    for (const node of after.nodes) {
      expect(await cluster.adminQuery(node.id, 'SELECT id FROM ua.t')).toEqual([{ id: 1 }]);
      const ghosts = await cluster.adminQuery(
        node.id,
        "SELECT 1 FROM information_schema.tables WHERE table_name='ghost'",
      );
      expect(ghosts).toEqual([]);
    }
    expect(new Set(after.nodes.map((node) => node.gtidExecuted)).size).toBe(1);
  });

  test('no write is acknowledged while two of three nodes are dead, and writes resume when one returns', async () => {
    const before = await cluster.converged();
    const [first, second] = before.nodes.filter((node) => node.id !== before.master);
    const master = before.nodes.find((node) => node.id === before.master)!;
    const session = await cluster.connect(master.rw, 'ua');
    session.on('error', () => {});
    // Frozen rather than killed: nothing may restart them behind our back, and to the others they are dead.
    const frozen = [first!, second!].map((node) => [
      node.pids.supervisor,
      node.pids.binlogsvr,
      node.pids.agent,
      node.pids.mysqld,
    ]);
    for (const pid of frozen.flat()) kill(pid, 'SIGSTOP');
    try {
      let acknowledged = 0;
      session.query('INSERT INTO t VALUES (2)').then(
        () => (acknowledged += 1),
        () => {},
      );
      const late = cluster.sql(master.rw, 'INSERT INTO ua.t VALUES (3)').then(
        () => (acknowledged += 1),
        () => {},
      );
      // Longer than the lease and the takeover together.
      await promisedWithin(FAILOVER_MS, 'no master in status', async () => (await cluster.status()).master === null);
      await Promise.race([late, new Promise((resolve) => setTimeout(resolve, 9000))]);
      expect(acknowledged).toBe(0);
    } finally {
      for (const pid of frozen[0]!) kill(pid, 'SIGCONT');
    }
    await promisedWithin(FAILOVER_MS, 'service resumes with two of three', async () => {
      await cluster.sql(first!.rw, 'INSERT IGNORE INTO ua.t VALUES (4)');
      return true;
    });
    for (const pid of frozen[1]!) kill(pid, 'SIGCONT');
    session.destroy();
    await cluster.converged();
    expect(new Set(await cluster.checksums('ua')).size).toBe(1);
  });

  test('after kill -9 of the whole cluster under load, no acknowledged commit is lost and a master follows the first mysqld within the recovery time', async () => {
    const { nodes } = await cluster.converged();
    const writers = await Writers.start(
      cluster,
      4,
      nodes.map((node) => node.rw),
      'crash.rows',
    );
    await writers.firstAckAfter(Date.now() + 1000, 15_000);
    await cluster.killAll();
    await writers.stop();
    const resumed = cluster.resume();
    // The time to start the processes depends on the machine, and `npm run bench:size` measures it.
    const anyAnswer = () => Promise.any(nodes.map(({ id }) => cluster.adminQuery(id, 'SELECT 1')));
    await eventually('the first mysqld', anyAnswer, { everyMs: LOOK_MS });
    await promisedWithin(RECOVERY_MS, 'a master', async () => (await cluster.status()).master !== null, {
      everyMs: LOOK_MS,
    });
    await resumed;
    await cluster.converged();
    for (const { id } of nodes) expect(await writers.check(id)).toEqual({ lost: [], invented: [] });
    expect(new Set(await cluster.checksums('crash')).size).toBe(1);
  });

  test('a former master restored from an older state receives its own transactions again (docs/SCHEDULES.md 2)', async () => {
    const status = await cluster.converged();
    const old = status.nodes.find((node) => node.id === status.master)!;
    await cluster.cli(['cluster', 'stop']);
    const data = join(cluster.dir, `node-${old.id}`, 'mysql');
    cpSync(data, `${data}.older`, { recursive: true });
    await cluster.resume();
    // Make the same node master again, so that what it misses later are transactions of its own.
    if ((await cluster.converged()).master !== old.id) await cluster.cli(['switchover', String(old.id)]);
    expect((await cluster.converged()).master).toBe(old.id);
    const at = (await cluster.master()).rw;
    await cluster.sql(at, 'CREATE DATABASE own; CREATE TABLE own.t (id INT PRIMARY KEY)');
    for (let i = 0; i < 50; i += 1) await cluster.sql(at, 'INSERT INTO own.t VALUES (?)', [i]);
    await cluster.converged();
    await cluster.cli(['cluster', 'stop']);
    // A container's return-volume asks this before it gives up the log.
    const node = readNodeConfig(configFileOf(cluster.dir, old.id));
    const hasWholeLog = () => requireWholeLog(node, readMysqlInstall(node));
    await hasWholeLog();
    rmSync(data, { recursive: true });
    cpSync(`${data}.older`, data, { recursive: true });
    rmSync(`${data}.older`, { recursive: true });
    await expect(hasWholeLog()).rejects.toThrow('is only in its log');
    expect(existsSync(join(data, '#innodb_temp', 'phxsql.ibt')), 'the seal against other servers').toBe(true);
    await cluster.resume();
    const after = await cluster.converged();
    for (const node of after.nodes) {
      expect(await cluster.adminQuery(node.id, 'SELECT COUNT(*) AS n FROM own.t')).toEqual([{ n: 50 }]);
    }
  });
});

/** Sessions inside a commit that waits for an ack, their own or their group leader's; asked over one open connection. */
async function waitingCommits(admin: Connection): Promise<number> {
  const [rows] = await admin.query(
    "SELECT state, info FROM performance_schema.processlist WHERE command = 'Query' AND info NOT LIKE '%processlist%'",
  );
  const busy = rows as { state: string; info: string }[];
  const waiting = busy.filter(({ state }) => /^waiting for (semi-sync ack|handler commit)/i.test(state));
  if (waiting.length < 2) throw new Error(JSON.stringify(busy));
  return waiting.length;
}
