// Tests `phxsql pause` and `phxsql resume`, and what the commands say about a slow or unreachable cluster.

import { hostname, userInfo } from 'node:os';
import { setTimeout as pause } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { kill, TestCluster } from '../../support/cluster.ts';
import { FULL } from '../../support/tier.ts';
import { eventually, promisedWithin } from '../../support/wait.ts';

/** Longer than a failover takes, and than a frozen replica lives. */
const WOULD_HAVE_ACTED_MS = 12_000;

describe.runIf(FULL)('a paused cluster', () => {
  let cluster: TestCluster;
  const masterOtherThan = (id: number) =>
    eventually('another master', async () => {
      const { master } = await cluster.status();
      return master !== null && master !== id ? master : null;
    });

  beforeAll(async () => {
    cluster = await TestCluster.start();
    await cluster.converged();
  });
  afterAll(() => cluster?.destroy());

  test('The pause shows in the status, the metrics and the events, with who asked for it.', async () => {
    expect(await cluster.cli(['pause'])).toContain('Automatic failover is paused');
    const { username } = userInfo();
    expect(await cluster.cli(['status'])).toContain(`Automatic failover is paused (by ${username}@${hostname()} at`);
    const { http } = await cluster.master();
    const metrics = await (await fetch(`http://${http.host}:${http.port}/metrics`)).text();
    expect(metrics).toMatch(/^phxsql_failover_paused 1$/m);
    const commands = (await cluster.cli(['events', '--kind', 'command'])).trim().split('\n');
    expect(commands).toEqual([expect.stringContaining(`${username} on ${hostname()} ran phxsql pause  address=`)]);
  });

  test('Frozen mysqlds are not killed, and the master continues when its mysqld does.', async () => {
    const before = await cluster.healthy();
    const frozen = [await cluster.healthyMaster(), ...(await cluster.replicas()).slice(0, 1)].map(
      ({ pids }) => pids.mysqld,
    );
    for (const pid of frozen) kill(pid, 'SIGSTOP');
    await pause(WOULD_HAVE_ACTED_MS);
    expect(await cluster.cli(['status']).catch(({ stdout }) => stdout)).toContain('or run `phxsql resume');
    for (const pid of frozen) kill(pid, 'SIGCONT');
    const after = await cluster.healthy();
    expect(after.epoch).toBe(before.epoch);
    expect(after.nodes.map(({ pids }) => pids.mysqld)).toEqual(before.nodes.map(({ pids }) => pids.mysqld));
  });

  test('The last master is elected again after its mysqld has died, and a switchover works.', async () => {
    const before = await cluster.healthy();
    await cluster.killMysqld(before.master as number);
    await eventually('a new epoch', async () => (await cluster.status()).epoch > before.epoch);
    expect((await cluster.healthy()).master).toBe(before.master);
    await cluster.cli(['switchover']);
    expect((await cluster.healthy()).master).not.toBe(before.master);
  });

  test('The pause can be lifted while there is no master.', async () => {
    const { id, pids } = await cluster.healthyMaster();
    const processes = [pids.supervisor, pids.binlogsvr, pids.agent];
    for (const pid of processes) kill(pid, 'SIGSTOP');
    await pause(WOULD_HAVE_ACTED_MS / 2);
    expect((await cluster.status()).master).toBeNull();
    expect(await cluster.cli(['resume'])).toContain('Automatic failover is on.');
    await masterOtherThan(id);
    for (const pid of processes) kill(pid, 'SIGCONT');
    await cluster.healthy();
  });

  test('A timed pause ends by itself.', async () => {
    const { pause: stored } = JSON.parse(await cluster.cli(['pause', '--for', '3s', '--json']));
    expect(Date.parse(stored.until) - Date.parse(stored.since)).toBe(3000);
    await promisedWithin(20_000, 'the end of the pause', async () => !('pause' in (await cluster.status())));
    expect(await cluster.refused('pause', '--for', 'soon')).toContain('Give a duration');
  });

  test('doctor names the sessions that hold up others.', async () => {
    const { rw } = await cluster.master();
    await cluster.sql(rw, 'CREATE DATABASE d; CREATE TABLE d.t (id INT PRIMARY KEY); INSERT INTO d.t VALUES (1)');
    const [holder, writer, altering] = await Promise.all([1, 2, 3].map(() => cluster.connect(rw)));
    await holder!.query('BEGIN');
    await holder!.query('SELECT * FROM d.t FOR UPDATE');
    const waits = [writer!.query('UPDATE d.t SET id = 2')];
    await pause(300);
    waits.push(altering!.query('ALTER TABLE d.t ADD n INT'));
    const doctor = () => cluster.output('doctor', '--all');
    const said = await eventually('both warnings', async () => {
      const text = await doctor();
      return text.match(/warning +activity/g)?.length === 2 ? text : null;
    });
    expect(said).toMatch(/1 session has waited up to \S+ s for row locks, held by session \d+ \(root@/);
    expect(said).toMatch(/for a metadata lock on d\.t, held by session \d+/);
    expect(said).toMatch(/The oldest transaction has been open for/);
    expect(said).toMatch(/\d+ threads are running/);
    await holder!.query('COMMIT');
    await Promise.all(waits);
    for (const each of [holder, writer, altering]) each!.destroy();
  });

  test('A backup target that cannot be written is refused before it is stored.', async () => {
    expect(await cluster.refused('config', 'set', 'backup.target=/proc/backups')).toContain('cannot be written to');
    expect(await cluster.cli(['config', 'list'])).not.toContain('backup.target');
  });

  test('Commands say that they could not ask nodes that are late, and wait for them within their timeout.', async () => {
    const { nodes } = await cluster.healthy();
    for (const { pids } of nodes) kill(pids.binlogsvr, 'SIGSTOP');
    const listing = cluster.cli(['config', 'list', '--timeout', '60']);
    const [status] = await Promise.all([
      cluster.cli(['status', '--timeout', '1']).catch(({ stdout }) => stdout),
      pause(6000),
    ]).finally(() => {
      for (const { pids } of nodes) kill(pids.binlogsvr, 'SIGCONT');
    });
    expect(status).toContain('It is not known whether writes work, because the nodes could not be reached in time.');
    expect(status).not.toMatch(/Writes are stopped|Bring back/);
    expect(await listing).toContain('No setting is set');
  });
});
