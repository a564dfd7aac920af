import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { GtidSet } from '../../../mysql/gtid/gtid-set.ts';
import type { ClusterStatus, NodeState } from '../../../observe/status/status.ts';
import { type HostPort, TestCluster } from '../../support/cluster.ts';
import { EXTRA, extraIf } from '../../support/tier.ts';
import { eventually } from '../../support/wait.ts';

const FILLED_IN = 'closed holes in gtid_executed';
const APP = { user: 'app', password: 'app password' };

describe('XA transactions that are prepared when the master changes', () => {
  let cluster: TestCluster;
  let ids = 0;
  beforeEach(async () => {
    cluster = await TestCluster.start();
    const { rw } = await cluster.master();
    await cluster.sql(rw, 'CREATE DATABASE xa; CREATE TABLE xa.t (id INT PRIMARY KEY, v TEXT)');
    await cluster.sql(rw, "CREATE USER app@'%' IDENTIFIED BY 'app password'; GRANT SELECT, INSERT ON xa.* TO app@'%'");
    await cluster.converged();
  });
  afterEach(async () => {
    await cluster?.destroy();
  });

  /**
   * Prepares an XA transaction on the master and waits until every node has it. Returns its xid and the row it adds.
   */
  async function prepare(
    options: Readonly<{ compressed?: boolean }> = {},
  ): Promise<Readonly<{ xid: string; id: number }>> {
    ids += 1;
    const xid = `'trx ${ids}','branch',7`;
    const { rw, id: master } = await cluster.master();
    // A client lacks the privilege to do this itself.
    await cluster.adminQuery(
      master,
      `SET GLOBAL binlog_transaction_compression = ${options.compressed ? 'ON' : 'OFF'}`,
    );
    const client = await cluster.connect(rw);
    try {
      await client.query(`XA START ${xid}`);
      await client.query("INSERT INTO xa.t VALUES (?, REPEAT('prepared ', 100))", [ids]);
      await client.query(`XA END ${xid}`);
      await client.query(`XA PREPARE ${xid}`);
    } finally {
      client.destroy();
    }
    await cluster.converged();
    return { xid, id: ids };
  }

  /** Commits or rolls back `count` XA transactions, in four concurrent sessions. */
  async function useXa(count: number): Promise<void> {
    const { rw } = await cluster.master();
    await Promise.all(
      [0, 1, 2, 3].map(async (session) => {
        const client = await cluster.connect(rw);
        try {
          for (let n = session; n < count; n += 4) {
            // One format id: mysqld's crash recovery loses prepared ones where one binlog file holds several (docs/LIMITS.md).
            const xid = `'used ${n}','',7`;
            for (const sql of ['START', 'END', 'PREPARE'].map((word) => `XA ${word} ${xid}`)) {
              if (sql.startsWith('XA END')) await client.query('INSERT INTO xa.t VALUES (?, ?)', [10_000 + n, xid]);
              await client.query(sql);
            }
            await client.query(`XA ${n % 2 === 0 ? 'COMMIT' : 'ROLLBACK'} ${xid}`);
          }
        } finally {
          client.destroy();
        }
      }),
    );
  }

  const preparedOn = async (node: number): Promise<number> => (await cluster.adminQuery(node, 'XA RECOVER')).length;
  const log = (node: number): string => readFileSync(join(cluster.nodeDir(node), 'log', 'agent.log'), 'utf8');

  /** Through the RW port of a node that is not the master. */
  async function resolve(how: 'COMMIT' | 'ROLLBACK', xid: string): Promise<void> {
    const [other] = await cluster.replicas();
    await cluster.sql((other as { rw: HostPort }).rw, `XA ${how} ${xid}`);
  }

  /** Checks that all nodes or none have the row, that their GTIDs are equal, and that nothing stays prepared. */
  const expectOnAll = (id: number, there: boolean): Promise<boolean> =>
    eventually('all nodes are equal', async () => {
      const { nodes } = await cluster.converged();
      for (const node of nodes) {
        expect(await preparedOn(node.id), `prepared on node ${node.id}`).toBe(0);
        expect(await cluster.adminQuery(node.id, `SELECT COUNT(*) AS n FROM xa.t WHERE id = ${id}`)).toEqual([
          { n: there ? 1 : 0 },
        ]);
      }
      expect(new Set(await cluster.checksums('xa')).size).toBe(1);
      return true;
    });
  /** Returns the nodes that were re-cloned. */
  const setAside = (): readonly string[] =>
    [1, 2, 3].flatMap((id) => readdirSync(cluster.nodeDir(id)).filter((name) => name.startsWith('mysql.set-aside-')));

  async function newMaster(epoch: number): Promise<number> {
    return eventually('a new master', async () => {
      const status = await cluster.status();
      if (status.epoch > epoch && status.master !== null) return status.master;
      throw new Error(status.nodes.map((node) => `${node.id} ${node.state} ${node.reason}`).join('; '));
    });
  }

  const failovers = [
    ["the master's mysqld", 'COMMIT', false],
    ["every process of the master's node", 'COMMIT', true],
    ["the master's mysqld", 'ROLLBACK', true],
    ["every process of the master's node", 'ROLLBACK', false],
  ] as const;
  for (const [i, [what, how, compressed]] of failovers.entries()) {
    test(`kill -9 of ${what}, then XA ${how} (compressed: ${compressed})`, extraIf(i !== 1), async () => {
      const { xid, id } = await prepare({ compressed });
      const before = await cluster.status();
      const master = before.master as number;
      expect(await preparedOn(master)).toBe(1);
      const said = [1, 2, 3].map((node) => log(node).length);
      await (what === "the master's mysqld" ? cluster.killMysqld(master) : cluster.killNode(master));
      const next = await newMaster(before.epoch);
      expect(log(next).slice(said[next - 1])).toMatch(
        /XA transactions are prepared .*log_replica_updates=ON before it campaigns/,
      );
      // A node that restarted mysqld for the election and was not elected restarts it once more.
      await eventually('it is prepared on every node', async () => {
        await cluster.converged();
        for (const { id: node } of before.nodes) expect(await preparedOn(node), `prepared on node ${node}`).toBe(1);
        return true;
      });
      await resolve(how, xid);
      await expectOnAll(id, how === 'COMMIT');
      expect(setAside()).toEqual([]);
    });
  }

  test('at a switchover the successor restarts its mysqld before the master closes its sessions', EXTRA, async () => {
    const { xid, id } = await prepare();
    const [replica] = await cluster.replicas();
    const to = (replica as { id: number }).id;
    await cluster.cli(['switchover', String(to), '--timeout', '60']);
    expect((await cluster.master()).id).toBe(to);
    expect(log(to)).toMatch(/log_replica_updates=ON before it takes over/);
    await resolve('COMMIT', xid);
    await expectOnAll(id, true);
    expect(setAside()).toEqual([]);
  });

  test('the successor keeps its restarted mysqld when the master is silent for a moment', EXTRA, async () => {
    const { xid, id } = await prepare();
    const { rw, pids } = await cluster.healthyMaster();
    const before = (await cluster.replicas())[0]!;
    // This transaction keeps the switchover in its drain.
    const client = (await cluster.connect(rw)).on('error', () => {});
    await client.query('START TRANSACTION WITH CONSISTENT SNAPSHOT');
    const said = cluster.cli(['switchover', String(before.id), '--timeout', '60', '--drain', '30s', '--yes']);
    const restarted = await eventually('the restart', async () => {
      const node = await cluster.node(before.id);
      return node.state === 'slave' && node.pids.mysqld !== before.pids.mysqld && node.pids.mysqld;
    });
    const agrees = async () => Boolean((await cluster.agentReportAt(before.rpc))?.takesOver);
    await eventually('the successor agrees', agrees);
    process.kill(pids.binlogsvr!, 'SIGSTOP');
    await eventually('the successor notices the silence', async () => !(await agrees()));
    process.kill(pids.binlogsvr!, 'SIGCONT');
    client.destroy();
    expect(await said).toContain(`Node ${before.id} has taken over`);
    expect((await cluster.master()).pids.mysqld).toBe(restarted);
    await resolve('COMMIT', xid);
    await expectOnAll(id, true);
  });

  test('without a prepared transaction, no mysqld restarts and the next master keeps its settings', EXTRA, async () => {
    const before = await cluster.converged();
    const master = before.master as number;
    await cluster.killMysqld(master);
    const next = await newMaster(before.epoch);
    const was = before.nodes.find(({ id }) => id === next);
    expect((await cluster.node(next)).pids.mysqld === was?.pids.mysqld || next === master).toBe(true);
    await cluster.converged();
  });

  test(
    'status names an abandoned XA transaction and the statements that end it, until one of them is run',
    EXTRA,
    async () => {
      const { id } = await prepare();
      const named =
        /XA transaction (X'.*',7) has been prepared for 1 min \(.*:\d+\); end it .* with XA COMMIT (.*) or XA ROLLBACK (.*)$/;
      const found = await eventually('it is named', async () => {
        const { warnings } = await cluster.status();
        return warnings.map((warning) => named.exec(warning)).find((match) => match !== null);
      });
      expect(found.slice(2)).toEqual([found[1], found[1]]);
      expect(await cluster.cli(['status', '--timeout', '10'])).toContain(`warning: XA transaction ${found[1]}`);
      const { rw } = await cluster.master();
      await cluster.sql(rw, `XA ROLLBACK ${found[3]}`);
      await expectOnAll(id, false);
      expect((await cluster.status()).warnings.filter((warning) => /XA|prepared/.test(warning))).toEqual([]);
    },
  );

  test('an XA PREPARE whose format id no replica can apply fails, and the cluster keeps serving', EXTRA, async () => {
    const before = await cluster.converged();
    const client = await cluster.connect((await cluster.master()).rw);
    client.on('error', () => {});
    const xid = `'${'g'.repeat(64)}','${'b'.repeat(64)}',10000000000`;
    await client.query(`XA START ${xid}`);
    await client.query("INSERT INTO xa.t VALUES (5000, 'nobody can follow')");
    await client.query(`XA END ${xid}`);
    await expect(client.query(`XA PREPARE ${xid}`)).rejects.toThrow();
    client.destroy();
    await eventually('another epoch', async () => (await cluster.status()).epoch > before.epoch);
    await cluster.sql((await cluster.master()).rw, "INSERT INTO xa.t VALUES (5001, 'goes on')");
    await cluster.converged();
    expect(new Set(await cluster.checksums('xa')).size).toBe(1);
    expect(await cluster.adminQuery(1, 'SELECT id FROM xa.t WHERE id >= 5000')).toEqual([{ id: 5001 }]);
  });

  test(
    'an XA transaction that is prepared on a replica without writes is not logged, and a restart rolls it back',
    EXTRA,
    async () => {
      const [replica] = await cluster.replicas();
      const { mysql, id, pids } = replica as NodeState;
      const app = await cluster.connect(mysql, undefined, APP);
      for (const statement of ["XA START 'read'", 'SELECT COUNT(*) FROM xa.t', "XA END 'read'", "XA PREPARE 'read'"]) {
        await app.query(statement);
      }
      app.destroy();
      await eventually('another mysqld', async () => {
        const now = (await cluster.node(id)).pids.mysqld;
        return now !== null && now !== pids.mysqld;
      });
      await cluster.healthy();
      expect(await preparedOn(id)).toBe(0);
      expect(setAside()).toEqual([]);
    },
  );

  test('a replica on which a user runs XA COMMIT sets its data aside and is re-cloned', async () => {
    await cluster.turnCheckOff();
    await useXa(20);
    const { xid, id } = await prepare();
    const [replica] = await cluster.replicas();
    const { mysql, id: node } = replica as NodeState;
    // The read-only port refuses the statement, but MySQL's own port does not.
    const app = await cluster.connect(mysql, undefined, APP);
    await app.query(`XA COMMIT ${xid}`);
    app.destroy();
    await eventually('it is noticed', async () => {
      const said = (await cluster.node(node)).reason;
      if (/resolved here alone|clones|re-provision|re-clon/.test(said)) return true;
      throw new Error(said);
    });
    await eventually('its data was set aside', () =>
      readdirSync(cluster.nodeDir(node)).some((name) => name.startsWith('mysql.set-aside-')),
    );
    const aside = readdirSync(cluster.nodeDir(node)).find((name) => name.startsWith('mysql.set-aside-')) as string;
    expect(existsSync(join(cluster.nodeDir(node), aside, 'REASON'))).toBe(true);
    await cluster.converged();
    expect(log(node)).toMatch(/"the re-clone has finished"/);
    expect(log(node)).not.toMatch(/"failed":[1-9]/); // The first clone was good, although its donor is a replica.

    await resolve('ROLLBACK', xid);
    await expectOnAll(id, false);
  });

  /*
   * A mysqld that does not log what it replicates keeps the GTIDs of XA PREPAREs only in memory. After a kill it lacks
   * those of all XA transactions since its last start (agent/recovery/prefix-holes.ts).
   */
  describe('once XA transactions were used', EXTRA, () => {
    /** Of XA transactions in the log half are committed, the other half rolled back; the last two stay prepared. */
    async function used(): Promise<Readonly<{ before: ClusterStatus; master: number; replicas: readonly number[] }>> {
      await useXa(60);
      await prepare();
      await prepare({ compressed: true });
      const before = await cluster.converged();
      const master = before.master as number;
      return { before, master, replicas: [1, 2, 3].filter((node) => node !== master) };
    }

    /** Checks that no node was re-cloned, and that the prepared transactions can be committed on all nodes. */
    async function allIsWell(): Promise<void> {
      await eventually('it is prepared on every node', async () => {
        await cluster.converged();
        for (const node of [1, 2, 3]) expect(await preparedOn(node), `prepared on node ${node}`).toBe(2);
        return true;
      });
      const before = (await cluster.status()).gtid;
      await resolve('COMMIT', `'trx ${ids - 1}','branch',7`);
      await resolve('COMMIT', `'trx ${ids}','branch',7`);
      await expectOnAll(ids, true);
      await expectOnAll(ids - 1, true);
      expect(
        GtidSet.parse((await cluster.status()).gtid)
          .subtract(GtidSet.parse(before))
          .count(),
      ).toBe(2);
      expect(setAside()).toEqual([]);
      for (const node of [1, 2, 3])
        expect(log(node), `node ${node}`).not.toMatch(/Error_code: 1062|re-provision|re-clon/);
    }

    test('the cluster recovers when one replica is killed, and then the other', async () => {
      const { replicas } = await used();
      for (const replica of replicas) {
        const said = log(replica).length;
        await cluster.killMysqld(replica);
        await eventually('what it forgot is filled in', () => log(replica).slice(said).includes(FILLED_IN));
        await cluster.converged();
      }
      await allIsWell();
    });

    test('the cluster recovers when both replicas are killed at once, twice', async () => {
      const { replicas } = await used();
      for (let round = 0; round < 2; round += 1) {
        for (const replica of replicas) await cluster.killMysqld(replica);
        await eventually('both are back', async () => {
          const { nodes } = await cluster.converged();
          return nodes.every(({ state }) => state === 'master' || state === 'slave');
        });
      }
      await allIsWell();
    });

    test('when the master is killed, every candidate restarts for the prepared transactions and forgets the resolved ones', async () => {
      const { before, master } = await used();
      await cluster.killNode(master);
      await newMaster(before.epoch);
      await allIsWell();
    });

    test('the cluster recovers when all mysqlds are killed at once', async () => {
      const { before } = await used();
      await Promise.all([1, 2, 3].map((node) => cluster.killMysqld(node)));
      await newMaster(before.epoch);
      await allIsWell();
    });

    test('the cluster recovers when all its processes are killed at once', async () => {
      await used();
      await cluster.killAll();
      await cluster.resume();
      await cluster.healthy();
      await allIsWell();
    });
  });
});

