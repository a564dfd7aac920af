// Reads into one server's buffer pool the indexes that another server holds in its own.

import { systemClock } from '../../../base/system/system-clock.ts';
import { countOf, durationText } from '../../../base/text/wording.ts';
import type { Query } from '../../../mysqld/mysqld-admin.ts';
import { sqlErrno } from '../../../mysqld/mysqld-admin.ts';
import { planWarming, scanSql } from './hot-indexes.ts';

const PROGRESS_MS = 5_000;
/** Small indexes share a round trip, because there may be thousands and the node may be far away. */
const BATCH_INDEXES_MAX = 50;
const BATCH_PAGES_MAX = 1_000;

/** Stops after `timeoutMs`. An index that cannot be read, as after a DROP, is passed over. */
export async function warmPool(
  master: Query,
  successor: Query,
  timeoutMs: number,
  progress: (line: string) => void,
): Promise<void> {
  const began = systemClock.now();
  const leftMs = (): number => began + timeoutMs - systemClock.now();
  const { indexes, pageBytes, leftOutPages, hasPartitions } = await planWarming(master, successor);
  const sizeOf = (pages: number): string => `${((pages * pageBytes) / 2 ** 20).toFixed(1)} MiB`;
  const pagesOf = (some: typeof indexes): number => some.reduce((sum, { pages }) => sum + pages, 0);
  const total = sizeOf(pagesOf(indexes));
  progress(`Reading ${countOf(indexes.length, 'index', 'indexes')} with ${total}.`);
  if (leftOutPages > 0)
    progress(
      `The master caches another ${sizeOf(leftOutPages)}, in indexes that it holds only in part or that do not fit.`,
    );
  if (hasPartitions) progress('Partitioned tables are left out, because MySQL does not count their cached pages.');
  let readPages = 0;
  const read = async (batch: typeof indexes): Promise<void> => {
    const ms = leftMs();
    if (ms <= 0) return;
    try {
      await successor(batch.map((index) => scanSql(index, ms)).join(';'));
      readPages += pagesOf(batch);
    } catch (error) {
      if (sqlErrno(error) === null) throw error;
      for (const index of batch.length > 1 ? batch : []) await read([index]);
    }
  };
  const tell = (): void =>
    progress(`Read ${sizeOf(readPages)} of ${total} in ${durationText(systemClock.now() - began)}.`);
  using _ticker = setInterval(tell, PROGRESS_MS);
  for (let from = 0, to = 1; to <= indexes.length; to += 1) {
    const batch = indexes.slice(from, to);
    if (to < indexes.length && batch.length < BATCH_INDEXES_MAX && pagesOf(batch) < BATCH_PAGES_MAX) continue;
    await read(batch);
    from = to;
  }
  tell();
  if (leftMs() <= 0) progress('The time for warming is over, so the rest stays cold.');
}
