import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { encodeQuery } from '../../../mysql/protocol/command.ts';
import { isErr, isResultEnd, parseErr } from '../../../mysql/protocol/result.ts';
import { readJournal } from '../../../observe/journal/journal-file.ts';
import type { NodeState } from '../../../observe/status/status.ts';
import { kill, TestCluster } from '../../support/cluster.ts';
import { count, FULL } from '../../support/tier.ts';
import { eventually, promisedWithin } from '../../support/wait.ts';
import { median, Writers } from '../../support/workloads/writers.ts';
import { RawSession } from '../proxy/raw-session.ts';

const IDLE_PER_NODE = count(20, 4);
const ROUNDS = count(3, 1);
const ROOT = { user: 'root', password: 'test root password' };
/** The longest time from the end of the old master's epoch until the end of its sessions. */
const CLOSE_MS_MAX = 200;
/** Streams rows for 45 s. Each row is larger than mysqld's send buffer. */
const LONG_RESULT = `SELECT SLEEP(0.05), REPEAT('x', 20000) FROM
  (WITH RECURSIVE s (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM s WHERE n < 900) SELECT n FROM s) AS s`;

/** The time at which a session ended, and the last thing that it received. */
type End = Readonly<{ node: number; at: number; packets: number; last: Buffer | null }>;
/** The time of the first acknowledged write of a client that connected while there was no master. */
type Served = Readonly<{ node: number; id: number; at: number }>;

/**
 * Tests a change of master as the clients of the read-write ports see it. They are idle, in the middle of a result or a
 * commit, or connecting at that moment.
 */
