// Checks where the engine puts rows, and what it answers to queries across shards.

import assert from 'node:assert/strict';
import type { LocalShards } from './local-shards.ts';
import { DATABASE, type Placement, ROWS, SHARDED, TABLES } from './shop.ts';
import { type Login, sql } from './sql.ts';

/** This database holds all rows in one MySQL, and the engine does not know it. */
const UNSHARDED = 'unsharded';
const PAGE_ROWS = 70;

const QUERIES: Readonly<Record<string, readonly string[]>> = {
  'a join on the keys, and with a copied table': [
    `SELECT o.id, o.amount, a.country_id, c.name FROM orders o JOIN accounts a ON a.id = o.account_id
       JOIN countries c ON c.id = a.country_id ORDER BY o.id`,
  ],
  'a join of rows on different shards': [
    'SELECT o.id, a.country_id FROM orders o JOIN accounts a ON a.id = o.seller_id ORDER BY o.id',
  ],
  'an aggregate': [
    'SELECT COUNT(*) AS n, SUM(amount) AS total, MIN(amount) AS least, AVG(amount) AS mean FROM orders',
    'SELECT seller_id, COUNT(*) AS n, SUM(amount) AS total FROM orders GROUP BY seller_id ORDER BY seller_id',
  ],
  'ordered paging': Array.from(
    { length: 9 },
    (_, page) => `SELECT id, amount FROM orders ORDER BY amount DESC, id LIMIT ${page * PAGE_ROWS}, ${PAGE_ROWS}`,
  ),
};

/** Loads the same rows into one more database, directly on the MySQL of the first shard. */
export async function loadUnsharded(local: LocalShards): Promise<void> {
  const root = await local.root(local.shards[0] as Placement);
  await sql(root, `CREATE DATABASE ${UNSHARDED}`, `USE ${UNSHARDED}`, ...TABLES, ...ROWS);
}

const unsharded = async (local: LocalShards): Promise<Login> => ({
  ...(await local.root(local.shards[0] as Placement)),
  database: UNSHARDED,
});

/** Reads each shard without the engine, and compares it with its part of the unsharded rows. */
export async function checkPlacement(local: LocalShards): Promise<void> {
  const whole = await unsharded(local);
  for (const shard of local.shards) {
    const direct = { ...(await local.root(shard)), database: DATABASE };
    const partOf = (key: string): string => `WHERE ${key} % ${shard.modulus} = ${shard.remainder}`;
    const parts = {
      'SELECT id, country_id FROM accounts': partOf(SHARDED.accounts),
      'SELECT * FROM orders': partOf(SHARDED.orders),
      'SELECT * FROM countries': '',
    };
    for (const [select, part] of Object.entries(parts)) {
      const expected = await sql(whole, `${select} ${part} ORDER BY id`);
      assert.notEqual(expected.length, 0, `No row of "${select}" belongs on shard ${shard.name}.`);
      assert.deepEqual(await sql(direct, `${select} ORDER BY id`), expected);
    }
  }
}

/** Returns the kinds of queries that were compared. */
export async function checkQueries(local: LocalShards): Promise<readonly string[]> {
  const whole = await unsharded(local);
  for (const query of Object.values(QUERIES).flat()) {
    const expected = await sql(whole, query);
    assert.notEqual(expected.length, 0, `This query finds nothing: ${query}`);
    assert.deepEqual(await sql(local.login, query), expected);
  }
  return Object.keys(QUERIES);
}

/** Outside a transaction the engine reads from a replica, and inside one from the master. */
export async function checkReads(local: LocalShards): Promise<void> {
  const read = 'SELECT id, @@super_read_only AS readonly FROM accounts WHERE id IN (1, 2) ORDER BY id';
  const answer = (readonly: number): readonly object[] => [1, 2].map((id) => ({ id, readonly }));
  assert.deepEqual(await sql(local.login, read), answer(1));
  assert.deepEqual(await sql(local.login, 'BEGIN', read), answer(0));
}
