import { existsSync, readdirSync, readFileSync } from 'node:fs';
import type { Connection } from 'mysql2/promise';
import { afterAll, beforeAll, beforeEach, describe, expect, onTestFinished, test } from 'vitest';
import { switchOff } from '../../../base/rules.ts';
import { GtidSet } from '../../../mysql/gtid/gtid-set.ts';
import { WAIT_FOR_ONE_ACK } from '../../support/faults/diverge.ts';
import { BINLOG_FILES, type PowerCut, powerCutUnavailable, REDO_FILES } from '../../support/power-cut/disk.ts';
import { FULL } from '../../support/tier.ts';
import { eventually } from '../../support/wait.ts';
import { TestNode } from './test-node.ts';

/** InnoDB syncs its redo log every second, so now and then a cut finds nothing to take. */
const TRIES_MAX = 8;

const BINLOG_KEPT: PowerCut = { mercy: 'none', seed: 1, intact: BINLOG_FILES };
const REDO_KEPT: PowerCut = { mercy: 'none', seed: 1, intact: REDO_FILES };
/** This is what kill -9 leaves. */
const ALL_KEPT: PowerCut = { mercy: 'none', seed: 1, intact: /./ };
const CUTS: readonly (readonly [string, PowerCut])[] = [
  ['the binlog is on disk and the redo log is not', BINLOG_KEPT],
  ['the redo log is on disk and the binlog is not', REDO_KEPT],
  ['some pages of each are on disk', { mercy: 'some', seed: 7 }],
  ['everything is on disk', ALL_KEPT],
];

/** Everything that the statements of this file can change. Table d.t has no key, so a transaction that is applied twice shows. */
const CONTENT = [
  'SELECT @@GLOBAL.gtid_executed',
  'SELECT v FROM d.t ORDER BY v',
  'SELECT schema_name FROM information_schema.schemata ORDER BY 1',
  "SELECT table_name, column_name FROM information_schema.columns WHERE table_schema = 'd' ORDER BY 1, 2",
  "SELECT routine_name FROM information_schema.routines WHERE routine_schema = 'd' ORDER BY 1",
  'SELECT user FROM mysql.user ORDER BY 1',
].join('; ');

