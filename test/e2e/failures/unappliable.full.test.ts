/** Committed transactions that MySQL's own replication cannot apply. */

import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { allPids } from '../../../observe/pids/pids-file.ts';
import type { ClusterStatus, NodeState } from '../../../observe/status/status.ts';
import { kill, TestCluster } from '../../support/cluster.ts';
import { UNCOUNTED } from '../../support/faults/unlogged.ts';
import { FULL } from '../../support/tier.ts';
import { eventually } from '../../support/wait.ts';

const FAMILY = `CREATE TABLE p (id INT PRIMARY KEY);
  CREATE TABLE c (id INT PRIMARY KEY, p INT, v TEXT, FOREIGN KEY (p) REFERENCES p (id) ON DELETE CASCADE);
  CREATE TABLE g (id INT PRIMARY KEY, c INT, FOREIGN KEY (c) REFERENCES c (id) ON DELETE CASCADE);
  CREATE TABLE audit (n INT AUTO_INCREMENT PRIMARY KEY, id INT);
  INSERT INTO p VALUES (1), (2), (3); INSERT INTO c (id, p) VALUES (10, 1), (11, 1), (20, 2), (30, 3);
  INSERT INTO g VALUES (100, 10), (110, 11), (200, 20), (300, 30)`;
const JOINED_DELETE = 'DELETE p, c FROM p JOIN c ON c.p = p.id WHERE p.id = 1';

/** Each of these makes MySQL log the deletion of a row that a cascade has removed. */
const CASCADED_DELETES = [
  JOINED_DELETE,
  'DELETE p, c FROM p, c WHERE p.id = 1 AND c.id < 30',
  'DELETE p, g FROM p, g WHERE p.id = 1 AND g.id = 100',
  'DELETE p, c, g FROM p, c, g WHERE p.id = 1 AND c.id = 10 AND g.id = 100',
  'DELETE p, c, g FROM g, p, c WHERE p.id = 1 AND c.id = 10 AND g.id = 100',
  'CREATE TRIGGER t BEFORE DELETE ON c FOR EACH ROW DELETE FROM p WHERE id = OLD.p; DELETE FROM c WHERE id < 30',
  `CREATE TRIGGER t AFTER DELETE ON p FOR EACH ROW INSERT INTO audit (id) VALUES (OLD.id); ${JOINED_DELETE}`,
  `BEGIN; UPDATE c SET v = 'x'; SAVEPOINT s; ${JOINED_DELETE}; INSERT INTO p VALUES (1); INSERT INTO c VALUES (10, 1, ''); COMMIT`,
  `XA START 'x'; ${JOINED_DELETE}; XA END 'x'; XA PREPARE 'x'; XA COMMIT 'x'`,
  // This transaction reaches the dump server in several chunks.
  `BEGIN; INSERT INTO c SELECT a.id * 1000 + b.id, 3, REPEAT('v', 60000) FROM g a, g b, p WHERE p.id = 1;
   UPDATE c SET v = REPEAT('w', 60000); UPDATE c SET v = REPEAT('x', 60000); ${JOINED_DELETE}; COMMIT`,
];

/** The master's table is latin1 and the replicas' is utf8mb4, so they cannot apply any row of it. */
const MISMATCHED_TABLE = `CREATE TEMPORARY TABLE tmp (id INT PRIMARY KEY, v VARCHAR(100)) CHARSET latin1;
  CREATE TABLE t LIKE tmp`;

/** The helpers of one cluster, which is started for the surrounding `describe`. */
function withCluster(config: string) {
  let cluster: TestCluster;
  beforeAll(async () => {
    cluster = await TestCluster.start({ config });
    await cluster.turnCheckOff();
  });
  afterAll(() => cluster?.destroy());
  const events = (): Promise<string> => cluster.cli(['events', '--json']);
  return {
    get cluster() {
      return cluster;
    },
    events,
    clones: async (): Promise<number> => (await events()).split('re-cloning this node').length - 1,
    run: async (schema: string, sql: string): Promise<unknown> =>
      cluster.sql((await cluster.master()).rw, `CREATE DATABASE IF NOT EXISTS ${schema}; USE ${schema}; ${sql}`),
    async allEqual(schema: string): Promise<void> {
      await cluster.converged();
      expect(new Set(await cluster.checksums(schema)).size).toBe(1);
    },
    until: (what: string, holds: (status: ClusterStatus) => boolean): Promise<ClusterStatus> =>
      eventually(what, async () => {
        const status = await cluster.status();
        if (holds(status)) return status;
        throw new Error([...status.warnings, ...status.nodes.map(({ reason }) => reason)].join(' | '));
      }),
    /** Commits `sql` and freezes the master's node before any replica has tried to apply it. Returns what thaws it. */
    async commitAndLoseMaster(schema: string, sql: string, table: string): Promise<() => void> {
      await cluster.converged();
      const master = await cluster.master();
      const locks = await Promise.all((await cluster.replicas()).map(({ id }) => cluster.admin(id)));
      for (const lock of locks) await lock.query(`LOCK TABLES ${schema}.${table} READ`);
      await cluster.sql(master.rw, `USE ${schema}; ${sql}`);
      const signal = (name: NodeJS.Signals): void => {
        for (const pid of allPids(master.pids)) kill(pid, name);
      };
      signal('SIGSTOP');
      for (const lock of locks) lock.destroy();
      return () => signal('SIGCONT');
    },
  };
}

