import { once } from 'node:events';
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { GtidSet } from '../../../mysql/gtid/gtid-set.ts';
import { allPids } from '../../../observe/pids/pids-file.ts';
import type { NodeState } from '../../../observe/status/status.ts';
import { kill, TestCluster } from '../../support/cluster.ts';
import { diverge, donorsOf } from '../../support/faults/diverge.ts';
import { UNCOUNTED } from '../../support/faults/unlogged.ts';
import { count, EXTRA } from '../../support/tier.ts';
import { eventually, promisedWithin } from '../../support/wait.ts';

/**
 * The log is purged beyond 1 MiB, and beyond 20 MiB even if a node needs it. Clones are throttled, so that a test
 * can act in the middle of one.
 */
const CONFIG = `
[log]
keep_gib = 0.001
cap_gib = 0.02

[recovery]
clone_max_mib_per_s = 5
`;

describe('a node with unusable data recovers by itself', () => {
  let cluster: TestCluster;
  beforeAll(async () => {
    cluster = await TestCluster.start({ config: CONFIG });
    const { rw } = await cluster.master();
    await cluster.sql(rw, 'CREATE DATABASE data; CREATE TABLE data.t (id INT PRIMARY KEY, v LONGBLOB)');
    for (let id = 0; id < 10; id += 1) await cluster.sql(rw, 'INSERT INTO data.t VALUES (?, RANDOM_BYTES(1024))', [id]);
    await cluster.converged();
  });
  afterAll(async () => {
    await cluster?.destroy();
  });

  const replica = async (): Promise<NodeState> => {
    await cluster.converged();
    return (await cluster.replicas())[0] as NodeState;
  };
  const setAside = (id: number): readonly string[] =>
    readdirSync(cluster.nodeDir(id)).filter((name) => name.startsWith('mysql.set-aside-'));
  const equal = async (): Promise<void> => {
    await cluster.converged();
    expect(new Set(await cluster.checksums('data')).size).toBe(1);
  };
  /** Returns the reasons for all re-clones of this node. */
  const reasonsOf = (id: number): readonly string[] =>
    readFileSync(join(cluster.nodeDir(id), 'log', 'agent.log'), 'utf8')
      .split('\n')
      .filter((line) => line.includes('"msg":"the re-clone has finished"'));
  const reason = async (id: number, words: RegExp): Promise<string> =>
    eventually(`node ${id} says ${words}`, async () => {
      const { reason: said, state } = await cluster.node(id);
      if (words.test(said)) return said;
      throw new Error(`${state}: ${said}`);
    });

  /**
   * Makes the clones of the current test last several seconds. MySQL first checks its bandwidth limit after 100 ms, and
   * then sleeps for at most a second (Thread_Info::throttle), so a small clone can end before it shows any progress.
   * An empty table with a large file adds nothing to the log.
   */
  async function lengthenClones(): Promise<void> {
    const run = async (sql: string): Promise<void> => void (await cluster.sql((await cluster.master()).rw, sql));
    await run('CREATE TABLE data.ballast (id INT PRIMARY KEY) AUTOEXTEND_SIZE = 64M');
    onTestFinished(() => run('DROP TABLE data.ballast'));
  }

  test('a diverged replica sets its data aside and clones the other replica', async () => {
    await lengthenClones();
    const node = await replica();
    const other = (await cluster.replicas()).find(({ id }) => id !== node.id) as NodeState;
    await diverge(cluster, node, 1000);
    expect(await reason(node.id, /clones from node \d: \d+ % \(/)).toContain(`clones from node ${other.id}`);
    await equal();
    expect(await cluster.adminQuery(node.id, 'SELECT COUNT(*) AS n FROM data.t')).toEqual([{ n: 10 }]);
    const [aside, ...more] = setAside(node.id);
    expect(more).toEqual([]);
    expect(readFileSync(join(cluster.nodeDir(node.id), aside ?? '', 'REASON'), 'utf8')).toMatch(/not in the log/);
    expect(existsSync(join(cluster.nodeDir(node.id), 'run', 'reprovision.json'))).toBe(false);
  });

  const strikes: readonly [string, (node: NodeState) => Promise<void>][] = [
    ['the whole recipient', async (node) => cluster.killNode(node.id)],
    ['the recipient’s mysqld', async (node) => cluster.killMysqld(node.id)],
    ['the recipient’s agent', async (node) => kill((await cluster.node(node.id)).pids.agent)],
    [
      'the donor’s mysqld',
      async (node) => {
        const donor = /clones from node (\d)/.exec((await cluster.node(node.id)).reason)?.[1];
        await cluster.killMysqld(Number(donor));
      },
    ],
  ];
  test.each(strikes.slice(0, count(strikes.length, 0)))(
    '%s is killed in the middle of a clone: it begins again',
    async (_, strike) => {
      await lengthenClones();
      const node = await replica();
      const earlier = setAside(node.id);
      await diverge(cluster, node, 2000);
      await reason(node.id, /clones from node \d: [1-9]\d? % /);
      await strike(node);
      await equal();
      expect(setAside(node.id)).toEqual([...earlier, expect.any(String)]);
      expect(await cluster.adminQuery(node.id, 'SELECT COUNT(*) AS n FROM data.t')).toEqual([{ n: 10 }]);
    },
  );

  test(
    'if the node of the donor dies during a clone and stays down, the clone restarts from another donor',
    EXTRA,
    async () => {
      await lengthenClones();
      const node = await replica();
      const before = reasonsOf(node.id).length;
      await diverge(cluster, node, 2500);
      const said = await reason(node.id, /clones from node \d: [1-9]\d? % /);
      const donor = Number(/clones from node (\d)/.exec(said)?.[1]);
      // The node is kept down.
      kill(cluster.managerPid, 'SIGSTOP');
      try {
        await cluster.killNode(donor);
        await eventually('re-cloned', () => reasonsOf(node.id).length > before);
      } finally {
        kill(cluster.managerPid, 'SIGCONT');
      }
      const done = JSON.parse(reasonsOf(node.id).at(-1) as string) as { donor: number; attempts: number };
      expect(done.donor).not.toBe(donor);
      expect(done.attempts).toBeGreaterThan(1);
      await equal();
    },
  );

  test('if the log passes its cap during a clone, the part that the clone will need is not purged', EXTRA, async () => {
    await lengthenClones();
    const node = await replica();
    const before = reasonsOf(node.id).length;
    const { rw } = await cluster.master();
    await cluster.sql(rw, 'CREATE TABLE data.meanwhile (id INT PRIMARY KEY, v LONGBLOB)');
    await diverge(cluster, node, 2700);
    await reason(node.id, /clones from node \d: [1-9]/);
    // These run concurrently, because one after the other they may take longer than the clone.
    const insert = (_: unknown, id: number) =>
      cluster.sql(rw, 'INSERT INTO data.meanwhile VALUES (?, REPEAT(RANDOM_BYTES(1024), 1024))', [id]);
    await Promise.all(Array.from({ length: 30 }, insert));
    expect((await cluster.node(node.id)).reason, 'the clone is slower').toMatch(/clones from node/);
    await equal();
    expect(reasonsOf(node.id)).toHaveLength(before + 1);
    expect(JSON.parse(reasonsOf(node.id).at(-1) as string)).toMatchObject({ attempts: 1 });
    await cluster.sql(rw, 'DROP TABLE data.meanwhile');
  });

  test('with recovery.diverged_data = "erase", no diverged data is kept', EXTRA, async () => {
    const node = await replica();
    const before = { aside: setAside(node.id), times: reasonsOf(node.id).length };
    const file = join(cluster.nodeDir(node.id), 'node.toml');
    const was = readFileSync(file, 'utf8');
    const reload = async (text: string): Promise<void> => {
      const journal = join(cluster.nodeDir(node.id), 'journal', 'supervisor.jsonl');
      const times = (): number => readFileSync(journal, 'utf8').split('configuration read again').length;
      const known = times();
      writeFileSync(file, text);
      kill(node.pids.supervisor, 'SIGHUP');
      await eventually('it is read again', () => times() > known);
    };
    await reload(was.replace('[recovery]\n', '[recovery]\ndiverged_data = "erase"\n'));
    await diverge(cluster, node, 2600);
    await equal();
    expect(reasonsOf(node.id)).toHaveLength(before.times + 1);
    expect(setAside(node.id)).toEqual(before.aside);
    await reload(was);
  });

  test(
    'a node that is down until the log reaches its cap is left behind, and is re-cloned when it returns',
    EXTRA,
    async () => {
      const node = await replica();
      const { rw } = await cluster.master();
      await cluster.cli(['node', 'stop', String(node.id)]);
      await cluster.sql(rw, 'CREATE TABLE data.missed (id INT PRIMARY KEY, v LONGBLOB)');
      for (let id = 0; id < 40; id += 1) {
        await cluster.sql(rw, 'INSERT INTO data.missed VALUES (?, REPEAT(RANDOM_BYTES(1024), 1024))', [id]);
      }
      const others = (await cluster.status()).nodes.filter(({ id }) => id !== node.id);
      await eventually('nobody has the log any more that it needs', async () => {
        const purged = await Promise.all(others.map(({ rpc }) => cluster.purgedAt(rpc)));
        return purged.every((set) => !GtidSet.parse(set).isSubsetOf(GtidSet.parse(node.gtidExecuted!)));
      });
      await cluster.cli(['node', 'start', String(node.id)]);
      await equal();
      expect(reasonsOf(node.id).at(-1)).toMatch(/lacks transactions the log no longer holds/);
      await cluster.sql(rw, 'DROP TABLE data.missed');
    },
  );

  /** Runs the statements with all privileges while the agent is paused. */
  async function tamper(node: NodeState, statements: string): Promise<void> {
    kill(node.pids.agent, 'SIGSTOP');
    try {
      await cluster.adminQuery(node.id, statements);
    } finally {
      kill(node.pids.agent, 'SIGCONT');
    }
  }

  const tamperings: readonly [string, string, RegExp][] = [
    [
      'a row that was changed behind the log’s back',
      `${UNCOUNTED}; SET SESSION sql_log_bin = 0; SET GLOBAL super_read_only = OFF; DELETE FROM data.t WHERE id = 5; SET GLOBAL super_read_only = ON`,
      /cannot be applied to this node's data: applier error 1032/,
    ],
    [
      'RESET BINARY LOGS',
      'STOP REPLICA; RESET BINARY LOGS AND GTIDS; START REPLICA',
      /have disappeared from gtid_executed/,
    ],
  ];
  test.each(tamperings.slice(0, count(tamperings.length, 0)))(
    '%s on a replica: noticed, and cloned',
    async (_, statements, words) => {
      const node = await replica();
      const { rw } = await cluster.master();
      await cluster.turnCheckOff();
      await tamper(node, statements);
      await cluster.sql(rw, "UPDATE data.t SET v = CONCAT(v, 'x') WHERE id = 5");
      await eventually('re-cloned', () => reasonsOf(node.id).some((text) => words.test(text)));
      await equal();
      await cluster.cli(['config', 'set', 'check.enabled=true']);
    },
  );

  test('a foreign replication channel disappears with the mysqld that had it', EXTRA, async () => {
    const node = await replica();
    const other = (await cluster.replicas()).find(({ id }) => id !== node.id) as NodeState;
    await cluster.adminQuery(
      node.id,
      `CHANGE REPLICATION SOURCE TO SOURCE_HOST = '127.0.0.1', SOURCE_PORT = ${other.mysql.port}, SOURCE_USER = 'x', SOURCE_AUTO_POSITION = 1 FOR CHANNEL 'theirs'`,
    );
    await promisedWithin(40_000, 'the channel is gone', async () => {
      const rows = await cluster.adminQuery(
        node.id,
        'SELECT CHANNEL_NAME AS c FROM performance_schema.replication_connection_status',
      );
      return rows.every(({ c }) => c === '');
    });
    await equal();
    expect((await cluster.node(node.id)).pids.mysqld).not.toBe(node.pids.mysqld);
  });

  test(
    'a clone from a master whose commits wait for a majority is abandoned and made later (docs/SCHEDULES.md 26)',
    EXTRA,
    async () => {
      const node = await replica();
      const { nodes, master } = await cluster.status();
      const other = nodes.find(({ id }) => id !== node.id && id !== master) as NodeState;
      const log = join(cluster.nodeDir(node.id), 'log', 'agent.log');
      const known = readFileSync(log, 'utf8').length;
      const said = (): string => readFileSync(log, 'utf8').slice(known);
      const writer = await cluster.admin(master as number);
      writer.on('error', () => {});
      const thaw = (): void => {
        for (const pid of allPids(other.pids)) kill(pid, 'SIGCONT');
      };
      onTestFinished(thaw);
      for (const pid of allPids(other.pids)) kill(pid, 'SIGSTOP');
      const clones = donorsOf(cluster, node.id).length;
      await diverge(cluster, node, 4000);
      await eventually('it clones from the master', () =>
        donorsOf(cluster, node.id).includes(master as number, clones),
      );
      const port = await withoutBinlogsvr(node);
      onTestFinished(() => port.free());
      writer.query("UPDATE data.t SET v = CONCAT(v, 'x') WHERE id = 6").catch(() => {});
      await eventually('the copy is given up', () => said().includes('the clone made no progress for 15 s'));
      port.free();
      thaw();
      writer.destroy();
      await equal();
    },
  );

  test('a node without a healthy donor keeps its data and serves no reads', EXTRA, async () => {
    const node = await replica();
    const before = statSync(join(cluster.nodeDir(node.id), 'mysql')).ino;
    const others = (await cluster.status()).nodes.filter(({ id }) => id !== node.id);
    const earlier = setAside(node.id);
    const thaw = (): void => {
      for (const { pids } of others) kill(pids.agent, 'SIGCONT');
    };
    onTestFinished(thaw);
    await diverge(cluster, node, 3000, () => {
      for (const { pids } of others) {
        kill(pids.agent, 'SIGSTOP');
        kill(pids.mysqld);
      }
    });
    expect(await reason(node.id, /its data stays as it is/)).toMatch(/nobody else is known to have it: node \d/);
    expect((await cluster.node(node.id)).state).toBe('failed');
    await expect(cluster.sql(node.ro, 'SELECT COUNT(*) FROM data.t'), 'nobody may read it').rejects.toThrow();
    expect(statSync(join(cluster.nodeDir(node.id), 'mysql')).ino).toBe(before);
    expect(setAside(node.id)).toEqual(earlier);
    thaw();
    await equal();
    expect(setAside(node.id).filter((name) => !earlier.includes(name))).toHaveLength(1);
  });

  test(
    'a node that loses its data and its store after the log was purged becomes a voter with equal data again',
    EXTRA,
    async () => {
      await lengthenClones();
      const node = await replica();
      const { rw } = await cluster.master();
      for (let id = 100; id < 108; id += 1) {
        await cluster.sql(rw, 'INSERT INTO data.t VALUES (?, REPEAT(RANDOM_BYTES(1024), 1024))', [id]);
      }
      await cluster.converged();
      await eventually('the start of the log is purged everywhere', async () => {
        const purged = await Promise.all((await cluster.status()).nodes.map(({ rpc }) => cluster.purgedAt(rpc)));
        return purged.every((set) => set !== '');
      });
      kill(cluster.managerPid, 'SIGSTOP');
      try {
        await cluster.killNode(node.id);
        for (const name of ['mysql', 'store']) rmSync(join(cluster.nodeDir(node.id), name), { recursive: true });
        mkdirSync(join(cluster.nodeDir(node.id), 'mysql')); // as a new disk is mounted there
      } finally {
        kill(cluster.managerPid, 'SIGCONT');
      }
      await reason(node.id, /clones from node/);
      await equal();
      expect(await cluster.adminQuery(node.id, 'SELECT COUNT(*) AS n FROM data.t')).toEqual([{ n: 18 }]);
      await eventually('nothing is left to say of it', async () => (await cluster.node(node.id)).reason === '');
    },
  );
});

/**
 * The node's binlogsvr exits, and cannot restart while another process holds its port. The rest of the node keeps
 * running.
 */
async function withoutBinlogsvr({ pids, rpc }: NodeState): Promise<{ free: () => void }> {
  const other = createServer((socket) => socket.destroy());
  kill(pids.supervisor, 'SIGSTOP');
  try {
    kill(pids.binlogsvr);
    await eventually('its port is free', async () => {
      other.listen(rpc.port, rpc.host);
      await once(other, 'listening');
      return true;
    });
  } finally {
    kill(pids.supervisor, 'SIGCONT');
  }
  return { free: () => void other.close() };
}
