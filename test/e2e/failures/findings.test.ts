import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Connection } from 'mysql2/promise';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { GtidSet } from '../../../mysql/gtid/gtid-set.ts';
import { nodePaths } from '../../../mysqld/host/files/node-paths.ts';
import { readJournal } from '../../../observe/journal/journal-file.ts';
import type { NodeState } from '../../../observe/status/status.ts';
import { BIN, kill, TestCluster } from '../../support/cluster.ts';
import { WAIT_FOR_ONE_ACK } from '../../support/faults/diverge.ts';
import { StrayMysqld } from '../../support/faults/stray-mysqld.ts';
import { createConnection } from '../../support/mysql-client.ts';
import { startTestMysqld } from '../../support/mysqld.ts';
import { PlainServer } from '../../support/plain-server.ts';
import { EXTRA } from '../../support/tier.ts';
import { eventually, FAILOVER_MS, promisedWithin } from '../../support/wait.ts';

/** Longer than the lease and the takeover together. */
const NOBODY_TAKES_OVER_MS = 6000;

/** The findings of docs/SCHEDULES.md that no other test runs against real servers. */
describe('the schedules of docs/SCHEDULES.md on real servers', () => {
  let cluster: TestCluster;
  let row = 0;
  beforeAll(async () => {
    cluster = await TestCluster.start();
    const { rw } = await cluster.master();
    await cluster.sql(
      rw,
      `CREATE DATABASE f; CREATE TABLE f.t (id INT PRIMARY KEY, v VARCHAR(20));
       CREATE USER app@'%' IDENTIFIED BY 'app'; GRANT SELECT, INSERT ON f.* TO app@'%'`,
    );
    await cluster.converged();
  });
  afterAll(async () => {
    await cluster?.destroy();
  });

  const masterAndReplica = async (): Promise<[NodeState, NodeState]> => {
    const { nodes, master } = await cluster.converged();
    return [nodes.find(({ id }) => id === master) as NodeState, nodes.find(({ id }) => id !== master) as NodeState];
  };
  const events = (): Promise<string> => cluster.cli(['events', '--since', '1m']);
  const write = async (): Promise<number> => {
    const { rw } = await cluster.master();
    row += 1;
    await cluster.sql(rw, 'INSERT INTO f.t VALUES (?, ?)', [row, 'by the log']);
    return row;
  };
  /** Kills the node's mysqld, and runs `act` before its agent can notice. */
  const whileDown = async ({ pids }: NodeState, act: () => Promise<void>): Promise<void> => {
    kill(pids.agent, 'SIGSTOP');
    try {
      kill(pids.mysqld);
      await eventually('mysqld ended', () => !existsSync(`/proc/${pids.mysqld}/cmdline`));
      await act();
    } finally {
      kill(pids.agent, 'SIGCONT');
    }
  };
  const equal = async (): Promise<void> => {
    await cluster.converged();
    expect(new Set(await cluster.checksums('f')).size).toBe(1);
  };
  /** The number of re-clone log lines seen so far for each node. Each line stands for one re-clone. */
  const told = new Map<number, number>();
  const reprovisioned = (id: number, words: RegExp): Promise<true> =>
    eventually(`node ${id} re-cloned because of ${words}`, async () => {
      const log = readFileSync(join(cluster.nodeDir(id), 'log', 'agent.log'), 'utf8');
      const lines = log.split('\n').filter((line) => line.includes('"msg":"the re-clone has finished"'));
      const at = lines.findIndex((line, i) => i >= (told.get(id) ?? 0) && words.test(line));
      if (at >= 0) return Boolean(told.set(id, at + 1)) as true;
      const { state, reason } = await cluster.node(id);
      throw new Error(`${state}: ${reason}`);
    });

  test('20: a replica attaches again soon after its binlogsvr died', EXTRA, async () => {
    const [, slave] = await masterAndReplica();
    kill(slave.pids.binlogsvr);
    const id = await write();
    await promisedWithin(8000, 'the row is there', async () => {
      const rows = await cluster.adminQuery(slave.id, `SELECT 1 FROM f.t WHERE id = ${id}`);
      return rows.length === 1;
    });
    expect((await cluster.node(slave.id)).pids.mysqld).toBe(slave.pids.mysqld);
  });

  test('24: a replica stays electable after an application user creates a histogram on it', async () => {
    const before = await cluster.converged();
    const [, slave] = await masterAndReplica();
    const app = await createConnection({ ...slave.mysql, user: 'app', password: 'app' });
    app.on('error', () => {});
    app.query('ANALYZE TABLE f.t UPDATE HISTOGRAM ON v WITH 4 BUCKETS').catch(() => {});
    await eventually('the replica was restarted', async () => {
      const now = await cluster.node(slave.id);
      return now.pids.mysqld !== slave.pids.mysqld && now.state === 'slave';
    });
    app.destroy();
    await equal();
    expect((await cluster.status()).epoch).toBe(before.epoch);
  });

  test('27: FLUSH TABLES WITH READ LOCK on the master holds writes up, and nobody takes over', EXTRA, async () => {
    const before = await cluster.converged();
    const [master] = await masterAndReplica();
    const backup = await cluster.admin(master.id);
    await backup.query('FLUSH TABLES WITH READ LOCK');
    const written = write();
    for (const end = Date.now() + NOBODY_TAKES_OVER_MS; Date.now() < end;) {
      expect(await cluster.status()).toMatchObject({ epoch: before.epoch, master: master.id });
    }
    await backup.query('UNLOCK TABLES');
    await written;
    backup.destroy();
    await equal();
    expect(await cluster.status()).toMatchObject({ epoch: before.epoch, master: master.id });
  });

  test('4: RESTART and UNINSTALL PLUGIN are refused, so no statement ends the wait for acks', async () => {
    const [master] = await masterAndReplica();
    for (const statement of ['RESTART', 'UNINSTALL PLUGIN rpl_semi_sync_source']) {
      await expect(cluster.adminQuery(master.id, statement), statement).rejects.toThrow();
    }
    await write();
    expect((await cluster.node(master.id)).pids.mysqld).toBe(master.pids.mysqld);
  });

  test('a master that dies after PURGE BINARY LOGS rejoins as a replica', async () => {
    const before = await cluster.converged();
    const [master] = await masterAndReplica();
    await cluster.adminQuery(master.id, 'FLUSH BINARY LOGS');
    await write();
    await cluster.adminQuery(master.id, 'FLUSH BINARY LOGS');
    const [first] = await cluster.adminQuery<{ File: string }>(master.id, 'SHOW BINARY LOG STATUS');
    await cluster.adminQuery(master.id, `PURGE BINARY LOGS TO '${first?.File}'`);
    await cluster.killMysqld(master.id);
    await promisedWithin(FAILOVER_MS, 'failover', async () => (await cluster.status()).epoch > before.epoch);
    await write();
    await equal();
  });

  test('after RESET BINARY LOGS AND GTIDS on the master, another node takes over and the old master is re-cloned', async () => {
    const before = await cluster.converged();
    const [master] = await masterAndReplica();
    await cluster.adminQuery(master.id, 'RESET BINARY LOGS AND GTIDS');
    await promisedWithin(FAILOVER_MS, 'failover', async () => (await cluster.status()).epoch > before.epoch);
    await write();
    await reprovisioned(master.id, /./);
    await equal();
  });

  test('10: a replica with a lowered replica count commits a different transaction under a GTID that is in the log', async () => {
    const [master, slave] = await masterAndReplica();
    const gtid = await nextOwn(master);
    const [writer, stopper] = [await cluster.admin(slave.id), await cluster.admin(slave.id)];
    for (const each of [writer, stopper]) each.on('error', () => {});
    kill(slave.pids.agent, 'SIGSTOP');
    try {
      await writer.query('STOP REPLICA; SET GLOBAL super_read_only = OFF');
      writer.query(`SET GTID_NEXT = '${gtid}'; INSERT INTO f.t VALUES (-1, 'not in the log')`).catch(() => {});
      await waitsForAck(stopper);
      await write();
      expect(GtidSet.parse((await cluster.status()).gtid).contains(gtid)).toBe(true);
      await stopper.query(WAIT_FOR_ONE_ACK);
      stopper.query('SHUTDOWN').catch(() => {});
      await eventually('mysqld ended', () => !existsSync(`/proc/${slave.pids.mysqld}/cmdline`));
    } finally {
      kill(slave.pids.agent, 'SIGCONT');
      for (const each of [writer, stopper]) each.destroy();
    }
    await reprovisioned(slave.id, /with different content than in the log/);
    await equal();
    expect(await cluster.adminQuery(slave.id, 'SELECT id FROM f.t WHERE id < 0')).toEqual([]);
  });

  test('10: the nodes stay equal when a replica with the master’s auto.cnf takes over while a commit waits', async () => {
    const { nodes, master } = await cluster.converged();
    const [slave, third] = nodes.filter(({ id }) => id !== master) as [NodeState, NodeState];
    const old = nodes.find(({ id }) => id === master) as NodeState;
    const autoCnf = (id: number): string => join(cluster.nodeDir(id), 'mysql', 'auto.cnf');
    await whileDown(slave, async () => {
      // Without the comment that names its node, as earlier releases have it: otherwise the agent would replace it.
      writeFileSync(autoCnf(slave.id), readFileSync(autoCnf(old.id), 'utf8').replace(/^#.*\n/m, ''));
    });
    await cluster.converged();
    await cluster.cli(['maintenance', 'on', String(third.id)]);
    onTestFinished(async () => void (await cluster.cli(['maintenance', 'off', String(third.id)])));
    const [writer, looker] = [await cluster.admin(old.id), await cluster.admin(old.id)];
    for (const each of [writer, looker]) each.on('error', () => {});
    kill(old.pids.binlogsvr, 'SIGSTOP');
    try {
      writer.query("INSERT INTO f.t VALUES (-10, 'never acknowledged')").catch(() => {});
      await waitsForAck(looker);
      kill(old.pids.mysqld);
      await promisedWithin(
        FAILOVER_MS,
        'the replica is master',
        async () => (await cluster.status()).master === slave.id,
      );
      // This write would get the GTID of the waiting commit if the server_uuid were still the same.
      await write();
    } finally {
      kill(old.pids.binlogsvr, 'SIGCONT');
      for (const each of [writer, looker]) each.destroy();
    }
    await equal();
    expect(await cluster.adminQuery(old.id, 'SELECT id FROM f.t WHERE id < 0')).toEqual([]);
  });

  test('when another process holds a port, status says so and the data stays as it is', EXTRA, async () => {
    const [, slave] = await masterAndReplica();
    const agentLog = join(cluster.nodeDir(slave.id), 'log', 'agent.log');
    const before = readFileSync(agentLog, 'utf8').length;
    const other = createServer();
    await whileDown(slave, async () => {
      other.listen(slave.mysql.port, slave.mysql.host);
      await once(other, 'listening');
    });
    try {
      await eventually('the status tells of the port', async () => {
        const { state, reason } = await cluster.node(slave.id);
        if (/port|address/i.test(reason)) return true;
        throw new Error(`${state}: ${reason}`);
      });
    } finally {
      other.close();
    }
    await write();
    await equal();
    expect(readFileSync(agentLog, 'utf8').slice(before)).not.toContain('re-clon');
  });

  test('4: a master with a lowered replica count commits unacknowledged transactions, so its data is set aside and re-cloned', async () => {
    const before = await cluster.converged();
    const [master] = await masterAndReplica();
    const [writer, stopper] = [await cluster.admin(master.id), await cluster.admin(master.id)];
    for (const each of [writer, stopper]) each.on('error', () => {});
    // sync cannot ack; the agent would give the epoch up, and kill mysqld.
    for (const pid of [master.pids.agent, master.pids.binlogsvr]) kill(pid, 'SIGSTOP');
    try {
      writer.query("INSERT INTO f.t VALUES (-4, 'never acknowledged')").catch(() => {});
      await waitsForAck(stopper);
      await stopper.query(WAIT_FOR_ONE_ACK);
      stopper.query('SHUTDOWN').catch(() => {});
      await eventually('mysqld ended', () => !existsSync(`/proc/${master.pids.mysqld}/cmdline`));
    } finally {
      for (const pid of [master.pids.binlogsvr, master.pids.agent]) kill(pid, 'SIGCONT');
      for (const each of [writer, stopper]) each.destroy();
    }
    await promisedWithin(FAILOVER_MS, 'failover', async () => (await cluster.status()).epoch > before.epoch);
    await write();
    await reprovisioned(master.id, /not in the log|with different content than in the log/);
    await equal();
    expect(await cluster.adminQuery(master.id, 'SELECT id FROM f.t WHERE id < 0')).toEqual([]);
    const journal = await readJournal(cluster.nodeDir(master.id), 0, 100_000);
    const { gtids, aside } = journal.findLast(({ what }) => what.includes('may have been told'))!.facts;
    const alarm = `mysql.${aside} holds the transactions ${gtids}`;
    expect(gtids).toMatch(/^[\w-]{36}:\d+$/);
    await eventually('the alarm', async () => (await cluster.status()).warnings.join().includes(alarm));
  });

  test(
    'RESET BINARY LOGS AND GTIDS on a replica that dies before its agent notices is found at the next start',
    EXTRA,
    async () => {
      const [, slave] = await masterAndReplica();
      kill(slave.pids.agent, 'SIGSTOP');
      try {
        await cluster.adminQuery(slave.id, 'STOP REPLICA; RESET BINARY LOGS AND GTIDS');
        kill(slave.pids.mysqld);
        await eventually('mysqld ended', () => !existsSync(`/proc/${slave.pids.mysqld}/cmdline`));
      } finally {
        kill(slave.pids.agent, 'SIGCONT');
      }
      await reprovisioned(slave.id, /cannot be applied to this node's data/);
      await write();
      await equal();
    },
  );

  const openings: readonly [string, string, RegExp][] = [
    [
      'super_read_only is switched off',
      'SET GLOBAL super_read_only = OFF',
      /super_read_only was switched off on a replica|waits for an ack that will never come/,
    ],
    ['a pinned setting is changed', 'SET GLOBAL sync_binlog = 0', /pinned settings were changed: sync_binlog is 0/],
    [
      'semi-sync is switched off',
      'SET GLOBAL rpl_semi_sync_source_enabled = OFF',
      /pinned settings were changed: .*rpl_semi_sync_source_enabled/,
    ],
  ];
  test.each(openings)(
    'a replica that writes a row after %s is killed at once, and no node has the row',
    async (_, statement, words) => {
      const [, slave] = await masterAndReplica();
      const writer = await cluster.admin(slave.id);
      writer.on('error', () => {});
      const said = readFileSync(join(cluster.nodeDir(slave.id), 'log', 'agent.log'), 'utf8').length;
      writer.query(`${statement}; INSERT INTO f.t VALUES (-5, 'nobody agreed')`).catch(() => {});
      await eventually('another mysqld', async () => {
        const { pids } = await cluster.node(slave.id);
        return pids.mysqld !== null && pids.mysqld !== slave.pids.mysqld;
      });
      writer.destroy();
      const log = readFileSync(join(cluster.nodeDir(slave.id), 'log', 'agent.log'), 'utf8').slice(said);
      expect(log).toMatch(words);
      await write();
      await equal();
      expect(await cluster.adminQuery(slave.id, 'SELECT id FROM f.t WHERE id < 0')).toEqual([]);
    },
  );

  test('when a pinned setting is changed on the master, another node takes over and the setting is restored', async () => {
    const before = await cluster.converged();
    const [master] = await masterAndReplica();
    await cluster.adminQuery(master.id, "SET GLOBAL binlog_format = 'STATEMENT'").catch(() => {});
    await promisedWithin(FAILOVER_MS, 'failover', async () => (await cluster.status()).epoch > before.epoch);
    await write();
    await equal();
    expect(await cluster.adminQuery(master.id, 'SELECT @@GLOBAL.binlog_format AS f')).toEqual([{ f: 'ROW' }]);
  });

  test('4: a semi-sync replica that connects directly to the master’s mysqld is disconnected, and releases no commit', async () => {
    const [master] = await masterAndReplica();
    await using replica = await startTestMysqld({
      name: 'stranger',
      cnfOverrides: [
        'plugin_load_add=semisync_replica.so',
        'rpl_semi_sync_replica_enabled=ON',
        'rpl_semi_sync_source_enabled=OFF',
      ],
    });
    // The master would otherwise revoke the privilege before the replica has connected.
    await cluster.cli(['config', 'set', 'server.privileged_accounts=["stranger@%"]']);
    await cluster.adminQuery(
      master.id,
      "CREATE USER stranger IDENTIFIED BY 'x'; GRANT REPLICATION SLAVE ON *.* TO stranger",
    );
    // It acts as if it were made from a backup. A master that was a replica before lacks part of the binlog, and would
    // otherwise refuse it for that reason.
    await replica.query(`SET GLOBAL gtid_purged = '${(await cluster.converged()).gtid}'`);
    await replica.query(`CHANGE REPLICATION SOURCE TO SOURCE_HOST = '${master.mysql.host}', SOURCE_PORT = ${master.mysql.port}, SOURCE_USER = 'stranger',
        SOURCE_PASSWORD = 'x', SOURCE_AUTO_POSITION = 1, SOURCE_CONNECT_RETRY = 1, GET_SOURCE_PUBLIC_KEY = 1; START REPLICA`);
    await promisedWithin(30_000, 'sent away', async () =>
      (await events()).includes('disconnecting a replica that connected directly to mysqld'),
    );
    await replica.query('STOP REPLICA');
    await promisedWithin(10_000, 'sync is alone', async () => {
      const [row] = await cluster.adminQuery<{ Value: string }>(
        master.id,
        "SHOW STATUS LIKE 'Rpl_semi_sync_source_clients'",
      );
      return Number(row?.Value) === 1;
    });
    await cluster.adminQuery(master.id, 'DROP USER stranger');
    await write();
    await equal();
  });

  test('12: while a mysqld that somebody else started uses a replica’s data, its binlog is not truncated', async () => {
    const [, slave] = await masterAndReplica();
    const agentLog = join(cluster.nodeDir(slave.id), 'log', 'agent.log');
    const before = readFileSync(agentLog, 'utf8').length;
    const said = (): string => readFileSync(agentLog, 'utf8').slice(before);
    kill(cluster.managerPid, 'SIGSTOP');
    let theirs: StrayMysqld;
    try {
      await cluster.killNode(slave.id);
      await eventually('its mysqld is gone', () => !existsSync(`/proc/${slave.pids.mysqld}/cmdline`));
      const secret = readFileSync(join(cluster.dir, 'cluster.secret'), 'utf8').trim();
      theirs = StrayMysqld.start(nodePaths(cluster.nodeDir(slave.id)), secret, join(cluster.dir, 'theirs.cnf'));
      onTestFinished(() => theirs.kill());
      await theirs.write("INSERT INTO f.t VALUES (-12, 'nobody agreed')");
    } finally {
      kill(cluster.managerPid, 'SIGCONT');
    }
    const bytes = theirs.binlogBytes();
    await eventually('it waited in vain once', () => said().includes('holds its data directory after'));
    await eventually('the status says who', async () =>
      (await cluster.node(slave.id)).reason.includes(`process ${theirs.pid} holds its data directory`),
    );
    expect({ ended: theirs.ended, bytes: theirs.binlogBytes() }).toEqual({ ended: false, bytes });
    await theirs.kill();
    await write();
    await equal();
    expect(said()).not.toContain('re-clon');
    expect(await cluster.adminQuery(slave.id, 'SELECT id FROM f.t WHERE id < 0')).toEqual([]);
    // The nodes are equal, so the operator may end the alarm.
    rmSync((await cluster.node(slave.id)).unlogged!.file);
    await promisedWithin(30_000, 'the alarm ends', async () => !(await cluster.node(slave.id)).suspect);
  });

  test('13: a table whose rows a binlog truncation could not undo cannot be created', async () => {
    const { rw } = await cluster.master();
    for (const engine of ['MyISAM', 'MEMORY', 'CSV', 'ARCHIVE', 'BLACKHOLE']) {
      const create = `CREATE TABLE f.other (id INT NOT NULL) ENGINE = ${engine}`;
      await expect(cluster.sql(rw, create), engine).rejects.toThrow(/disabled/i);
      await cluster.sql(rw, `SET sql_mode = ''; ${create}`);
      expect(JSON.stringify(await cluster.sql(rw, 'SHOW CREATE TABLE f.other')), engine).toContain('ENGINE=InnoDB');
      await cluster.sql(rw, 'DROP TABLE f.other');
    }
  });

  test(
    'a data directory that was replaced by a foreign one is set aside, and the node is re-cloned',
    EXTRA,
    async () => {
      const home = mkdtempSync(join(tmpdir(), 'phx-e2e-foreign-'));
      const foreign = await PlainServer.make(home);
      onTestFinished(async () => {
        await foreign.kill();
        rmSync(home, { recursive: true, force: true });
      });
      await foreign.start(['--gtid-mode=ON', '--enforce-gtid-consistency=ON']);
      await foreign.query('CREATE DATABASE theirs', 'CREATE TABLE theirs.t (id INT PRIMARY KEY)');
      await foreign.stop();
      const [, slave] = await masterAndReplica();
      const manager = JSON.parse(readFileSync(join(cluster.dir, 'run', 'manager.json'), 'utf8')) as { pid: number };
      const data = join(cluster.nodeDir(slave.id), 'mysql');
      kill(manager.pid, 'SIGSTOP');
      try {
        await cluster.killNode(slave.id);
        await eventually('its mysqld is gone', () => !existsSync(`/proc/${slave.pids.mysqld}/cmdline`));
        rmSync(data, { recursive: true });
        renameSync(foreign.datadir, data);
      } finally {
        kill(manager.pid, 'SIGCONT');
      }
      await reprovisioned(slave.id, /data directory of another cluster/);
      await equal();
      const aside = readdirSync(cluster.nodeDir(slave.id)).filter((name) => name.startsWith('mysql.set-aside-'));
      expect(aside.some((name) => existsSync(join(cluster.nodeDir(slave.id), name, 'theirs')))).toBe(true);
    },
  );

  test(
    'a data directory with a damaged ibdata1, on which mysqld does not start, is set aside and the node is re-cloned',
    EXTRA,
    async () => {
      const [, slave] = await masterAndReplica();
      const data = join(cluster.nodeDir(slave.id), 'mysql');
      await whileDown(slave, async () => {
        const { size } = statSync(join(data, 'ibdata1'));
        writeFileSync(join(data, 'ibdata1'), Buffer.alloc(size, 0xa5));
      });
      await reprovisioned(slave.id, /does not start with this data directory/);
      await write();
      await equal();
      expect(readdirSync(cluster.nodeDir(slave.id)).filter((name) => name.startsWith('mysql.trial'))).toEqual([]);
    },
  );

  test('21: a node without a majority serves reads but no writes', EXTRA, async () => {
    const rows = await write();
    const [, slave] = await masterAndReplica();
    await cluster.cli(['cluster', 'stop']);
    const alone = runNode(cluster, slave.id);
    try {
      await eventually('it serves reads', async () => {
        const [read] = await cluster.sql<{ n: number }>(slave.ro, 'SELECT MAX(id) AS n FROM f.t');
        return read?.n === rows;
      });
      await expect(cluster.sql(slave.rw, 'INSERT INTO f.t VALUES (0, NULL)')).rejects.toThrow(/no master/i);
    } finally {
      await alone.stop();
    }
    await cluster.resume();
    await write();
    await equal();
  });

  /** The next number the server will give to a transaction of its own. */
  async function nextOwn(node: NodeState): Promise<string> {
    const [found] = await cluster.adminQuery<{ uuid: string; executed: string }>(
      node.id,
      'SELECT @@server_uuid AS uuid, @@global.gtid_executed AS executed',
    );
    const { uuid, executed } = found as { uuid: string; executed: string };
    return `${uuid}:${(GtidSet.parse(executed).intervalsOf(uuid).at(-1) ?? 0) + 1}`;
  }
});

describe('a cluster with sync_master', EXTRA, () => {
  let cluster: TestCluster;
  beforeAll(async () => {
    cluster = await TestCluster.start({ config: '[replication]\nsync_master = true\n' });
  });
  afterAll(async () => {
    await cluster?.destroy();
  });

  test('a master whose flush at commit was turned off turns it on again at once, and flushes the earlier commits', async () => {
    const master = await cluster.master();
    for (const relaxed of [0, 2]) {
      await cluster.adminQuery(master.id, `SET GLOBAL innodb_flush_log_at_trx_commit = ${relaxed}`);
      await eventually('it is as it was', async () => {
        const [row] = await cluster.adminQuery<{ f: number }>(
          master.id,
          'SELECT @@GLOBAL.innodb_flush_log_at_trx_commit AS f',
        );
        return row?.f === 1;
      });
    }
    expect(await cluster.cli(['events', '--since', '1m'])).toContain('innodb_flush_log_at_trx_commit was changed');
  });

  test('a master whose sync_binlog somebody changes is replaced', async () => {
    const { epoch } = await cluster.converged();
    const master = await cluster.master();
    await cluster.adminQuery(master.id, 'SET GLOBAL sync_binlog = 0');
    await promisedWithin(FAILOVER_MS, 'failover', async () => (await cluster.status()).epoch > epoch);
    expect(readFileSync(join(cluster.nodeDir(master.id), 'log', 'agent.log'), 'utf8')).toContain('sync_binlog is 0');
  });
});

async function waitsForAck(admin: Connection): Promise<void> {
  await eventually('it waits for its ack', async () => {
    const [rows] = await admin.query(
      "SELECT 1 FROM performance_schema.processlist WHERE state LIKE 'Waiting for semi-sync ACK%' AND info LIKE '%INSERT%'",
    );
    return (rows as unknown[]).length > 0;
  });
}

/** Runs one node as on a separate host. Its read-only port serves old rows too. */
function runNode(cluster: TestCluster, id: number): { stop(): Promise<void> } {
  const config = join(cluster.nodeDir(id), 'node.toml');
  const env = { ...process.env, PHXSQL_PROXY_READS_WITHOUT_MAJORITY: 'true' };
  const child: ChildProcess = spawn(process.execPath, [BIN, 'node', '--config', config], { env, stdio: 'ignore' });
  let ended = false;
  child.once('exit', () => {
    ended = true;
  });
  return {
    async stop() {
      child.kill('SIGTERM');
      await eventually('the node ended', () => ended);
    },
  };
}
