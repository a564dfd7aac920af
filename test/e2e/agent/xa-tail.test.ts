import { rmSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { GtidSet } from '../../../mysql/gtid/gtid-set.ts';
import { EXTRA } from '../../support/tier.ts';
import { eventually, promisedWithin } from '../../support/wait.ts';
import { TestNode } from './test-node.ts';

function defineCases(syncMaster: boolean): void {
  let node: TestNode;
  beforeAll(async () => {
    node = await TestNode.start({ syncMaster });
  });
  afterAll(async () => {
    await node?.[Symbol.asyncDispose]();
  });

  /** Until `release`, what sync appends is not accepted. */
  function holdAppends(): { release: () => void } {
    let open = (): void => {};
    node.store.log.gate = new Promise<void>((resolve) => {
      open = resolve;
    });
    return {
      release: () => {
        node.store.log.gate = null;
        open();
      },
    };
  }

  async function killedAndBack(): Promise<void> {
    node.kill9();
    const { epoch } = node.store.log.state;
    await promisedWithin(
      10_000,
      'epoch released',
      () => !node.store.log.state.open || node.store.log.state.epoch > epoch,
    );
  }

  const preparedNow = async (): Promise<number> => {
    const [rows] = await (await node.admin()).query('XA RECOVER');
    return (rows as unknown[]).length;
  };

  test('an XA PREPARE that waits for its ack leaves nothing behind after kill -9', async () => {
    await node.isMaster();
    const root = await node.root();
    for (const statement of ['CREATE DATABASE xa', 'CREATE TABLE xa.t (id INT PRIMARY KEY)'])
      await root.query(statement);
    const before = node.store.gtidSet;
    const appends = holdAppends();
    for (const statement of ["XA START 'x'", 'INSERT INTO xa.t VALUES (1)', "XA END 'x'"]) await root.query(statement);
    const waiting = node.hang(root, "XA PREPARE 'x'");
    await node.waiters(1);
    await killedAndBack();
    appends.release();
    await node.isMaster();
    expect(waiting.done).toBe(false);
    expect(await node.one('SELECT @@GLOBAL.gtid_executed')).toBe(before);
    expect(await preparedNow()).toBe(0);
    expect(await node.one('SELECT COUNT(*) FROM xa.t')).toBe('0');
  });

  test('a transaction whose XA COMMIT waits for its ack is still prepared after kill -9, and can be committed', async () => {
    const root = await node.root();
    for (const statement of ["XA START 'y'", 'INSERT INTO xa.t VALUES (2)', "XA END 'y'", "XA PREPARE 'y'"]) {
      await root.query(statement);
    }
    const before = node.store.gtidSet;
    const appends = holdAppends();
    const waiting = node.hang(await node.root(), "XA COMMIT 'y'");
    await node.waiters(1);
    await killedAndBack();
    appends.release();
    await node.isMaster();
    expect(waiting.done).toBe(false);
    expect(node.store.gtidSet).toBe(before);
    expect(await preparedNow()).toBe(1);
    expect(await node.one('SELECT COUNT(*) FROM xa.t')).toBe('0');
    await (await node.root()).query("XA COMMIT 'y'");
    expect(await preparedNow()).toBe(0);
    expect(await node.one('SELECT GROUP_CONCAT(id) FROM xa.t')).toBe('2');
  });

  /*
   * The same server follows its own log with an empty data directory. What it replicates is not in its own binlog, and
   * MySQL keeps the GTIDs of the XA PREPAREs only in memory.
   */
  test('a killed replica forgets its XA PREPAREs, and counts the resolved ones as executed again', async () => {
    const root = await node.root();
    await root.query("XA START 'z'");
    await root.query('INSERT INTO xa.t VALUES (3)');
    await root.query("XA END 'z'");
    await root.query("XA PREPARE 'z'");
    await node.stopAgent('shutdown');
    node.store.electOther(2);
    rmSync(node.paths.datadir, { recursive: true });
    await node.startAgent();
    await node.isReplica();
    const inLog = node.store.gtidSet;
    const caughtUp = (): Promise<unknown> =>
      eventually('all is executed', async () => (await node.one('SELECT @@GLOBAL.gtid_executed')) === inLog);
    await caughtUp();
    // InnoDB's persister writes them there a moment after the commit.
    const onDisk = (missing: number): Promise<unknown> =>
      eventually(`all but ${missing} GTIDs are in the table`, async () => {
        const there = await node.one('SELECT SUM(interval_end - interval_start + 1) FROM mysql.gtid_executed');
        return Number(there) === GtidSet.parse(inLog).count() - missing;
      });
    await onDisk(2); // XA PREPARE of 'y' and of 'z'
    node.kill9();
    await eventually(
      'filled in',
      () => node.said('closed holes in gtid_executed: mysqld has these transactions but did not list them').length > 0,
    );
    await node.isReplica();
    await caughtUp();
    expect(node.said('becomeReplica failed')).toEqual([]);
    expect(await preparedNow()).toBe(1);
    expect(await node.one('SELECT GROUP_CONCAT(id) FROM xa.t')).toBe('2');
    await onDisk(1);
  });
}

describe('XA transactions with sync_master = false', () => defineCases(false));
describe('XA transactions with sync_master = true', EXTRA, () => defineCases(true));
