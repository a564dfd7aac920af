// Tests the cache of table and view names.

import { expect, test } from 'vitest';
import type { MonoMs } from '../../../../base/brands.ts';
import type { BackendSession } from '../../../../proxy/split/connections/backend-session.ts';
import { Watermark } from '../../../../proxy/split/consistency/watermark.ts';
import { REACH, ViewCache } from '../../../../proxy/split/state/views.ts';

const TABLES = [{ schema: '', name: 'orders' }];
const readerAt = (now: number) => ({ user: 'app', database: 'shop', now: now as MonoMs, trusts: Watermark.NONE });

/** Returns a replica whose information_schema answers with this row. */
const replicaWith = (...row: string[]) =>
  ({ executed: Watermark.NONE, query: async () => ({ rows: [row] }) }) as unknown as BackendSession;

async function cacheWithTable() {
  const cache = new ViewCache(new Set());
  await cache.lookUp(TABLES, readerAt(0), replicaWith('BASE TABLE'));
  return cache;
}

test('a name counts as a table for one second after it was looked up', async () => {
  const cache = await cacheWithTable();
  const answers = [0, 999, 1000, 1001].map((now) => cache.known(TABLES, readerAt(now)));
  expect(answers).toEqual([REACH.ROWS, REACH.ROWS, null, null]);
});

test.each([
  ['select connection_id()', REACH.SESSION],
  ['select 1', null],
])('a name no longer counts as a table once a lookup finds the view "%s"', async (definition, known) => {
  const cache = await cacheWithTable();
  await cache.lookUp(TABLES, { ...readerAt(900), trusts: null }, replicaWith('VIEW', definition));
  expect(cache.known(TABLES, readerAt(901))).toBe(known);
});