describe('clients during a change of master', () => {
  let cluster: TestCluster;
  let writers: Writers;
  let newcomers = 0;

  beforeAll(async () => {
    // There is one worker, so it closes the old master's sessions before it opens any on the next master.
    cluster = await TestCluster.start({ config: '[proxy]\nworkers = 1\nrw_wait_ms = 60000\n' });
    const { nodes } = await cluster.healthy();
    const ports = nodes.map(({ rw }) => rw);
    await cluster.sql(ports[0]!, 'CREATE DATABASE d; CREATE TABLE d.came (id INT PRIMARY KEY, server BIGINT)');
    writers = await Writers.start(cluster, 3, ports, 'kills.acked', 20);
  });
  afterAll(async () => {
    await writers?.stop();
    await cluster?.destroy();
  });

  const open = ({ rw }: NodeState): Promise<RawSession> => RawSession.open(rw.port, { ...ROOT, database: 'd' });

  async function untilClosed(node: number, session: RawSession): Promise<End> {
    let [last, packets]: [Buffer | null, number] = [null, 0];
    for (;;) {
      try {
        last = (await session.next()).payload;
        packets += 1;
      } catch {
        return { node, at: Date.now(), packets, last };
      }
    }
  }

  /** Connects and writes. The client is never refused, however long there is no master. */
  async function come(node: NodeState): Promise<Served> {
    newcomers += 1;
    const id = newcomers;
    using session = await open(node);
    const [answer] = await session.ask(encodeQuery(`INSERT INTO came VALUES (${id}, @@server_id)`), 1);
    if (answer === undefined || isErr(answer)) throw new Error(answer && parseErr(answer).message);
    return { node: node.id, id, at: Date.now() };
  }

  /** When the first node saw in the log that the old master's epoch was over. */
  async function epochOver(since: number): Promise<number> {
    const journals = await Promise.all([1, 2, 3].map((id) => readJournal(cluster.nodeDir(id), since, 1000)));
    const elections = journals.flat().filter(({ kind }) => kind === 'election');
    expect(elections, 'no journal tells of the change').not.toEqual([]);
    return Math.min(...elections.map(({ at }) => at));
  }

  /** Sessions of the master through `nodes`, and how they end. */
  async function sessions(nodes: readonly NodeState[]) {
    const idle: Promise<End>[] = [];
    const reading: Promise<End>[] = [];
    for (const node of nodes) {
      for (let i = 0; i < IDLE_PER_NODE; i += 1) idle.push(untilClosed(node.id, await open(node)));
      const session = await open(node);
      session.send(encodeQuery(LONG_RESULT));
      await eventually('rows', () => session.bytesIn > 60_000);
      reading.push(untilClosed(node.id, session));
    }
    return { idle, reading };
  }

  /** Opens a transaction that has written. `commit` sends a COMMIT that will get no answer. */
  async function writing(node: NodeState) {
    const session = await open(node);
    newcomers += 1;
    for (const sql of ['BEGIN', `INSERT INTO came VALUES (${newcomers}, 0)`]) {
      expect(isErr((await session.ask(encodeQuery(sql), 1))[0]!)).toBe(false);
    }
    return { commit: () => session.send(encodeQuery('COMMIT')), ended: untilClosed(node.id, session) };
  }

  /** Checks what must hold for every change of master that began at `struckAt`. */
  async function judge(
    what: string,
    former: number,
    struckAt: number,
    ends: readonly End[],
    served: readonly Served[],
  ) {
    const after = await cluster.healthy();
    const clients = "SELECT host, command, info FROM performance_schema.processlist WHERE user = 'root'";
    await promisedWithin(5000, 'nobody is with the former master', async () => {
      const attached = await cluster.adminQuery(former, clients);
      if (attached.length === 0) return true;
      throw new Error(JSON.stringify(attached));
    });
    const [old] = await cluster.adminQuery<{ id: number }>(former, 'SELECT @@server_id AS id');
    const rows = await cluster.adminQuery<{ id: number; server: number }>(after.master!, 'SELECT * FROM d.came');
    const servers = new Map(rows.map(({ id, server }) => [id, Number(server)]));
    for (const { id } of served) {
      expect(servers.get(id), `client ${id}, told that it has written`).toBeGreaterThan(0);
      expect(servers.get(id)).not.toBe(Number(old?.id));
    }
    // The next master serves no client while other clients of the same proxy are still on the old one.
    for (const { node, at } of served) {
      for (const end of ends.filter((each) => each.node === node)) expect(end.at - at).toBeLessThan(CLOSE_MS_MAX);
    }
    const over = await epochOver(struckAt);
    const ms = ends.map(({ at }) => at - over);
    const waits = served.map(({ at }) => at - struckAt);
    console.log(
      `${what}: ${ends.length} sessions closed ${spread(ms)} ms after the epoch was over; who came wrote after ${spread(waits)} ms`,
    );
    if (FULL) expect(Math.max(...ms)).toBeLessThanOrEqual(CLOSE_MS_MAX);
  }

  /** The reason, in an error packet of its own. */
  function heardWhy(ends: readonly End[]): void {
    for (const { last, packets } of ends) {
      expect(packets).toBe(1);
      expect(parseErr(last!)).toMatchObject({
        sqlState: '08S01',
        message: expect.stringMatching(/^phxsql: session closed: /),
      });
    }
  }

  /** A result that was cut off has no end. */
  function cutOff(ends: readonly End[]): void {
    for (const { last } of ends) expect(isResultEnd(last!)).toBe(false);
  }

  for (let round = 1; round <= ROUNDS; round += 1) {
    test(`clients continue when the master's mysqld is killed (${round} of ${ROUNDS})`, async () => {
      const before = await cluster.healthy();
      const master = before.nodes.find(({ id }) => id === before.master)!;
      const { idle, reading } = await sessions(before.nodes);
      const { commit, ended } = await writing(before.nodes.find(({ id }) => id !== master.id)!);
      const admin = await cluster.admin(master.id);
      admin.on('error', () => {});
      let killedAt = 0;
      kill(master.pids.binlogsvr, 'SIGSTOP'); // nobody acknowledges a commit any more
      try {
        commit();
        await eventually('the commit is under way', async () => {
          const [rows] = await admin.query("SELECT 1 FROM performance_schema.processlist WHERE info = 'COMMIT'");
          return (rows as unknown[]).length > 0;
        });
        killedAt = Date.now();
        kill(master.pids.mysqld);
      } finally {
        kill(master.pids.binlogsvr, 'SIGCONT');
        admin.destroy();
      }
      const served = await Promise.all(before.nodes.flatMap((node) => [come(node), come(node)]));
      const [quiet, cut] = [await Promise.all(idle), await Promise.all(reading)];
      expect((await ended).last, 'nobody knows what became of it').toBeNull();
      await judge('mysqld killed', master.id, killedAt, [...quiet, ...cut], served);
      heardWhy(quiet);
      cutOff(cut);
    });

    test.runIf(FULL)(`clients continue when the master's whole node freezes (${round} of ${ROUNDS})`, async () => {
      const before = await cluster.healthy();
      const master = before.nodes.find(({ id }) => id === before.master)!;
      const others = before.nodes.filter(({ id }) => id !== master.id);
      const { idle, reading } = await sessions(others);
      const behind = await sessions([master]);
      const { commit, ended } = await writing(others[0]!);
      const { supervisor, agent, binlogsvr, monitor, mysqld, proxy } = master.pids;
      const all = [supervisor, ...proxy, agent, binlogsvr, monitor, mysqld];
      const frozenAt = Date.now();
      let late: Promise<Served>[] = [];
      try {
        for (const pid of all) kill(pid, 'SIGSTOP');
        commit();
        late = [come(master), come(master)];
        const served = await Promise.all(others.flatMap((node) => [come(node), come(node)]));
        const [quiet, cut] = [await Promise.all(idle), await Promise.all(reading)];
        expect((await ended).last, 'nobody knows what became of it').toBeNull();
        for (const pid of all) kill(pid, 'SIGCONT');
        await judge('node frozen', master.id, frozenAt, [...quiet, ...cut], served);
        heardWhy(quiet);
        cutOff(cut);
      } finally {
        for (const pid of all) kill(pid, 'SIGCONT');
      }
      // These clients use its own proxies, which find another master when they thaw.
      cutOff(await Promise.all(behind.reading));
      await Promise.all([...behind.idle, ...late]);
    });

    test.runIf(FULL)(`clients continue after a planned switchover (${round} of ${ROUNDS})`, async () => {
      const before = await cluster.healthy();
      const master = before.nodes.find(({ id }) => id === before.master)!;
      const { idle, reading } = await sessions(before.nodes);
      const askedAt = Date.now();
      const done = cluster.cli(['switchover']);
      await Promise.race([done, ...idle]);
      const served = await Promise.all(before.nodes.flatMap((node) => [come(node), come(node)]));
      await done;
      const [quiet, cut] = [await Promise.all(idle), await Promise.all(reading)];
      await judge('handed over', master.id, askedAt, [...quiet, ...cut], served);
      heardWhy(quiet);
      cutOff(cut);
      expect((await cluster.node(master.id)).pids.mysqld, 'the same process, which could have kept them').toBe(
        master.pids.mysqld,
      );
    });
  }

  test('no acknowledged write is lost, and all nodes are equal', async () => {
    await writers.stop();
    const { nodes } = await cluster.converged();
    for (const { id } of nodes) expect(await writers.check(id)).toEqual({ lost: [], invented: [] });
    for (const schema of ['d', 'kills']) expect(new Set(await cluster.checksums(schema)).size).toBe(1);
  });
});

const spread = (ms: readonly number[]): string => `${Math.min(...ms)}..${median(ms)}..${Math.max(...ms)}`;