// Before 9.6 InnoDB ran the cascades, and they were not logged. Later versions do the same with our default settings.
describe.runIf(FULL).each([
  ['logged cascades', '[mysqld]\nloose_innodb_native_foreign_keys = false\n'],
  ["InnoDB's cascades", ''],
])('a DELETE of a row that a cascade has removed, with %s', (_, config) => {
  const scene = withCluster(config);

  test('is applied by every replica without a re-clone', async () => {
    for (const [i, sql] of CASCADED_DELETES.entries()) {
      await scene.run(`d${i}`, `${FAMILY}; ${sql}`);
      await scene.allEqual(`d${i}`);
      expect([sql, await scene.clones()]).toEqual([sql, 0]);
      expect(await scene.events()).toMatch(new RegExp(`sent again row by row[^]*"d${i}\\.[cg]"`));
    }
    // Only a MySQL that logs its cascades gets this one wrong: it puts rows 30, 10 and 11 of c into one event.
    await scene.run(
      'mixed',
      `${FAMILY}; DELETE FROM g WHERE c = 30; DELETE c, p FROM c, p WHERE c.id = 30 AND p.id = 1`,
    );
    await scene.allEqual('mixed');
    expect(await scene.clones()).toBe(0);
  });

  test('does not keep a replica from taking over when the master is lost at that moment', async () => {
    await scene.run('lost', FAMILY);
    const { id } = await scene.cluster.master();
    const thaw = await scene.commitAndLoseMaster('lost', JOINED_DELETE, 'p');
    await scene.until('another master', ({ master }) => master !== null && master !== id).finally(thaw);
    await scene.allEqual('lost');
    expect(await scene.cluster.sql((await scene.cluster.master()).rw, 'SELECT id FROM lost.c')).toHaveLength(2);
    expect(await scene.clones()).toBe(0);
  });

  test('does not hide that a replica really lacks the row', async () => {
    const { cluster } = scene;
    await scene.run('damaged', FAMILY);
    await cluster.converged();
    const [{ id, pids }] = (await cluster.replicas()) as [NodeState];
    const admin = await cluster.admin(id);
    kill(pids.agent, 'SIGSTOP');
    await admin
      .query(`${UNCOUNTED}; SET sql_log_bin = 0; SET GLOBAL super_read_only = OFF; DELETE FROM damaged.c WHERE id = 10;
        SET GLOBAL super_read_only = ON`)
      .finally(() => kill(pids.agent, 'SIGCONT'));
    admin.destroy();
    await scene.run('damaged', JOINED_DELETE);
    await scene.allEqual('damaged');
    expect(await scene.clones()).toBe(1);
  });
});

