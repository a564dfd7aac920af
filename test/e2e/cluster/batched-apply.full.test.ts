import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Connection } from 'mysql2/promise';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import { batchHoles } from '../../../mysql/gtid/batch-gtids.ts';
import { GtidSet } from '../../../mysql/gtid/gtid-set.ts';
import type { NodeState } from '../../../observe/status/status.ts';
import { type HostPort, kill, runToEnd, TestCluster } from '../../support/cluster.ts';
import { UNCOUNTED } from '../../support/faults/unlogged.ts';
import { testMysqlInstall } from '../../support/mysqld.ts';
import { PlainServer } from '../../support/plain-server.ts';
import { FULL } from '../../support/tier.ts';
import { eventually, FAILOVER_MS, promisedWithin } from '../../support/wait.ts';

const SEEDS = 20;
/** Enough that one group of commits can fill a block, however slow the machine is. */
const SESSIONS = 64;
/** The table has no key, so a row that is applied twice is there twice and no error tells. */
const ROWS = 'SELECT COUNT(*) AS count, COUNT(DISTINCT n) AS different, COALESCE(SUM(n), 0) AS sum FROM b.keyless';

describe.runIf(FULL)('replicas that are sent batches', () => {
  let cluster: TestCluster;
  let master: NodeState;
  let replica: NodeState;
  let stopLoad = async (): Promise<void> => {};
  let inserted = 0;
  const scratch = mkdtempSync(join(tmpdir(), 'phx-seeds-'));

  beforeAll(async () => {
    cluster = await TestCluster.start({ config: '[split]\nreads = "replicas"\n' });
    const tables = 'CREATE TABLE b.keyless (n INT); CREATE TABLE b.keyed (id INT PRIMARY KEY, v LONGTEXT)';
    await cluster.sql((await cluster.master()).rw, `CREATE DATABASE b; ${tables}`);
  });
  beforeEach(async () => {
    await cluster.converged();
    master = await cluster.master();
    replica = (await cluster.replicas())[0] as NodeState;
  });
  afterEach(() => stopLoad());
  afterAll(async () => {
    await cluster?.destroy();
    rmSync(scratch, { recursive: true, force: true });
  });

  /** Sessions insert one row after another until stopLoad, and connect again after every error. */
  function startLoad(at: HostPort = master.rw): void {
    let stopped = false;
    const session = async (): Promise<void> => {
      while (!stopped) {
        const connection = await eventually('a connection', () => cluster.connect(at));
        connection.on('error', () => {});
        try {
          while (!stopped) {
            inserted += 1;
            await connection.query(`INSERT INTO b.keyless VALUES (${inserted})`);
          }
        } catch {
          // The master has changed.
        }
        connection.destroy();
      }
    };
    const sessions = Array.from({ length: SESSIONS }, session);
    stopLoad = async () => {
      stopped = true;
      await Promise.all(sessions);
    };
  }

  const one = async (id: number, sql: string) => (await cluster.adminQuery(id, sql))[0] ?? {};
  const executedAt = async (id: number) =>
    GtidSet.parse(String((await one(id, 'SELECT @@GLOBAL.gtid_executed AS g'))['g']));
  const hasOpenHoles = (id: number) =>
    eventually(`node ${id} has the hole of a batch`, async () => !batchHoles(await executedAt(id)).isEmpty, {
      everyMs: 5,
    });
  const logOf = (id: number, name: string) => readFileSync(join(cluster.nodeDir(id), 'log', name), 'utf8');

  /** Ends the load. Every node must then have the same rows, each once, and list the same GTIDs without holes. */
  async function allEqual(): Promise<void> {
    await stopLoad();
    const { gtid, nodes } = await cluster.converged();
    for (const { id } of nodes) {
      await eventually(`node ${id} lists all of ${gtid}`, async () => String(await executedAt(id)) === gtid);
      const rows = await one(id, ROWS);
      expect(rows['count']).toBe(rows['different']);
    }
    expect(new Set(await cluster.checksums('b')).size).toBe(1);
  }

  /** Stops the replica's agent, so that holes stay open until `strike` is done. */
  async function withHolesOpen(strike: () => Promise<void> | void): Promise<void> {
    startLoad();
    await hasOpenHoles(replica.id);
    kill(replica.pids.agent, 'SIGSTOP');
    try {
      await hasOpenHoles(replica.id);
      await strike();
    } finally {
      kill(replica.pids.agent, 'SIGCONT');
    }
  }

  test('commit far fewer transactions than the master, with DDL, XA, savepoints and large ones in between', async () => {
    const begins = async () => Number((await one(replica.id, "SHOW GLOBAL STATUS LIKE 'Com_begin'"))['Value']);
    const [before, first] = [await begins(), inserted];
    const session = await cluster.admin(master.id);
    startLoad();
    for (const sql of [
      'ALTER TABLE b.keyed ADD w INT',
      "XA START 'x'; INSERT INTO b.keyed (id) VALUES (1); XA END 'x'; XA PREPARE 'x'; XA COMMIT 'x'",
      'BEGIN; INSERT INTO b.keyed (id) VALUES (2); SAVEPOINT s; DELETE FROM b.keyed; ROLLBACK TO s; COMMIT',
      "INSERT INTO b.keyed (id, v) VALUES (3, REPEAT('x', 5000000))",
      'CREATE TABLE b.copy (PRIMARY KEY (id)) SELECT id FROM b.keyed',
      "SET sql_mode = '', time_zone = '+05:00'; INSERT INTO b.keyed (id, v) VALUES (4, NOW(6))",
      'FLUSH BINARY LOGS',
    ]) {
      const from = inserted;
      // What arrives as a backlog is batched at any rate of commits.
      kill(replica.pids.binlogsvr, 'SIGSTOP');
      try {
        await eventually('more commits', () => inserted > from + 300);
        await session.query(sql);
      } finally {
        kill(replica.pids.binlogsvr, 'SIGCONT');
      }
    }
    session.destroy();
    await allEqual();
    expect((await begins()) - before).toBeLessThan((inserted - first) / 2);
    expect(logOf(replica.id, 'agent.log')).not.toContain('appliers stopped');
    expect(logOf(replica.id, 'mysqld.log')).not.toContain('GTID_PURGED was changed');
  });

  test('apply nothing twice when mysqld reconnects by itself while gtid_executed has holes', async () => {
    await withHolesOpen(async () => {
      kill(replica.pids.binlogsvr);
      await eventually('the dump server knows the holes', () =>
        logOf(replica.id, 'binlogsvr.log').includes('holds these transactions from a batch'),
      );
    });
    await allEqual();
  });

  test.each(['mysqld', 'agent'] as const)(
    'apply nothing twice when %s is killed while gtid_executed has holes',
    async (who) => {
      const closings = () => logOf(replica.id, 'agent.log').split('closed holes in gtid_executed').length;
      const before = closings();
      await withHolesOpen(() => kill(replica.pids[who]));
      await eventually('the holes are closed before the attach', () => closings() > before);
      await allEqual();
    },
  );

  test('take over under load with a complete gtid_executed, and the former master then gets batches', async () => {
    startLoad(replica.rw);
    await hasOpenHoles(replica.id);
    await cluster.killMysqld(master.id);
    const next = await promisedWithin(FAILOVER_MS, 'another master', async () => {
      const found = await cluster.master();
      return found.id !== master.id && found;
    });
    expect(batchHoles(await executedAt(next.id)).isEmpty).toBe(true);
    await hasOpenHoles(master.id);
    await allEqual();
  });

  test('let a session read its own writes under load, by WAIT_FOR_EXECUTED_GTID_SET and on the statement-aware port', async () => {
    startLoad();
    await hasOpenHoles(replica.id);
    const writer = await cluster.connect(master.rw);
    const reader = await cluster.connect(replica.mysql);
    const both = await cluster.connect(master.split as HostPort);
    const first = async (connection: Connection, sql: string) =>
      ((await connection.query(sql))[0] as Record<string, unknown>[])[0] ?? {};
    const masterId = (await first(writer, 'SELECT @@server_id AS id'))['id'];
    let atReplicas = 0;
    for (let id = 100; id < 160; id += 2) {
      await writer.query(`INSERT INTO b.keyed (id) VALUES (${id})`);
      const { g } = await first(writer, 'SELECT @@GLOBAL.gtid_executed AS g');
      expect(await first(reader, `SELECT WAIT_FOR_EXECUTED_GTID_SET('${g}', 30) AS late`)).toEqual({ late: 0 });
      expect(await first(reader, `SELECT id FROM b.keyed WHERE id = ${id}`)).toEqual({ id });
      await both.query(`INSERT INTO b.keyed (id) VALUES (${id + 1})`);
      const read = await first(
        both,
        `/*phxsql:slave*/ SELECT id, @@server_id AS server FROM b.keyed WHERE id = ${id + 1}`,
      );
      expect(read['id']).toBe(id + 1);
      if (read['server'] !== masterId) atReplicas += 1;
    }
    expect(atReplicas).toBeGreaterThan(0);
    await eventually('the dump server hears of the readers', async () => {
      const { g } = await first(writer, 'SELECT @@GLOBAL.gtid_executed AS g');
      await reader.query(`SELECT WAIT_FOR_EXECUTED_GTID_SET('${g}', 30)`);
      return (await cluster.agentReportAt(replica.rpc))?.readersWait;
    });
    for (const connection of [writer, reader, both]) connection.destroy();
    await allEqual();
  });

  describe('seed an outside replica of the dump port exactly, at any moment under load', () => {
    const OUTSIDE = [
      '--gtid-mode=ON',
      '--enforce-gtid-consistency=ON',
      '--server-id=77',
      '--replicate-wild-do-table=b.%',
    ];
    const RELAXED = ['--sync-binlog=0', '--innodb-flush-log-at-trx-commit=2', '--skip-replica-start'];
    const tool = (name: string): string[] =>
      (testMysqlInstall().mysqlbinlog ?? []).map((word) => word.replace(/mysqlbinlog$/, name));

    /** `seed` is called under load, and returns a server with the replica's data. */
    async function rounds(seed: () => Promise<PlainServer>): Promise<void> {
      const { password } = JSON.parse(await cluster.cli(['account', 'replica', 'show', '--json'])) as {
        password: string;
      };
      let withHoles = 0;
      for (let round = 0; round < SEEDS; round += 1) {
        await cluster.sql(master.rw, 'TRUNCATE b.keyless; TRUNCATE b.keyed');
        startLoad();
        await hasOpenHoles(replica.id);
        const outside = await seed();
        const executed = async () =>
          GtidSet.parse((await outside.query<{ g: string }>('SELECT @@GLOBAL.gtid_executed AS g'))[0]?.g ?? '');
        if (!batchHoles(await executed()).isEmpty) withHoles += 1;
        // Any node's dump port will do, also that of a node which made none of these batches.
        const { dump } = round % 2 === 0 ? master : replica;
        await outside.query(
          'RESET REPLICA ALL',
          `CHANGE REPLICATION SOURCE TO SOURCE_HOST = '${dump.host}', SOURCE_PORT = ${dump.port}, SOURCE_AUTO_POSITION = 1, SOURCE_SSL = 1`,
          `START REPLICA USER = 'phxsql_repl' PASSWORD = '${password}'`,
        );
        const all = await executedAt(master.id);
        await eventually(`round ${round}: the outside replica lists every GTID`, async () =>
          all.isSubsetOf(await executed()),
        );
        expect(await outside.query(ROWS), `round ${round}`).toEqual([await one(master.id, ROWS)]);
        await outside.query('STOP REPLICA');
      }
      expect(withHoles, 'seeds that caught a hole').toBeGreaterThanOrEqual(SEEDS / 4);
    }

    test(`by mysqldump --single-transaction, ${SEEDS} times`, async () => {
      const outside = await PlainServer.make(join(scratch, 'dump'));
      await outside.start([...OUTSIDE, ...RELAXED]);
      const file = join(scratch, 'b.sql');
      const run = ([program = '', ...before]: string[], ...args: string[]) =>
        runToEnd(program, [...before, '--no-defaults', '-uroot', ...args], 60_000);
      try {
        await rounds(async () => {
          const from = [`-h${replica.mysql.host}`, `-P${replica.mysql.port}`, '-ptest root password'];
          await run(tool('mysqldump'), ...from, '--single-transaction', `--result-file=${file}`, '--databases', 'b');
          await stopLoad();
          await outside.query('RESET BINARY LOGS AND GTIDS');
          await run(tool('mysql'), `-S${outside.socket}`, '--commands', '-e', `source ${file}`);
          return outside;
        });
      } finally {
        await outside.kill();
      }
    });

    test(`by CLONE, ${SEEDS} times`, async () => {
      const outside = PlainServer.at(join(scratch, 'clone'));
      try {
        await rounds(async () => {
          await outside.kill();
          rmSync(outside.datadir, { recursive: true, force: true });
          await cluster.adminQuery(replica.id, `CLONE LOCAL DATA DIRECTORY = '${outside.datadir}'`);
          await stopLoad();
          await outside.start([...OUTSIDE, ...RELAXED, '--skip-grant-tables', '--partial-revokes=ON']);
          return outside;
        });
      } finally {
        await outside.kill();
      }
    });
  });

  test('name the original transaction when the applier fails in a batch, and are re-cloned only after that', async () => {
    await cluster.sql(master.rw, 'INSERT INTO b.keyed (id) VALUES (7)');
    await cluster.converged();
    cluster.expectDifferences(/^b\.keyed$/);
    const unlogged = 'SET GLOBAL offline_mode = ON; SET sql_log_bin = 0; DELETE FROM b.keyed WHERE id = 7';
    kill(replica.pids.agent, 'SIGSTOP');
    await cluster.adminQuery(
      replica.id,
      `${UNCOUNTED}; SET GLOBAL super_read_only = OFF; ${unlogged}; SET GLOBAL super_read_only = ON`,
    );
    kill(replica.pids.agent, 'SIGCONT');
    startLoad();
    await hasOpenHoles(replica.id);
    const from = await executedAt(master.id);
    await cluster.sql(master.rw, "UPDATE b.keyed SET v = 'gone' WHERE id = 7");
    const reason = await eventually('the node gives up its data', () =>
      /cannot be applied to this node's data: applier error 1032 in transaction ([\w:-]+)/.exec(
        logOf(replica.id, 'agent.log'),
      ),
    );
    await stopLoad();
    const events = await cluster.adminQuery<{ Event_type: string; Info: string }>(
      master.id,
      `SHOW BINLOG EVENTS IN '${(await one(master.id, 'SHOW BINARY LOG STATUS'))['File']}'`,
    );
    const update = events.findLastIndex(({ Event_type }) => Event_type === 'Update_rows');
    expect(events.slice(0, update).findLast(({ Event_type }) => Event_type === 'Gtid')?.Info).toContain(
      `'${reason[1]}'`,
    );
    expect(from.contains(reason[1] as string)).toBe(false);
    await allEqual();
  });
});
