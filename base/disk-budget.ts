/**
 * Decides how much of a disk the node's binlogs and its log may take. It does no I/O. The agent asks about the disk of
 * the data, and binlogsvr about that of the store, which may be the same.
 *
 * Binlogs give way first, because the log has all their transactions. No limit is a mere share of the disk, because a
 * large shared disk may stay nearly full for years.
 */
const MIB = 1024 ** 2;
const GIB = 1024 ** 3;

export type Space = Readonly<{ freeBytes: number; sizeBytes: number }>;

/** The log leaves this much free for a burst of writes, or half of its room if that is less. */
const HEADROOM_BYTES = GIB;
const LOG_SHARE_MAX = 0.85;
/** Binlogs are purged in whole files, so they begin to go two files before the log does. */
const BINLOG_LEAD_BYTES = 256 * MIB;
const FREE_BYTES_ENOUGH = 4 * GIB;
const LOW_BYTES_MIN = 256 * MIB;

const shareOf = (sizeBytes: number, share: number, least: number): number =>
  Math.max(least, Math.min(FREE_BYTES_ENOUGH, sizeBytes * share));

/** A store closes when its disk is full, and only an open store can purge. */
export function logBytesMax(logBytes: number, freeBytes: number): number {
  const room = logBytes + freeBytes;
  return Math.floor(Math.min(room * LOG_SHARE_MAX, Math.max(room / 2, room - HEADROOM_BYTES)));
}

/** Returns how many bytes of binlogs should go before they expire. */
export const binlogBytesToFree = ({ freeBytes, sizeBytes }: Space): number =>
  Math.max(0, shareOf(sizeBytes, 0.2, HEADROOM_BYTES + BINLOG_LEAD_BYTES) - freeBytes);

/** Returns how many of the oldest files should go. The last of `fileBytes` is the file that mysqld writes. */
export function binlogFilesToPurge(space: Space, fileBytes: readonly number[]): number {
  let [count, wanted] = [0, binlogBytesToFree(space)];
  for (; count < fileBytes.length - 1 && wanted > 0; count += 1) wanted -= fileBytes[count] ?? 0;
  return count;
}

/** Tells whether an operator should act. */
export const isLow = ({ freeBytes, sizeBytes }: Space): boolean =>
  freeBytes < Math.min(sizeBytes / 4, shareOf(sizeBytes, 0.1, LOW_BYTES_MIN));

/** Tells whether a node that starts should first delete what it can. */
export const isFull = (freeBytes: number): boolean => freeBytes < LOW_BYTES_MIN;