describe.runIf(FULL)('a transaction that no replica can apply', () => {
  const scene = withCluster('');
  const NAMED = /applier error 13146 in transaction ([\w:-]+) on table (\w+\.t) \(Column .* cannot be converted/;

  test('is named, and the replicas are re-cloned from the master one at a time', async () => {
    const { cluster } = scene;
    await scene.run('latin', `${MISMATCHED_TABLE}; INSERT INTO t VALUES (1, 'a')`);
    const { gtid, master } = await scene.until('a warning', ({ warnings }) => NAMED.test(warnings.join()));
    // A replica ends its sessions when it stops, so the read waits until only the master is left.
    await scene.until('both replicas have stopped', ({ nodes }) => nodes.every(({ state }) => state !== 'slave'));
    const { ro } = await cluster.master();
    expect(await cluster.sql(ro, 'SELECT 1 AS answers')).toEqual([{ answers: 1 }]);
    await scene.allEqual('latin');
    const events = await scene.events();
    expect(NAMED.exec(events)?.slice(1)).toEqual([gtid.replace(/:1-/, ':'), 'latin.t']);
    expect(events.match(/"(cloning|cloned)"/g)).toEqual(['"cloning"', '"cloned"', '"cloning"', '"cloned"']);
    expect((await cluster.status()).master).toBe(master);
    await scene.until('no warning', ({ warnings }) => !NAMED.test(warnings.join()));
  });

  test('blocks the election until an operator skips it, and the former master is then re-cloned', async () => {
    const { cluster } = scene;
    await scene.run('gone', MISMATCHED_TABLE);
    const former = await cluster.master();
    const { gtid: before } = await cluster.converged();
    expect(await cluster.refused('skip-transaction', before, '--discard-its-changes')).toMatch(/node \d is master/);
    const thaw = await scene.commitAndLoseMaster('gone', "INSERT INTO t VALUES (1, 'a')", 't');
    try {
      const blocked = /on nodes \d and \d: .*They stop at the same transaction.*blocks the election.*skip-transaction/;
      const { warnings } = await scene.until('the blocker', (status) => blocked.test(status.warnings.join()));
      const [, gtid = ''] = NAMED.exec(warnings.join()) ?? [];
      expect(await cluster.refused('doctor')).toMatch(NAMED);
      const { host, port } = ((await cluster.replicas()).find(({ id }) => id !== former.id) as NodeState).http;
      expect(await (await fetch(`http://${host}:${port}/metrics`)).text()).toContain(
        `phxsql_applier_error{gtid="${gtid}",errno="13146"} 1`,
      );
      expect(await cluster.refused('skip-transaction', gtid)).toMatch(/Nothing was skipped.*--discard-its-changes/s);
      expect(await cluster.refused('skip-transaction', before, '--discard-its-changes')).toContain(
        `The blocking transaction is ${gtid}`,
      );
      expect(await cluster.refused('skip-transaction', `${before},${gtid}`, '--discard-its-changes')).toMatch(
        /node \d has already executed/,
      );
      expect(await cluster.cli(['skip-transaction', gtid, '--discard-its-changes'])).toContain(`Skipped ${gtid}`);
      await scene.until('another master', ({ master }) => master !== null && master !== former.id);
      await scene.run('gone', "INSERT INTO t VALUES (2, 'b')");
    } finally {
      thaw();
    }
    await scene.allEqual('gone');
    expect(await cluster.adminQuery(former.id, 'SELECT id FROM gone.t')).toEqual([{ id: 2 }]);
    expect(readdirSync(cluster.nodeDir(former.id)).join()).toContain('mysql.set-aside-');
    expect(await scene.events()).toMatch(/an operator skipped.*which the cluster has skipped/s);
    expect(await scene.clones()).toBe(3);
  });

  test('a transaction that waits for a prepared XA transaction is named, and the replicas are re-cloned', async () => {
    const before = await scene.clones();
    await scene.run(
      'prepared',
      `CREATE TABLE t (id INT, v INT); INSERT INTO t VALUES (1, 1), (2, 2); SET transaction_isolation = 'READ-COMMITTED';
       XA START 'x'; UPDATE t SET v = 9 WHERE id = 1; XA END 'x'; XA PREPARE 'x'; UPDATE t SET v = 8 WHERE id = 2; XA COMMIT 'x'`,
    );
    await scene.allEqual('prepared');
    expect(await scene.events()).toMatch(
      /error 1205 in transaction [\w:-]+ on table prepared\.t \(it waits for a row of a prepared XA/,
    );
    expect(await scene.clones()).toBe(before + 2);
  });

  test('IMPORT TABLESPACE reaches the replicas by a re-clone', async () => {
    const { cluster } = scene;
    await scene.run('imported', 'CREATE TABLE t (id INT PRIMARY KEY); INSERT INTO t VALUES (7)');
    const { id } = await cluster.master();
    const file = join(cluster.nodeDir(id), 'mysql', 'imported', 't.ibd');
    const admin = await cluster.admin(id);
    await admin.query('FLUSH LOCAL TABLES imported.t FOR EXPORT');
    const exported = readFileSync(file);
    await admin.query('UNLOCK TABLES').finally(() => admin.destroy());
    await scene.run('imported', 'ALTER TABLE t DISCARD TABLESPACE');
    writeFileSync(file, exported);
    await scene.run('imported', 'ALTER TABLE t IMPORT TABLESPACE');
    await scene.allEqual('imported');
    expect(await scene.events()).toMatch(/applier error 1812 in transaction [\w:-]+ on table imported\.t/);
    for (const replica of await cluster.replicas()) {
      expect(await cluster.adminQuery(replica.id, 'SELECT id FROM imported.t')).toEqual([{ id: 7 }]);
    }
  });
});