/**
 * Here the log begins after XA transactions whose PREPAREs mysqld keeps only in memory. A young cluster never gets
 * there.
 */
test(
  'after they were resolved under two masters and purged from the log, no node is re-cloned and a master is elected',
  EXTRA,
  async () => {
    await using cluster = await TestCluster.start({ config: '[log]\nkeep_gib = 0.001\ncap_gib = 0.02' });
    const useXa = async (name: string): Promise<void> => {
      const client = await cluster.connect((await cluster.master()).rw);
      for (let n = 0; n < 10; n += 1) {
        const xid = `'${name} ${n}','',7`;
        await client.query(`XA START ${xid}`);
        await client.query('INSERT INTO xa.t VALUES (?, NULL)', [xid]);
        for (const word of ['END', 'PREPARE', 'COMMIT']) await client.query(`XA ${word} ${xid}`);
      }
      client.destroy();
    };
    const { rw } = await cluster.master();
    await cluster.sql(rw, 'CREATE DATABASE xa; CREATE TABLE xa.t (id VARCHAR(64) PRIMARY KEY, v LONGBLOB)');
    await useXa('first');
    await cluster.converged();
    await cluster.cli(['switchover'], 60_000);
    await useXa('second');
    const { gtid } = await cluster.converged();
    const used = GtidSet.parse(gtid);
    const noted = (node: number): string =>
      readFileSync(join(cluster.nodeDir(node), 'mysql', 'phxsql_noted_gtids'), 'utf8').trim();
    await eventually('every node has noted them', () =>
      [1, 2, 3].every((node) => used.isSubsetOf(GtidSet.parse(noted(node)))),
    );
    for (let id = 0; id < 8; id += 1) {
      const big = 'INSERT INTO xa.t VALUES (?, REPEAT(RANDOM_BYTES(1024), 1024))';
      await cluster.sql((await cluster.master()).rw, big, [`big ${id}`]);
    }
    await eventually('they are purged everywhere', async () => {
      const purged = await Promise.all((await cluster.status()).nodes.map(({ rpc }) => cluster.purgedAt(rpc)));
      return purged.every((set) => used.isSubsetOf(GtidSet.parse(set)));
    });

    const log = (node: number): string => readFileSync(join(cluster.nodeDir(node), 'log', 'agent.log'), 'utf8');
    const [replica] = await cluster.replicas();
    await cluster.killMysqld(replica!.id);
    await eventually('what it forgot is filled in', () => log(replica!.id).includes(FILLED_IN));
    await cluster.converged();
    await cluster.killAll();
    await cluster.resume();
    const after = await cluster.healthy();
    await cluster.sql((await cluster.master()).rw, "INSERT INTO xa.t VALUES ('after', NULL)");
    await cluster.converged();
    expect(new Set(await cluster.checksums('xa')).size).toBe(1);
    for (const { id } of after.nodes)
      expect(log(id), `node ${id}`).not.toMatch(/Error_code: 1062|re-provision|re-clon/);
  },
);
