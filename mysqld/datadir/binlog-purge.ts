// Purges a running mysqld's binlogs before they expire.

import { GtidSet } from '../../mysql/gtid/gtid-set.ts';
import type { Query, Row } from '../mysqld-admin.ts';
import { sqlText } from '../sql-text.ts';

/** mysqld cannot begin a new file while it deletes old ones, so one statement deletes only this many. */
const FILES_MAX = 4;

export type BinlogPurge = Readonly<{
  query: Query;
  /** Returns the GTIDs of the log, or null if they are not known. */
  logged: () => string | null;
  /** Takes the sizes of the files, and returns how many of the oldest should go. */
  wanted: (fileBytes: readonly number[]) => number;
  /** The current file is closed if it is larger than this, so that it can go too. */
  openBytesMax: number;
}>;

/**
 * Returns the number of files that it has purged. A file may go when both the log and InnoDB have all of it on disk.
 * The next file begins with the GTIDs of all earlier ones, so those show whether sync could still need it.
 */
export async function purgeBinlogs({ query, logged, wanted, openBytesMax }: BinlogPurge): Promise<number> {
  const sizesOf = (rows: readonly Row[]): readonly number[] => rows.map((file) => Number(file['File_size']));
  let files = await query('SHOW BINARY LOGS');
  if ((sizesOf(files).at(-1) ?? 0) > openBytesMax) {
    await query('FLUSH LOCAL BINARY LOGS');
    files = await query('SHOW BINARY LOGS');
  }
  for (let count = Math.min(FILES_MAX, files.length - 1, wanted(sizesOf(files))); count > 0; count -= 1) {
    const kept = sqlText(String(files[count]?.['Log_name']));
    const events = await query(`SHOW BINLOG EVENTS IN ${kept} LIMIT 2`);
    const earlier = events.find((event) => event['Event_type'] === 'Previous_gtids')?.['Info'];
    const inLog = logged();
    if (earlier === undefined || inLog === null) return 0;
    if (!GtidSet.parse(String(earlier)).isSubsetOf(GtidSet.parse(inLog))) continue;
    await query('FLUSH LOCAL ENGINE LOGS');
    await query(`PURGE BINARY LOGS TO ${kept}`);
    return count;
  }
  return 0;
}
