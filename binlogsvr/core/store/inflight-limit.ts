/** Adapts the limit on binlog data in flight to the measured speed of the disk. */
import { MAX_IN_FLIGHT_BYTES } from '../paxos/bounds.ts';

/** A lower limit would not help, because a disk syncs this much about as fast as it syncs anything. */
export const FLIGHT_BYTES_MIN = 256 * 1024;
export const FLIGHT_BYTES_MAX = MAX_IN_FLIGHT_BYTES;
/** The target for the longest time that a lease renewal waits behind binlog data. */
export const QUEUE_MS = 100;
/** Smaller batches are not measured. Their duration reflects the fsync latency or a hiccup, not the throughput. */
const BULK_BYTES = 64 * 1024;
const RECENT_MAX = 8;

/** A synced write: the bytes of its values, and how long it took. */
export type SyncedBatch = Readonly<{ bytes: number; ms: number }>;
export type InflightLimit = Readonly<{ bytesMax: number; recent: readonly SyncedBatch[] }>;

export const FLIGHT_START: InflightLimit = { bytesMax: FLIGHT_BYTES_MAX, recent: [] };

/**
 * Computes how many bytes of binlog data may be in flight, so that the disk needs about QUEUE_MS to sync them. The
 * limit is the measured bytes per ms times QUEUE_MS, within the minimum and the maximum. Only the leader's own disk is
 * measured, on the assumption that the nodes of a cluster are alike. The function has no side effects.
 *
 * A batch is measured if it is a substantial part of the limit, or took long enough to delay a renewal. The limit
 * follows only significant changes. It drops at once but at most doubles, so that one fast batch cannot undo what slow
 * ones showed.
 */
export function afterBatch({ bytesMax, recent }: InflightLimit, batch: SyncedBatch): InflightLimit {
  const significant = batch.bytes >= BULK_BYTES && (batch.bytes * 4 >= bytesMax || batch.ms * 2 > QUEUE_MS);
  if (!significant) return { bytesMax, recent };
  const seen = [...recent, batch].slice(-RECENT_MAX);
  let bytes = 0;
  let ms = 0;
  for (const each of seen) {
    bytes += each.bytes;
    ms += each.ms;
  }
  const target = ms <= 0 ? FLIGHT_BYTES_MAX : Math.round((bytes / ms) * QUEUE_MS);
  return { bytesMax: follow(bytesMax, target), recent: seen };
}

function follow(bytesMax: number, target: number): number {
  if (target < bytesMax * 0.75) return Math.max(FLIGHT_BYTES_MIN, target);
  if (target > bytesMax * 1.5) return Math.min(FLIGHT_BYTES_MAX, target, bytesMax * 2);
  return bytesMax;
}
