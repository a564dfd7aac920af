/**
 * Reads the table shop.products through a Redis cache. Applications write to MySQL as usual and never touch the cache:
 * invalidator.ts does that from the log. A read may miss a write for as long as the invalidator lags behind it.
 */
import type { Pool, RowDataPacket } from 'mysql2/promise';
import type { CacheStore } from './cache-store.ts';

export type Product = Readonly<{ id: number; name: string; price: number }>;

const CATCH_UP_SECONDS = 10;

/** `pool` leads to the read-write port or the read-only port. The result is null if there is no such product. */
export async function getProduct(store: CacheStore, pool: Pool, id: number): Promise<Product | null> {
  const found = await store.lookUp(id);
  if (found.kind === 'absent') return null;
  if (found.kind === 'hit') return JSON.parse(found.json);
  const position = found.kind === 'miss' ? found.position : '';
  const [row = null] = await queryAt(pool, position, 'SELECT id, name, price FROM shop.products WHERE id = ?', [id]);
  if (found.kind === 'miss') await store.fill(id, found.lease, JSON.stringify(row));
  return row as Product | null;
}

/**
 * Runs a query on a server that has executed the GTID set `position`. The log has a transaction a moment before any
 * mysqld shows it, the master included. Without the wait, an old row could be cached after its invalidation.
 */
export async function queryAt(pool: Pool, position: string, sql: string, values: unknown[]): Promise<RowDataPacket[]> {
  const connection = await pool.getConnection();
  try {
    const wait = 'SELECT WAIT_FOR_EXECUTED_GTID_SET(?, ?) AS timedOut';
    const [[waited]] = await connection.query<RowDataPacket[]>(wait, [position, CATCH_UP_SECONDS]);
    if (waited?.['timedOut'] !== 0) throw new Error(`MySQL has not caught up within ${CATCH_UP_SECONDS} s.`);
    const [rows] = await connection.query<RowDataPacket[]>(sql, values);
    return rows;
  } finally {
    connection.release();
  }
}
