import { expect, test } from 'vitest';
import type { MonoMs } from '../../../../base/brands.ts';
import type { BackendSession } from '../../../../proxy/split/backend.ts';
import { REACH, ViewCache } from '../../../../proxy/split/views.ts';
import { Watermark } from '../../../../proxy/split/watermark.ts';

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

test('only one of many sessions looks a table up again before its entry expires', async () => {
  const cache = await cacheWithTable();
  const lookups = [];
  for (let now = 0; now < 3000; now += 100) {
    const answers = Array.from({ length: 64 }, () => cache.knownOrRefresh(TABLES, readerAt(now)));
    for (const _ of answers.filter((answer) => answer === null)) {
      lookups.push(now);
      await cache.lookUp(TABLES, readerAt(now), replicaWith('BASE TABLE'));
    }
  }
  expect(lookups).toEqual([800, 1600, 2400]);
});

test('an entry expires after a second even if its refresh never ends', async () => {
  const cache = await cacheWithTable();
  const answers = [900, 999, 1000, 1001].map((now) => cache.knownOrRefresh(TABLES, readerAt(now)));
  expect(answers).toEqual([null, REACH.ROWS, null, null]);
});

test('a statement that cannot look a table up is not asked to refresh it', async () => {
  const cache = await cacheWithTable();
  expect(cache.known(TABLES, readerAt(900))).toBe(REACH.ROWS);
  expect(cache.knownOrRefresh(TABLES, readerAt(900))).toBeNull();
});

test.each([
  ['select connection_id()', REACH.SESSION],
  ['select 1', null],
])('a name no longer counts as a table once a refresh finds the view "%s"', async (definition, known) => {
  const cache = await cacheWithTable();
  await cache.lookUp(TABLES, readerAt(900), replicaWith('VIEW', definition));
  expect(cache.known(TABLES, readerAt(901))).toBe(known);
});
