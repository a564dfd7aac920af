/**
 * Splits an update in which one row's after image is another's before image, as when an upsert meets a row twice.
 *
 * In a table without a primary key, an applier follows such a chain on the row that it has just changed, without reading
 * that row again. It then silently loses the new values of TEXT, BLOB and JSON columns, and a FULLTEXT index crashes it.
 * The binlog does not say which tables have a primary key, and splitting costs those nothing.
 */
import { PhxError } from '../../../base/errors.ts';
import { EVENT_TYPE } from '../binlog-event.ts';
import { layoutOf, type Row, type RowLayout, rowsOf, type SplitRows, walkRows, withRows } from '../row-layout.ts';
import { typeOfEvent } from '../row-transaction.ts';
import { endsStatement, withStatementEnd } from '../rows-event.ts';

/** Returns events without a chain, or null if `event` has none. */
export function withoutChains(event: Buffer, map: Buffer | undefined): readonly Buffer[] | null {
  const type = typeOfEvent(event);
  if (map === undefined || (type !== EVENT_TYPE.UPDATE_ROWS && type !== EVENT_TYPE.PARTIAL_UPDATE_ROWS)) return null;
  const split = rowsWithStrings(event, map);
  // Only a table with a primary key has before images that lack columns. After images that do cannot be compared.
  if (split === null || split.rows.length < 2 || !split.isFull.before) return null;
  const parts = split.isFull.after ? unchained(split.rows) : split.rows.map((row) => [row]);
  if (parts.length === 1) return null;
  const events = parts.map((rows) => withRows(split.head, rows));
  return withStatementEnd(events, endsStatement(event));
}

/** Numbers come out right, and each further event would cost a scan of a table without an index. */
function rowsWithStrings(event: Buffer, map: Buffer): SplitRows | null {
  try {
    const layout = layoutOf(map);
    return layout.hasStrings && mayHaveChain(event, layout) ? rowsOf(event, layout) : null;
  } catch (error) {
    // An event that cannot be read here is left to mysqld.
    if (error instanceof PhxError) return null;
    throw error;
  }
}

/** Nearly no event has a chain, and this shows it without making an object or a string for each row. */
function mayHaveChain(event: Buffer, layout: RowLayout): boolean {
  const view = new DataView(event.buffer, event.byteOffset, event.length);
  const hashes = new Set<number>();
  let images = 0;
  const walked = walkRows(event, layout, (from, middle, to) => {
    hashes
      .add(hashOf(view, from, Math.min(middle, event.length)))
      .add(hashOf(view, middle, Math.min(to, event.length)));
    images += 2;
  });
  return walked !== null && (!walked.isFull.after || hashes.size < images);
}

/** A library's hash costs more for each call than this takes for a typical row. */
function hashOf(view: DataView, from: number, to: number): number {
  let hash = 0;
  let at = from;
  for (; at + 4 <= to; at += 4) hash = Math.imul(hash ^ (hash >>> 15) ^ view.getInt32(at, true), 0x9e37_79b1);
  for (; at < to; at += 1) hash = Math.imul(hash ^ (hash >>> 15) ^ view.getUint8(at), 0x9e37_79b1);
  return hash;
}

/** The applier meets the rows of an event in any order, so a chain may also run backwards. */
function unchained(rows: readonly Row[]): Row[][] {
  const parts: Row[][] = [[]];
  const [befores, afters] = [new Set<string>(), new Set<string>()];
  for (const row of rows) {
    const [before, after] = [row.before.toString('latin1'), row.after?.toString('latin1') ?? ''];
    if (afters.has(before) || befores.has(after)) {
      parts.push([]);
      befores.clear();
      afters.clear();
    }
    befores.add(before);
    afters.add(after);
    parts.at(-1)?.push(row);
  }
  return parts;
}
