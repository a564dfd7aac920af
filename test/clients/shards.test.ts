// Runs the shards example, and the procedures of docs/SCALING.md, with the real engine. They need Java and Maven.

import { randomInt } from 'node:crypto';
import { copyFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { addressText } from '../../base/text/wording.ts';
import { checkAccounts } from '../../examples/shards/check-failover.ts';
import { checkPlacement, checkQueries, loadUnsharded } from '../../examples/shards/check-queries.ts';
import { LocalShards, phxsql } from '../../examples/shards/local-shards.ts';
import { ACCOUNTS, type Placement, SHARDED } from '../../examples/shards/shop.ts';
import { connect, sql } from '../../examples/shards/sql.ts';
import { Transfers } from '../../examples/shards/transfers.ts';
import { authorityOf } from '../e2e/standby/site.ts';
import { runToEnd, TestCluster } from '../support/cluster.ts';
import { eventually } from '../support/wait.ts';

const SHORT = process.env['PHXSQL_CLIENTS'] === 'short';
const TEST_MS_MAX = 900_000;
const EXAMPLE = join(import.meta.dirname, '../../examples/shards/main.ts');

/** Reserves the ports of three clusters. */
const nextOffset = (): number => Math.min(...[1, 2, 3].map(() => TestCluster.nextOffset()));

test.skipIf(SHORT)('the example passes its own check', { timeout: TEST_MS_MAX }, async () => {
  const args = [EXAMPLE, '--check', '--port-offset', String(nextOffset())];
  expect(await runToEnd(process.execPath, args, TEST_MS_MAX)).toContain('All checks passed.');
});

describe.skipIf(SHORT)('two shards behind the engine', { timeout: TEST_MS_MAX }, () => {
  let local: LocalShards;
  beforeAll(async () => {
    local = new LocalShards(['a', 'b'], nextOffset());
    await local.start();
    await loadUnsharded(local);
  }, TEST_MS_MAX);
  afterAll(() => local?.[Symbol.asyncDispose]());

  /** Runs `work` while clients transfer money between even and odd accounts. */
  async function duringTransfers(work: (transfers: Transfers) => Promise<void>): Promise<Transfers> {
    const even = (): number => 2 * randomInt(1, ACCOUNTS / 2 + 1);
    const transfers = new Transfers(local.login, 2, () => [even(), even() - 1]);
    try {
      await transfers.untilMore(10);
      await work(transfers);
    } finally {
      await transfers.stop();
    }
    return transfers;
  }

  const preparedOn = async (shard: Placement): Promise<number> =>
    (await sql(await local.root(shard), 'XA RECOVER')).length;

  test('values pass through the engine unchanged, and a prepared statement finds its shard', async () => {
    const columns = 'id INT PRIMARY KEY, flag TINYINT(1), year YEAR, at DATETIME(3), stamp TIMESTAMP';
    const values = "1, 5, 2020, '2020-01-02 03:04:05.678', '2020-01-02 03:04:05'";
    await sql(local.login, `CREATE TABLE kinds (${columns})`, `INSERT INTO kinds VALUES (${values})`);
    await local.caughtUp();
    const [at, stamp] = [new Date('2020-01-02T03:04:05.678'), new Date('2020-01-02T03:04:05')];
    for (const before of [[], ['BEGIN']]) {
      const rows = await sql(local.login, ...before, 'SELECT * FROM kinds');
      expect(rows).toEqual([{ id: 1, flag: 5, year: 2020, at, stamp }]);
    }
    const session = await connect(local.login);
    const [rows] = await session.execute('SELECT id FROM accounts WHERE id = ?', [3]).finally(() => session.destroy());
    expect(rows).toEqual([{ id: 3 }]);
  });

  test('an engine that was killed ends its prepared transactions when it runs again', async () => {
    const [a, b] = local.shards as [Placement, Placement];
    const blocker = await connect(await local.root(b));
    const transfers = await duringTransfers(async () => {
      // This holds up the XA statements on shard b, so that transactions stay between their two phases.
      await eventually('a transaction stays prepared', async () => {
        await blocker.query('UNLOCK TABLES');
        await blocker.query('FLUSH LOCAL TABLES WITH READ LOCK');
        return (await preparedOn(b)) > 0;
      });
      await local.stopEngine();
      // A statement that waits for the lock does not notice that its client is gone, and would still commit.
      const direct = { ...local.login, port: (await local.root(b)).port };
      await eventually("the engine's sessions have ended", async () => {
        const others = await sql(direct, 'SELECT ID FROM information_schema.PROCESSLIST WHERE ID <> CONNECTION_ID()');
        await sql(direct, ...others.map(({ ID }) => `KILL ${ID}`));
        return others.length === 0;
      });
    }).finally(() => blocker.destroy());
    expect(await preparedOn(b)).toBeGreaterThan(0);
    await local.restartEngine([a, b]);
    await checkAccounts(local, [...transfers.acknowledged.keys()]);
  });

  test('a shard is split with a standby cluster, and no row is lost or doubled', async () => {
    const [a, whole] = local.shards as [Placement, Placement];
    const b = { ...whole, modulus: 4, remainder: 1 };
    const c = { name: 'c', dir: join(local.home, 'c'), modulus: 4, remainder: 3 };

    // No transfers run yet, because a copy that holds a prepared XA transaction is refused.
    const source = `phxsql://${(await local.status(b)).nodes.map(({ rw }) => addressText(rw)).join(',')}${authorityOf(b)}`;
    const secret = join(b.dir, 'cluster.secret');
    await phxsql('init', '--follow', source, '--password-file', secret, '--dir', c.dir, ...local.portFlag(2));
    // The copy has the accounts of its source, root included.
    copyFileSync(join(b.dir, 'root.password'), join(c.dir, 'root.password'));
    const before = await duringTransfers(async (transfers) => {
      await local.startCluster(c.dir);
      await phxsql('member', 'add', '--dir', c.dir);
      await transfers.untilMore(10);
    });
    expect(before.errors).toEqual([]);

    await eventually('nothing is prepared', async () => (await preparedOn(a)) + (await preparedOn(b)) === 0);
    await local.stopEngine();
    await phxsql('promote', '--dir', c.dir);
    await sql(await local.root(c), `DROP TABLE IF EXISTS ${local.login.database}.kinds`);
    await local.restartEngine([a, b, c]);

    // A statement that names one key is right from now on. Others see the rows of the old shard twice, because the
    // engine sends a list of keys whole to each shard that has one of them.
    await local.caughtUp();
    for (const id of [1, 2, 3]) {
      expect(await sql(local.login, `SELECT id FROM accounts WHERE id = ${id}`)).toEqual([{ id }]);
    }
    const several = 'SELECT id FROM accounts WHERE id IN (1, 2, 3) ORDER BY id';
    expect(await sql(local.login, several)).toHaveLength(5);
    expect(await sql(local.login, 'SELECT COUNT(*) AS n FROM accounts')).toEqual([{ n: ACCOUNTS * 1.5 }]);
    const after = await duringTransfers(async () => {
      for (const shard of [b, c]) await deleteOtherHalf(shard);
    });
    expect(after.errors).toEqual([]);
    await local.caughtUp();
    expect(await sql(local.login, several)).toHaveLength(3);

    await checkAccounts(local, [...before.acknowledged.keys(), ...after.acknowledged.keys()]);
    await checkPlacement(local);
    await checkQueries(local);
    expect(await phxsql('shards', 'status', local.file)).toContain('Writes work on 3 of 3 shards.');
  });

  /** READ COMMITTED keeps the scan from locking the rows that stay. */
  async function deleteOtherHalf(shard: Placement): Promise<void> {
    const { port } = await local.root(shard);
    const session = await connect({ ...local.login, port });
    try {
      await session.query('SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED');
      for (const [table, key] of Object.entries(SHARDED)) {
        const batch = `DELETE FROM ${table} WHERE ${key} % ${shard.modulus} <> ${shard.remainder} LIMIT 100`;
        await eventually(`${table} has only its own rows`, async () => {
          const [result] = await session.query(batch);
          return 'affectedRows' in result && result.affectedRows === 0;
        });
      }
    } finally {
      session.destroy();
    }
  }
});
