// Chooses the indexes that a successor reads into its buffer pool. Page numbers differ between nodes, but indexes do not.

import { quotedName } from '../../../mysql/sql/quoted-name.ts';
import { CACHED_INDEXES, DESCRIBE_PROCEDURE } from '../../../mysqld/accounts/describe-procedure.ts';
import type { Query } from '../../../mysqld/mysqld-admin.ts';

/** Nobody can tell which part of an index the master holds, so an index is read whole or not at all. */
const CACHED_SHARE_MIN = 0.5;

/** `table` is InnoDB's name, such as `orders#p#p0` for a partition. */
export type HotIndex = Readonly<{ schema: string; table: string; index: string; pages: number; cachedPages: number }>;
export type WarmingPlan = Readonly<{
  indexes: readonly HotIndex[];
  pageBytes: number;
  leftOutPages: number;
  /** MySQL does not count the cached pages of partitions, so none is chosen. */
  hasPartitions: boolean;
}>;

type Size = Omit<HotIndex, 'cachedPages'>;

async function indexesOf(master: Query): Promise<readonly HotIndex[]> {
  const cached = new Map<string, number>();
  const sizes = new Map<string, Size>();
  for (const row of await master(`CALL mysql.${DESCRIBE_PROCEDURE}('${CACHED_INDEXES}')`)) {
    const facts = JSON.parse(String(row['facts'])) as Size | Readonly<{ index: string; cached: number }>;
    const key = JSON.stringify([row['name'], facts.index]);
    if ('cached' in facts) cached.set(key, facts.cached);
    else sizes.set(key, facts);
  }
  return [...sizes].map(([key, size]) => {
    const cachedPages = cached.get(key) ?? 0;
    // The statistics may be older than the table's last growth.
    return { ...size, cachedPages, pages: Math.max(size.pages, cachedPages, 1) };
  });
}

/** In a full pool, a scan replaces only the old part of the LRU list. A longer one would push out its own pages. */
async function roomOf(successor: Query): Promise<Readonly<{ pages: number; pageBytes: number }>> {
  const [free] = await successor("SHOW GLOBAL STATUS LIKE 'Innodb_buffer_pool_pages_free'");
  const [pool] = await successor(
    'SELECT @@innodb_page_size AS page, @@innodb_buffer_pool_size * @@innodb_old_blocks_pct DIV 100 AS old',
  );
  const pageBytes = Number(pool?.['page']);
  return { pages: Math.max(Number(free?.['Value']), Number(pool?.['old']) / pageBytes), pageBytes };
}

/** The indexes of which the master holds the largest share come first. */
export async function planWarming(master: Query, successor: Query): Promise<WarmingPlan> {
  const shareOf = ({ cachedPages, pages }: HotIndex): number => cachedPages / pages;
  const all = (await indexesOf(master)).toSorted((a, b) => shareOf(b) - shareOf(a) || a.pages - b.pages);
  const room = await roomOf(successor);
  const indexes: HotIndex[] = [];
  let [usedPages, leftOutPages] = [0, 0];
  for (const index of all) {
    if (shareOf(index) >= CACHED_SHARE_MIN && usedPages + index.pages <= room.pages) {
      indexes.push(index);
      usedPages += index.pages;
    } else leftOutPages += index.cachedPages;
  }
  return {
    indexes,
    pageBytes: room.pageBytes,
    leftOutPages,
    hasPartitions: all.some(({ table }) => /#p#/i.test(table)),
  };
}

/** COUNT(*) would not do, because InnoDB counts in the primary key whatever the hint says. */
export function scanSql({ schema, table, index }: HotIndex, timeoutMs: number): string {
  const hint = index === 'GEN_CLUST_INDEX' ? 'USE INDEX ()' : `FORCE INDEX (${quotedName(index)})`;
  const from = `${quotedName(schema)}.${quotedName(table)} ${hint}`;
  return `SELECT /*+ MAX_EXECUTION_TIME(${Math.ceil(timeoutMs)}) */ SUM(1) FROM ${from}`;
}
