// Decides whether the master is healthy enough to renew its lease.

import { COMMIT_STALL_MS_MAX, DISK_BUSY_MS_MAX, HEALTH_AGE_MS_MAX } from '../../base/timing.ts';
import type { View } from '../../proto/binlogsvr-types.ts';
import { oversizedRowFault } from '../../proto/oversized-row.ts';
import type { MysqldWatch } from '../mysqld/mysqld-watch.ts';
import type { DiskProbe } from './disk-probe.ts';

/** A renewal that is asked for this long after commits began to wait comes after their appends in the log. */
const APPENDED_MS = 1_000;

export type Health = Readonly<{
  /** The time since mysqld last answered a read. */
  silentMs: number;
  /** The time since a block was last synced in the data directory. `diskError` is the last attempt's error. */
  diskMs: number;
  diskError: string;
  /** The time since the disk was last seen writing anything. */
  diskWritesMs: number;
  /** Whether commits wait for acks. `stuckMs` is how long they have waited without any progress of sync. */
  waiting: boolean;
  stuckMs: number;
  quorum: boolean;
  /** Says who has written a row that sync cannot get, if there is one. */
  oversizedRow?: string | null;
}>;

/** How long ago the last renewal was asked for, and how long ago the last one was asked for that the log accepted. */
export type RenewalAges = Readonly<{ askedMs: number; acceptedMs: number }>;

/** `isSlow` is true if what is late may still be working, so that it is no reason to kill mysqld. */
export type Objection = Readonly<{ reason: string; isSlow: boolean }>;

/**
 * Returns why the lease must not be renewed now, or null. Each answer of mysqld earns a renewal, however late it comes.
 * So a slow master keeps its lease for as long as it works, and a silent one gets no extra time.
 */
export function objection(health: Health, renewal: RenewalAges): Objection | null {
  // Each try of sync may append the rows before it again, which would look like progress.
  if (health.oversizedRow) return { reason: health.oversizedRow, isSlow: false };
  const ageMax = Math.max(HEALTH_AGE_MS_MAX, renewal.askedMs);
  if (health.silentMs > ageMax) {
    return { reason: `mysqld has not answered a read for ${Math.round(health.silentMs)} ms`, isSlow: true };
  }
  const busy = health.diskError === '' && health.diskWritesMs <= ageMax;
  if (health.diskMs > Math.max(ageMax, busy ? DISK_BUSY_MS_MAX : 0)) {
    const why = health.diskError === '' ? '' : ` (${health.diskError})`;
    const reason = `no write to the data directory has succeeded for ${Math.round(health.diskMs)} ms${why}`;
    return { reason, isSlow: busy };
  }
  // If renewals do not get through either, the commits wait for the network or the voters, and mysqld is not at fault.
  const logWorks = health.quorum && health.stuckMs - renewal.acceptedMs > APPENDED_MS;
  if (health.waiting && logWorks && health.stuckMs > COMMIT_STALL_MS_MAX) {
    const reason = `commits have been waiting for ${Math.round(health.stuckMs)} ms without any progress`;
    return { reason, isSlow: false };
  }
  return null;
}

export function healthOf(watch: MysqldWatch, disk: DiskProbe, view: View | null): Health {
  return {
    silentMs: watch.silentMs,
    diskMs: disk.okAgeMs,
    diskError: disk.error,
    diskWritesMs: disk.writesAgeMs,
    waiting: (watch.probe?.semiSync.waiting ?? 0) > 0,
    stuckMs: watch.stuckMs((view?.appendSeq ?? 0) + (view?.sync?.largeEventSteps ?? 0)),
    quorum: view?.quorum ?? false,
    oversizedRow: view && oversizedRowFault(view.sync, view.epoch),
  };
}