/** A real mysqld, master of a log that survives everything, on a disk that loses its power. */
describe.runIf(FULL && powerCutUnavailable === null)('a master that syncs only the replicated log', () => {
  let node: TestNode;
  let admin: Connection;
  let values = 0;

  const insert = (): string => `INSERT INTO d.t VALUES (${++values})`;
  const inserts = (count: number): string[] => Array.from({ length: count }, insert);
  const xa = (xid: string): string[] => [`XA START '${xid}'`, insert(), `XA END '${xid}'`, `XA PREPARE '${xid}'`];
  const run = async (...statements: readonly string[]): Promise<void> => {
    for (const statement of statements) await admin.query(statement);
  };
  const content = async (): Promise<unknown> => {
    const [results] = await admin.query({ sql: CONTENT, rowsAsArray: true });
    const [prepared] = await admin.query('XA RECOVER');
    return { results, prepared: (prepared as { data: unknown }[]).map(({ data }) => String(data)).sort() };
  };
  const syncing = (): Promise<string> =>
    node.one("SELECT CONCAT(@@GLOBAL.sync_binlog, ' ', @@GLOBAL.innodb_flush_log_at_trx_commit)");
  const uuid = (): Promise<string> => node.one('SELECT @@server_uuid');
  const isMaster = async (): Promise<void> => {
    await node.isMaster();
    admin = await node.admin();
  };
  /** Returns how many transactions of the log mysqld had lost when it came back. */
  const cutAndRecover = async (cut: PowerCut): Promise<number> => {
    await node.cutPower(cut);
    const attached = node.said('attached as replica').length;
    await node.startAgent();
    await isMaster();
    expect(node.said('appliers stopped')).toEqual([]);
    const found = GtidSet.parse(String(node.said('attached as replica')[attached]?.fields['gtidExecuted']));
    return node.store.log.state.gtidSet.subtract(found).count();
  };
  const survives = async (cut: PowerCut): Promise<number> => {
    const before = await content();
    const lost = await cutAndRecover(cut);
    expect(await content()).toEqual(before);
    return lost;
  };
  /** Repeats `work` and the cut until one cut has taken transactions from mysqld, if that cut can take any. */
  const survivesAfter = async (work: () => Promise<void>, cut: PowerCut): Promise<void> => {
    for (let tries = 1; ; tries += 1) {
      await work();
      if ((await survives(cut)) > 0 || cut !== BINLOG_KEPT) return;
      expect(tries, 'no cut took anything').toBeLessThan(TRIES_MAX);
    }
  };
  /** Leaves `statement` waiting for its ack, and returns what lets the log take it. */
  const waiting = async (statement: string): Promise<() => void> => {
    const gate = Promise.withResolvers<void>();
    node.store.log.gate = gate.promise;
    node.hang(admin, statement);
    await node.waiters(1);
    return () => {
      node.store.log.gate = null;
      gate.resolve();
    };
  };
  /** The log takes `statement`, and mysqld dies before it hears of that. */
  const dieInFlight = async (statement: string): Promise<void> => {
    const before = node.store.gtidSet;
    const release = await waiting(statement);
    await eventually('sync has read it', () => node.store.log.gated > 0);
    await node.freeze();
    release();
    await eventually('the log has it', () => node.store.gtidSet !== before);
    expect(await cutAndRecover(ALL_KEPT)).toBeGreaterThan(0);
    expect(await node.one('SELECT @@GLOBAL.gtid_executed')).toBe(node.store.gtidSet);
  };
  const startNode = async (): Promise<void> => {
    node = await TestNode.start({ losesPower: true });
    await isMaster();
    await run('CREATE DATABASE d', 'CREATE TABLE d.t (v INT)');
  };
  /** For the cases that leave the node unusable. */
  const replaceNodeAfterwards = (): void =>
    onTestFinished(async () => {
      await node[Symbol.asyncDispose]();
      await startNode();
    });

  beforeAll(startNode);
  beforeEach(isMaster);
  afterAll(async () => {
    await node?.[Symbol.asyncDispose]();
  });

  test.each(CUTS)('every row is there once when %s', async (_, cut) => {
    const before = await uuid();
    expect(await syncing()).toBe('0 2');
    await survivesAfter(() => run(...inserts(30), 'FLUSH LOCAL BINARY LOGS', ...inserts(60)), cut);
    expect(await uuid()).not.toBe(before);
    await eventually('the old files are deleted', () =>
      readdirSync(node.paths.datadir).every((name) => !name.endsWith('.discarded')),
    );
  });

  test.each(CUTS)('DDL between rows is executed once when %s', async (_, cut) => {
    await survivesAfter(async () => {
      const name = `d.ddl${values}`;
      await run(insert(), `CREATE TABLE ${name} (a INT)`, insert(), `ALTER TABLE ${name} ADD b INT, ALGORITHM=COPY`);
      await run(`CREATE TABLE ${name}_copy AS SELECT * FROM d.t`, 'TRUNCATE TABLE d.t', insert());
      await run(`RENAME TABLE ${name} TO ${name}_new`, `CREATE USER u${values}`, `DROP TABLE ${name}_copy`);
      await run(...inserts(20));
    }, cut);
  });

  test.each(CUTS)(
    'a statement that changed nothing is not executed again behind later ones when %s',
    async (_, cut) => {
      await survivesAfter(async () => {
        const name = `d.later${values}`;
        await run(`DROP TABLE IF EXISTS ${name}`, 'FLUSH STATUS', `CREATE TABLE ${name} (a INT)`, ...inserts(20));
        await run('DROP DATABASE IF EXISTS missing');
      }, cut);
    },
  );

  test.each(CUTS)('XA transactions are prepared, committed and rolled back as in the log when %s', async (_, cut) => {
    const open: string[] = [];
    await survivesAfter(async () => {
      const [old, committed, undone, young] = ['old', 'committed', 'undone', 'young'].map((name) => `${name}${values}`);
      open.push(`${old}`, `${young}`);
      await run(...xa(`${old}`), ...xa(`${committed}`), 'FLUSH LOCAL ENGINE LOGS', `XA COMMIT '${committed}'`);
      await run(...xa(`${undone}`), `XA ROLLBACK '${undone}'`, ...xa(`${young}`), ...inserts(5));
    }, cut);
    // The master that came back may be one that was restarted to log what it replicates.
    await run(...open.map((xid) => `XA COMMIT '${xid}'`));
    await survives(cut);
  });

  test('an XA PREPARE and an XA COMMIT that only the log has are executed', async () => {
    const statements = xa('flight');
    await run(...statements.slice(0, -1));
    await dieInFlight("XA PREPARE 'flight'");
    await dieInFlight("XA COMMIT 'flight'");
    expect(await node.one(`SELECT COUNT(*) FROM d.t WHERE v = ${values}`)).toBe('1');
    expect(await node.one('XA RECOVER')).toBe('');
  });

  const columns = (table: string): string =>
    `SELECT COUNT(*) FROM information_schema.columns WHERE table_schema = 'd' AND table_name = '${table}'`;
  const schemas = "SELECT COUNT(*) FROM information_schema.schemata WHERE schema_name = 'flight'";
  test.each([
    ['CREATE TABLE d.flight AS SELECT 1 AS a', 'SELECT COUNT(*) FROM d.flight', '1'],
    ['ALTER TABLE d.flight ADD b INT, ALGORITHM=COPY', columns('flight'), '2'],
    // These two are not atomic: they commit first and are logged afterwards.
    ['OPTIMIZE TABLE d.flight', 'SELECT COUNT(*) FROM d.flight', '1'],
    ['ANALYZE TABLE d.flight UPDATE HISTOGRAM ON a', 'SELECT COUNT(*) FROM information_schema.column_statistics', '1'],
    ['DROP TABLE d.flight', columns('flight'), '0'],
    ['CREATE DATABASE flight', schemas, '1'],
    ['DROP DATABASE flight', schemas, '0'],
  ])('%s is in the log and mysqld dies before the ack: it is executed', async (statement, query, wanted) => {
    await dieInFlight(statement);
    expect(await node.one(query)).toBe(wanted);
  });

  test('the GTID of a last statement that changed nothing is noted without further writes', async () => {
    await run('DROP TABLE IF EXISTS d.missing');
    await eventually(
      'every GTID is in the note',
      () => readFileSync(node.paths.noted, 'utf8').trim() === node.store.gtidSet,
    );
    await survives(BINLOG_KEPT);
  });

  test('a former master syncs again as a replica, and a power cut then leaves it its binlog and its server_uuid', async () => {
    // A mysqld that was restarted for XA transactions would be restarted again on its way to a replica.
    await survives(ALL_KEPT);
    await run(...inserts(30));
    const before = { content: await content(), uuid: await uuid(), pid: node.host.current()?.pid };
    node.store.electOther(2);
    await node.isReplica();
    expect([node.host.current()?.pid, await syncing()]).toEqual([before.pid, '1 2']);
    expect(existsSync(node.paths.unsynced)).toBe(false);
    await node.cutPower(BINLOG_KEPT);
    node.store.fenceByOther();
    await node.startAgent();
    await isMaster();
    expect({ content: await content(), uuid: await uuid() }).toEqual({ content: before.content, uuid: before.uuid });
  });

  test('a node that restarts with sync_master still discards its binlog if the unsynced marker exists', async () => {
    await survivesAfter(async () => {
      if (node.syncMaster) {
        node.syncMaster = false;
        await survives(ALL_KEPT);
      }
      await run(...inserts(60));
      node.syncMaster = true;
    }, BINLOG_KEPT);
    expect(await syncing()).toBe('1 1');
    expect(existsSync(node.paths.unsynced)).toBe(false);
  });

  test('a master that syncs, as those of earlier releases do, is adopted as it is and recovered from its binlog', async () => {
    node.syncMaster = true;
    await survives(ALL_KEPT);
    const before = { uuid: await uuid(), pid: node.host.current()?.pid };
    await node.stopAgent('abandon');
    node.syncMaster = false;
    await node.startAgent();
    await eventually('adopted', () => node.agent.report().servingWrites);
    await run(...inserts(30));
    expect([node.host.current()?.pid, await syncing()]).toEqual([before.pid, '1 1']);
    expect(await survives({ mercy: 'none', seed: 1 })).toBe(0);
    expect([await uuid(), await syncing()]).toEqual([before.uuid, '0 2']);
  });

  test.each([CUTS[0], CUTS[1]] as typeof CUTS)(
    'a lowered replica count commits a transaction that the log refuses, and then %s: the node does not serve',
    async (_, cut) => {
      replaceNodeAfterwards();
      await node.stopAgent('abandon');
      const release = await waiting(insert());
      node.store.electOther(2);
      release();
      const stopper = await node.admin();
      await stopper.query(WAIT_FOR_ONE_ACK);
      await stopper.end();
      node.host.signal(0, 'SIGTERM');
      await eventually('mysqld has ended', () => node.host.current() === null);
      await node.cutPower(cut);
      await node.startAgent();
      await eventually('failed', () => node.store.lastReport?.role === 'failed');
      expect(node.store.lastReport).toMatchObject({
        reason: expect.stringContaining('transactions that are not in the log'),
        servingReads: false,
      });
    },
  );

  test('without unsynced-binlog-is-discarded, mysqld counts transactions as executed whose rows it has lost', async () => {
    onTestFinished(switchOff('unsynced-binlog-is-discarded'));
    const rows = async (): Promise<number> => Number(await node.one('SELECT COUNT(*) FROM d.t'));
    for (let tries = 1; ; tries += 1) {
      await run(...inserts(60));
      const before = await rows();
      await cutAndRecover(BINLOG_KEPT);
      expect(await node.one('SELECT @@GLOBAL.gtid_executed')).toBe(node.store.gtidSet);
      if ((await rows()) < before) return;
      expect(tries, 'no cut took anything').toBeLessThan(TRIES_MAX);
    }
  });
});
