import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { StrayMysqld } from '../../support/faults/stray-mysqld.ts';
import { EXTRA } from '../../support/tier.ts';
import { eventually, promisedWithin } from '../../support/wait.ts';
import { SECRET, TestNode } from './test-node.ts';

const uuidOf = (node: TestNode): string => readFileSync(node.paths.autoCnf, 'utf8').trim();
const executed = (node: TestNode): Promise<string> => node.one('SELECT @@GLOBAL.gtid_executed');

/** Each test leaves the node as the master, open for writes. */
function defineCases(syncMaster: boolean): void {
  let node: TestNode;

  /** Makes the log accept no more appends, so that commits wait. */
  const stall = (): (() => void) => {
    let open = (): void => {};
    node.store.log.gate = new Promise<void>((resolve) => {
      open = resolve;
    });
    return () => {
      node.store.log.gate = null;
      open();
    };
  };

  beforeAll(async () => {
    node = await TestNode.start({ syncMaster });
  });
  afterAll(async () => {
    await node?.[Symbol.asyncDispose]();
  });

  test('bootstraps a cluster: creates the data directory, the first log entry, a master and the root account', async () => {
    await node.isMaster();
    expect(node.store.calls.slice(0, 2)).toEqual(['baseline', 'campaign']);
    const root = await node.root();
    await root.query('CREATE DATABASE bank');
    await root.query('CREATE TABLE bank.t (id INT PRIMARY KEY, v VARCHAR(40))');
    await root.query("INSERT INTO bank.t VALUES (1, 'acked')");
    expect(await executed(node)).toBe(node.store.gtidSet);
  });

  test('root can manage data and accounts, but cannot bypass the log', async () => {
    const root = await node.root();
    await root.query("CREATE USER app@'%' IDENTIFIED BY 'app'");
    await root.query("GRANT SELECT, INSERT ON bank.* TO app@'%'");
    await root.query('CREATE TRIGGER bank.tr BEFORE INSERT ON bank.t FOR EACH ROW SET NEW.v = NEW.v');
    await root.query('FLUSH TABLES');
    for (const statement of [
      'SET SESSION sql_log_bin = 0',
      'SET GLOBAL super_read_only = OFF',
      'SET GLOBAL rpl_semi_sync_source_enabled = OFF',
      'SET PERSIST_ONLY rpl_semi_sync_source_enabled = OFF',
      'RESET BINARY LOGS AND GTIDS',
      'FLUSH BINARY LOGS',
      'PURGE BINARY LOGS TO "binlog.000001"',
      'SHUTDOWN',
      'RESTART',
      'STOP REPLICA',
      "SET gtid_next = '00000000-0000-0000-0000-000000000001:1'",
      "ALTER USER phxsql_agent@localhost IDENTIFIED BY 'mine'",
      'DROP USER phxsql_sync@localhost',
      'GRANT SUPER ON *.* TO root',
      'GRANT REPLICATION SLAVE ON *.* TO app',
      'UNINSTALL PLUGIN rpl_semi_sync_source',
      'BINLOG "x"',
    ]) {
      await expect(root.query(statement), statement).rejects.toThrow(/denied|privilege|not allowed|need|permanent/i);
    }
  });

  test('after kill -9 with waiting commits, their rows and DDL are truncated and their GTIDs are not reused', async () => {
    const before = { uuid: uuidOf(node), set: node.store.gtidSet, epoch: node.store.log.state.epoch };
    const [one, two] = [await node.root(), await node.root()];
    const release = stall();
    const waiting = [
      node.hang(one, "INSERT INTO bank.t VALUES (2, 'never acked')"),
      node.hang(two, 'CREATE TABLE bank.never (id INT)'),
    ];
    await node.waiters(1);
    const began = performance.now();
    node.kill9();
    await promisedWithin(
      5_000,
      'epoch released',
      () => !node.store.log.state.open || node.store.log.state.epoch > before.epoch,
    );
    const releasedMs = performance.now() - began;
    release();
    await node.isMaster();
    expect(waiting.map(({ done }) => done)).toEqual([false, false]);
    expect(node.store.gtidSet).toBe(before.set);
    expect(await executed(node)).toBe(before.set);
    expect(await node.one('SELECT GROUP_CONCAT(id) FROM bank.t')).toBe('1');
    expect(await node.one("SELECT COUNT(*) FROM information_schema.tables WHERE table_name = 'never'")).toBe('0');
    expect(uuidOf(node)).not.toBe(before.uuid);
    expect(node.said('truncated the binlog')).toHaveLength(1);
    expect(releasedMs).toBeLessThan(1_000);
    const root = await node.root();
    await root.query("INSERT INTO bank.t VALUES (2, 'acked')");
    expect(await executed(node)).toBe(node.store.gtidSet);
  });

  test('after kill -9 with no waiting commit, nothing is truncated, and the server_uuid stays if the binlog does', async () => {
    const before = { uuid: uuidOf(node), set: node.store.gtidSet, cuts: node.said('truncated the binlog').length };
    node.kill9();
    await eventually('mysqld died', () => node.store.lastReport?.role !== 'master');
    await node.isMaster();
    expect(uuidOf(node) === before.uuid).toBe(syncMaster);
    expect(node.said('discarded the binlog of a master that did not sync it').length === 0).toBe(syncMaster);
    expect(await executed(node)).toBe(before.set);
    expect(node.said('truncated the binlog')).toHaveLength(before.cuts);
  });

  test('mysqld starts even if the pid in its socket lock file now belongs to another process', async () => {
    // This happens after a container restarts, because its pids begin again at 1.
    writeFileSync(`${node.paths.socket}.lock`, `${process.ppid}\n`);
    node.kill9();
    await eventually('mysqld died', () => node.store.lastReport?.role !== 'master');
    await node.isMaster();
  });

  test('a node whose log is merely behind asks a majority before it truncates the binlog', async () => {
    const before = { set: node.store.gtidSet, cuts: node.said('truncated the binlog').length };
    const root = await node.root();
    await root.query("INSERT INTO bank.t VALUES (3, 'acked')");
    node.store.behind = true;
    node.store.quorum = false;
    const starts = node.host.starts;
    node.kill9();
    await eventually('waiting for a majority', () => node.store.lastReport?.reason.includes('waiting for a majority'));
    expect(node.host.current()).toBeNull();
    expect(node.host.starts).toBe(starts);
    node.store.quorum = true;
    await node.isMaster();
    expect(node.said('truncated the binlog')).toHaveLength(before.cuts);
    expect(node.store.gtidSet).not.toBe(before.set);
    expect(await node.one('SELECT GROUP_CONCAT(id) FROM bank.t')).toBe('1,2,3');
  });

  test('an unacknowledged tail that spans a rotation is truncated in both files', async () => {
    const before = { uuid: uuidOf(node), set: node.store.gtidSet };
    const [root, admin] = [await node.root(), await node.admin()];
    const release = stall();
    node.hang(root, 'FLUSH STATUS'); // no XID: rotation does not wait for it
    await node.waiters(1);
    await admin.query('FLUSH BINARY LOGS');
    const second = await node.root();
    node.hang(second, "INSERT INTO bank.t VALUES (9, 'never acked')");
    await node.waiters(2);
    node.kill9();
    await promisedWithin(5_000, 'epoch released', () => node.store.calls.at(-1) !== 'renew');
    release();
    await node.isMaster();
    expect(await executed(node)).toBe(before.set);
    expect(uuidOf(node)).not.toBe(before.uuid);
    const lines = node.said('truncated the binlog');
    expect(lines.at(-1)?.fields['transactions']).toBe(2);
    expect(lines.at(-1)?.fields['dropped']).toHaveLength(1);
  });

  test('a master that has to be killed during its demotion records the timeline of the failover', async () => {
    const accounts = () => node.store.lastReport?.turns?.filter(({ side }) => side === 'former') ?? [];
    const before = accounts().at(-1)?.epoch ?? 0;
    // A promotion goes on after writes have opened. A freeze at that time ends in a kill without a demotion.
    await eventually('the end of the promotion', () =>
      node.said('promoted').some(({ fields }) => fields['epoch'] === node.store.log.state.epoch),
    );
    process.kill(node.host.current()!.pid, 'SIGSTOP');
    node.store.electOther(2);
    await node.isReplica();
    expect(node.said('recovering').at(-1)?.fields['reason']).toBe('the demotion was interrupted');
    expect(accounts().filter(({ epoch }) => epoch > before)).toMatchObject([
      { kind: 'failover', marks: [{ name: 'trouble began', ms: 0 }, { name: 'detected' }] },
    ]);
    node.store.takeoverDue = true;
    await node.isMaster();
    node.store.takeoverDue = false;
  });

  test('when another node becomes master, this one is demoted without a restart and can be promoted again', async () => {
    const pid = node.host.current()?.pid;
    const session = await node.root();
    node.store.electOther(2);
    await node.isReplica();
    expect(node.host.current()?.pid).toBe(pid);
    await expect(session.query('SELECT 1')).rejects.toThrow();
    const reader = await node.root();
    await expect(reader.query("INSERT INTO bank.t VALUES (5, 'x')")).rejects.toThrow(/read-only/);
    expect(await node.one('SELECT @@GLOBAL.innodb_flush_log_at_trx_commit')).toBe('2');
    expect(await node.one('SELECT @@GLOBAL.sync_binlog')).toBe('1');
    expect(existsSync(node.paths.unsynced)).toBe(false);
    const report = node.store.lastReport;
    expect([report?.servingWrites, report?.attachEpoch, report?.ioRunning]).toEqual([false, 0, true]);
    node.store.takeoverDue = true;
    await node.isMaster();
    node.store.takeoverDue = false;
    expect(node.store.calls).toContain('fence');
    expect(await node.one('SELECT @@GLOBAL.innodb_flush_log_at_trx_commit')).toBe(syncMaster ? '1' : '2');
    expect(await node.one('SELECT @@GLOBAL.sync_binlog')).toBe(syncMaster ? '1' : '0');
    expect(existsSync(node.paths.unsynced)).toBe(!syncMaster);
    await expect(reader.query('SELECT 1'), 'sessions of the read-only time end').rejects.toThrow();
  });

  test('when another node becomes master while commits wait, mysqld is killed and its binlog is truncated', async () => {
    const before = { pid: node.host.current()?.pid, set: node.store.gtidSet };
    const root = await node.root();
    const release = stall();
    const waiting = node.hang(root, "INSERT INTO bank.t VALUES (6, 'never acked')");
    await node.waiters(1);
    node.store.electOther(2);
    release();
    await promisedWithin(10_000, 'killed', () => node.host.current()?.pid !== before.pid);
    await node.isReplica();
    expect(waiting.done).toBe(false);
    expect(await executed(node)).toBe(before.set);
    node.store.fenceByOther();
    await node.isMaster();
  });

  test('a statement that freezes a replica is reported, killed and truncated from the binlog', async () => {
    node.store.electOther(2);
    await node.isReplica();
    const before = node.store.gtidSet;
    const pid = node.host.current()?.pid;
    const root = await node.root();
    node.hang(root, 'FLUSH STATUS');
    await promisedWithin(10_000, 'killed', () => node.host.current()?.pid !== pid);
    await node.isReplica();
    const [line] = node.said('this statement waits for an ack and will be rolled back');
    expect(line?.fields).toMatchObject({ user: 'root', statement: 'FLUSH STATUS' });
    expect(await executed(node)).toBe(before);
    node.store.fenceByOther();
    await node.isMaster();
  });

  test('a restarted agent adopts its mysqld, which stays master of its epoch', async () => {
    const before = { pid: node.host.current()?.pid, epoch: node.store.log.state.epoch };
    const session = await node.root();
    await node.stopAgent('abandon');
    await session.query("INSERT INTO bank.t VALUES (7, 'acked while no agent ran')");
    await node.startAgent();
    await eventually('adopted', () => node.agent.report().servingWrites);
    await session.query("INSERT INTO bank.t VALUES (8, 'acked')");
    expect(node.host.current()?.pid).toBe(before.pid);
    expect(node.store.log.state.epoch).toBe(before.epoch);
  });

  test('an agent that restarts after its epoch has ended does not keep the writable mysqld', async () => {
    const pid = node.host.current()?.pid;
    await node.stopAgent('abandon');
    node.store.electOther(2);
    await node.startAgent();
    await promisedWithin(10_000, 'killed', () => node.host.current()?.pid !== pid);
    await node.isReplica();
    node.store.fenceByOther();
    await node.isMaster();
  });

  test('an orphaned mysqld that runs on the data when the agent starts is ended before its binlog is truncated', async () => {
    const before = { set: node.store.gtidSet, cuts: node.said('truncated the binlog').length };
    await node.stopAgent('abandon');
    node.kill9();
    await eventually('reaped', () => node.host.current() === null);
    const { epoch } = node.store.log.state;
    const orphan = StrayMysqld.start(node.paths, SECRET);
    onTestFinished(() => orphan.kill());
    const release = stall();
    await orphan.write("INSERT INTO bank.t VALUES (9, 'never acked')");
    await node.startAgent();
    await promisedWithin(20_000, 'the orphan is gone', () => orphan.ended);
    // sync has read the insert from the orphan, and the log would accept it for as long as the epoch is open.
    await promisedWithin(
      20_000,
      'the epoch is over',
      () => !node.store.log.state.open || node.store.log.state.epoch > epoch,
    );
    release();
    await node.isMaster();
    expect(node.said('killing mysqld').at(-1)?.fields).toEqual({ mysqld: orphan.pid, orphan: true });
    expect(node.said('truncated the binlog')).toHaveLength(before.cuts + 1);
    expect(await executed(node)).toBe(before.set);
    expect(await node.one('SELECT COUNT(*) FROM bank.t WHERE id = 9')).toBe('0');
  });

  test('changing a pinned setting takes the node out of service, and the setting is restored', async () => {
    const pid = node.host.current()?.pid;
    const admin = await node.admin();
    node.hang(admin, 'SET GLOBAL rpl_semi_sync_source_timeout = 100');
    await promisedWithin(10_000, 'killed', () => node.host.current()?.pid !== pid);
    expect(node.store.reports.some(({ reason }) => reason.includes('rpl_semi_sync_source_timeout is 100'))).toBe(true);
    await node.isMaster();
    expect(await node.one('SELECT @@GLOBAL.rpl_semi_sync_source_timeout')).toBe('1000000000000000000');
  });

  test('a node that wins an election too late steps down', async () => {
    node.store.electOther(2);
    await node.isReplica();
    const { epoch } = node.store.log.state;
    node.store.fenceByOther();
    node.store.calls.length = 0;
    // This mysqld did not campaign for the election. A late proposal of another leader can have that effect.
    node.store.say({
      kind: 'elect',
      node: node.address.id,
      basedOnEpoch: epoch,
      executedUpTo: node.store.log.state.appliedIndex,
    });
    await promisedWithin(
      10_000,
      'released',
      () => node.store.calls.includes('release') && node.store.log.state.epoch > epoch,
    );
    await node.isMaster();
  });

  test('a clean stop gives up the epoch and lets mysqld exit by itself, and the node comes back', async () => {
    const before = node.store.gtidSet;
    const uuid = uuidOf(node);
    await node.stopAgent('shutdown');
    expect(node.store.log.state.open).toBe(false);
    expect(node.host.current()).toBeNull();
    expect(node.host.exits.at(-1)).toMatchObject({ code: 0, signal: null });
    expect(node.store.lastReport?.role).toBe('stopped');
    await node.startAgent();
    await node.isMaster();
    expect(await executed(node)).toBe(before);
    expect(uuidOf(node)).toBe(uuid);
  });

  test('a clean stop with waiting commits uses SIGKILL, and those commits are gone afterwards', async () => {
    const before = node.store.gtidSet;
    const root = await node.root();
    const release = stall();
    node.hang(root, "INSERT INTO bank.t VALUES (10, 'never acked')");
    await node.waiters(1);
    await node.stopAgent('shutdown');
    expect(node.host.exits.at(-1)).toMatchObject({ signal: 'SIGKILL' });
    release();
    await node.startAgent();
    await node.isMaster();
    expect(await executed(node)).toBe(before);
  });

  test('a node with transactions that are not in the log names them, and serves nothing', async () => {
    node.store.electOther(2);
    await node.isReplica();
    await node.stopAgent('shutdown');
    await node.startAgent();
    await node.isReplica();
    const admin = await node.admin();
    // The orphan's start has marked this node, and a marked node would drop such a GTID.
    rmSync(node.paths.unlogged, { force: true });
    await admin.query("SET GLOBAL gtid_purged = '+00000000-0000-0000-0000-0000000000ee:7'");
    await eventually('failed', () => node.store.lastReport?.role === 'failed');
    expect(node.store.lastReport?.reason).toContain('00000000-0000-0000-0000-0000000000ee:7');
    expect(node.store.lastReport?.servingReads).toBe(false);
  });
}

describe('an agent with a real mysqld and sync_master = false', () => defineCases(false));
describe('an agent with a real mysqld and sync_master = true', EXTRA, () => defineCases(true));
