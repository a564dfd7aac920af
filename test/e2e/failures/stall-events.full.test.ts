import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { readJournal } from '../../../observe/journal/journal-file.ts';
import type { MergedEntry } from '../../../observe/journal/merge.ts';
import { allPids } from '../../../observe/pids/pids-file.ts';
import type { NodeState } from '../../../observe/status/status.ts';
import { kill, TestCluster } from '../../support/cluster.ts';
import { GreyFaults } from '../../support/faults/grey.ts';
import { twoSlowTransactions } from '../../support/faults/slow-applier.ts';
import { StallingDisk } from '../../support/faults/stalling-disk.ts';
import { FULL } from '../../support/tier.ts';
import { eventually } from '../../support/wait.ts';
import { Writers } from '../../support/workloads/writers.ts';

/** `phxsql events` shows the periods in which the master keeps its lease, but its commits do not get through. */

/** With a long lease, a busy machine cannot turn a stall into a failover. HTTP is off, which must not matter. */
const CONFIG = '[lease]\nlease_ms = 8000\ntakeover_ms = 9000\n[http]\nenabled = false\n';
const MASTER = 1;
const noStall = FULL ? StallingDisk.obstacle : 'only in the full tier';

describe.runIf(FULL)('events for stalled commits', () => {
  let cluster: TestCluster;
  const disks = new Map<string, StallingDisk>();
  let master: NodeState;
  let replicas: NodeState[];
  let writers: Writers;

  beforeAll(async () => {
    cluster = await TestCluster.start({ config: CONFIG });
    if (noStall !== '') return;
    await cluster.cli(['cluster', 'stop']);
    for (const name of ['mysql', 'store']) {
      const path = join(cluster.nodeDir(MASTER), name);
      disks.set(name, await StallingDisk.mount(path, `${path}.real`));
    }
    await cluster.resume();
  });
  afterAll(async () => {
    for (const disk of disks.values()) disk.heal();
    await cluster?.cli(['cluster', 'stop']).catch(() => {});
    for (const disk of disks.values()) await disk[Symbol.asyncDispose]();
    await cluster?.destroy();
  });

  async function prepare(clients: number): Promise<void> {
    const { nodes } = await new GreyFaults(cluster, () => writers).makeMaster(MASTER);
    master = nodes.find(({ id }) => id === MASTER)!;
    replicas = nodes.filter(({ id }) => id !== MASTER);
    const started = await Writers.start(cluster, clients, [master.rw], 'stalls.t', 10);
    writers = started;
    onTestFinished(() => started.stop());
    if (clients > 0) await writers.firstAckAfter(Date.now(), 30_000);
  }

  const events = async (since: number): Promise<MergedEntry[]> =>
    JSON.parse(await cluster.cli(['events', '--json', '--kind', 'writes', '--since', new Date(since).toISOString()]));

  /** Reads the master's journal directly, which is quick enough to end a fault before the lease does. */
  const recorded = (since: number, state: string, cause: RegExp): Promise<unknown> =>
    eventually(`writes ${state}: ${cause}`, async () => {
      const all = await readJournal(cluster.nodeDir(MASTER), since, 100);
      if (all.some(({ facts }) => facts['state'] === state && cause.test(String(facts['cause'])))) return true;
      throw new Error(all.map(({ what }) => what).join(' | '));
    });

  /** Sends SIGSTOP, and returns the function that sends SIGCONT. */
  function freeze(pids: readonly (number | null)[]): () => void {
    for (const pid of pids) kill(pid, 'SIGSTOP');
    return () => {
      for (const pid of pids) kill(pid, 'SIGCONT');
    };
  }

  /** Keeps a fault up until `lasted` resolves, and expects one period with that cause and the same master. */
  async function expectStall(
    cause: RegExp,
    inflict: () => (() => unknown) | Promise<() => unknown>,
    lasted = (since: number) => recorded(since, 'stopped', cause),
  ): Promise<void> {
    const { epoch } = await cluster.status();
    const since = Date.now() - 500; // A silence counts from mysqld's last answer.
    const heal = await inflict();
    let healedAt: number;
    try {
      await lasted(since);
    } finally {
      healedAt = Date.now();
      await heal();
    }
    await recorded(since, 'resumed', cause);
    const found = (await events(since)).filter(({ facts }) => cause.test(String(facts['cause'])));
    expect(found.map(({ facts }) => facts['state'])).toEqual(['stopped', 'resumed']);
    const [stopped, resumed] = found as [MergedEntry, MergedEntry];
    expect(stopped.at).toBeLessThan(healedAt);
    expect(resumed.at).toBeGreaterThanOrEqual(healedAt);
    expect(resumed.facts).toMatchObject({ master: MASTER, epoch, stall: true, stoppedMs: resumed.at - stopped.at });
    expect(writers.errors).toEqual([]);
  }

  test('a cluster that is idle or only read records nothing, even while a replica or the agent is frozen', async () => {
    await prepare(0);
    const since = Date.now();
    const reader = await cluster.connect(master.rw);
    onTestFinished(() => reader.destroy());
    const reads = await cluster.connect(master.rw);
    onTestFinished(() => reads.destroy());
    await reader.query('SELECT SLEEP(2)');
    for (const pid of [replicas[0]!.pids.binlogsvr, master.pids.agent]) {
      const thaw = freeze([pid]);
      let isOver = false;
      const slept = reader.query('SELECT SLEEP(1.5)').finally(() => {
        isOver = true;
        thaw();
      });
      while (!isOver) await reads.query('SELECT COUNT(*) FROM stalls.t');
      await slept;
    }
    await reader.query('SELECT SLEEP(1)');
    expect(await events(since)).toEqual([]);
  });

  test('a stall is recorded when the majority is lost for less than a lease', async () => {
    await prepare(1);
    await expectStall(/^only 1 of 3 voters is reachable; nodes 2 and 3 did not answer in time$/, () =>
      freeze(replicas.map(({ pids }) => pids.binlogsvr)),
    );
    expect(await cluster.cli(['events', '--kind', 'writes'])).toMatch(
      /node 1 +writes +writes resumed after (\d{3} ms|\d\.\d s), with node 1 as master \(cause: only 1 of 3 voters is reachable; nodes 2 and 3 did not answer in time\)$/m,
    );
  });

  test("a stall is recorded when the master's mysqld is frozen", async () => {
    await prepare(1);
    await expectStall(/^mysqld on the master, node 1, does not answer$/, () => freeze([master.pids.mysqld]));
  });

  test("a stall is recorded when the master's binlogsvr, in which sync runs, is frozen", async () => {
    await prepare(1);
    await expectStall(/^binlogsvr on the master, node 1, does not answer/, () => freeze([master.pids.binlogsvr]));
  });

  test("a stall is recorded when all processes of the master's node are frozen", async () => {
    await prepare(1);
    // No process of the node can notice this fault while it lasts, so a replica's mysqld times it.
    const clock = await cluster.admin(replicas[0]!.id);
    onTestFinished(() => clock.destroy());
    await expectStall(
      /^the machine of the master, node 1, was frozen/,
      () => freeze(allPids(master.pids)),
      () => clock.query('SELECT SLEEP(1.5)'),
    );
  });

  test('a stall is recorded when a session holds the global read lock', async () => {
    await prepare(1);
    await expectStall(/FLUSH TABLES WITH READ LOCK/, async () => {
      const session = await cluster.connect(master.rw);
      await session.query('FLUSH TABLES WITH READ LOCK');
      return () => session.end();
    });
  });

  test.skipIf(noStall !== '').each([
    ['mysql', /^the disk of the data directory on the master, node 1, is stalled$/],
    ['store', /^the disk of the replicated log on the master, node 1, is stalled$/],
  ])(`a stall is recorded when the disk of %s hangs ${noStall}`, async (name, cause) => {
    await prepare(1);
    await expectStall(cause, () => {
      disks.get(name)!.stall();
      return () => disks.get(name)!.heal();
    });
  });

  test('a stall is recorded when commits wait behind a large transaction', async () => {
    await prepare(1);
    await cluster.sql(master.rw, 'CREATE TABLE stalls.large (id INT PRIMARY KEY, pad LONGTEXT)');
    const since = Date.now();
    const rows = 'WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 150)';
    await cluster.sql(master.rw, `INSERT INTO stalls.large ${rows} SELECT i, REPEAT('x', 1000000) FROM n`);
    await recorded(since, 'resumed', /large transaction/);
    await cluster.sql(master.rw, 'DROP TABLE stalls.large');
  });

  test('flow control is one period, however many commits it delays', async () => {
    await prepare(2);
    await cluster.healthy();
    await eventually('no delay', async () => (await cluster.status()).flow?.delayMs === 0);
    // The large transaction before may have begun a period too, which ends a little after its last delay.
    await eventually('every period has ended', async () => {
      const states = (await events(Date.now() - 3_600_000)).map(({ facts }) => String(facts['state']));
      return states.findLast((state) => state.endsWith('throttled')) !== 'throttled';
    });
    const since = Date.now();
    {
      using slow = await twoSlowTransactions(cluster);
      slow.finishFirst();
      await recorded(since, 'throttled', /no replica/);
      const before = writers.ackTimes.length;
      await eventually('delayed commits', () => writers.ackTimes.length > before + 6);
    }
    await recorded(since, 'unthrottled', /no replica/);
    expect((await events(since)).map(({ facts }) => facts['state'])).toEqual(['throttled', 'unthrottled']);
  });

  test('a stall that ends in a failover is one period, from the start of the stall', async () => {
    await prepare(1);
    const since = Date.now() - 500;
    onTestFinished(freeze([master.pids.mysqld]));
    await recorded(since, 'resumed', /does not answer/);
    const next = await cluster.master();
    const found = await events(since);
    expect(found.map(({ facts }) => facts['state'])).toEqual(['stopped', 'resumed']);
    const [stopped, resumed] = found as [MergedEntry, MergedEntry];
    expect(stopped.what).toBe('writes stopped: mysqld on the master, node 1, does not answer');
    expect(resumed.facts).toMatchObject({ master: next.id, since: stopped.at, cause: stopped.facts['cause'] });
    expect(next.id).not.toBe(MASTER);
  });
});
