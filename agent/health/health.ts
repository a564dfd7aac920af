// Decides whether the master is healthy enough to renew its lease.

import type { View } from '../../proto/binlogsvr-types.ts';
import type { MysqldWatch } from '../mysqld/mysqld-watch.ts';
import type { DiskProbe } from './disk-probe.ts';

/** The lease is renewed only if mysqld and its disk have answered within this time. */
export const HEALTH_AGE_MS_MAX = 1_000;
/**
 * A disk that is busy writing may take this long for the probe's block, which queues behind a large transaction (1 GiB
 * takes 5 s at 200 MB/s). If the master gave up its lease for that, the transaction could never commit.
 */
export const DISK_BUSY_MS_MAX = 10_000;
/** While there is a majority, waiting commits must make progress within this time (docs/SCHEDULES.md 13). */
export const PROGRESS_MS_MAX = 3_000;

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
}> &
  Patience;

/** What makes the limits longer. Without these fields they are as stated. */
export type Patience = Readonly<{
  /** How much slower than usual the host is (slowdown.ts). */
  slowdown?: number;
  /** The factor for recent failovers (health/back-off.ts). It applies only to what is slow but working. */
  backOff?: number;
  /** The time since a silent mysqld was last seen using a processor (health/signs-of-life.ts). */
  idleMs?: number;
}>;

/** `isSlow` is true if what is late is evidently still working, so that killing mysqld would not help. */
export type Objection = Readonly<{ reason: string; isSlow: boolean }>;

/**
 * Returns why the lease must not be renewed now, or null. A master that runs but does not commit must lose its lease.
 * One without a majority must keep it, because no other node could do better.
 */
export function objection(health: Health): Objection | null {
  const { slowdown = 1, backOff = 1, idleMs = Number.POSITIVE_INFINITY } = health;
  const ageMax = HEALTH_AGE_MS_MAX * slowdown;
  const works = idleMs <= ageMax;
  if (health.silentMs > ageMax * (works ? backOff : 1)) {
    return { reason: `mysqld has not answered a read for ${Math.round(health.silentMs)} ms`, isSlow: works };
  }
  const busy = health.diskError === '' && health.diskWritesMs <= ageMax;
  if (health.diskMs > (busy ? DISK_BUSY_MS_MAX * slowdown * backOff : ageMax)) {
    const why = health.diskError === '' ? '' : ` (${health.diskError})`;
    const reason = `no write to the data directory has succeeded for ${Math.round(health.diskMs)} ms${why}`;
    return { reason, isSlow: busy };
  }
  if (health.waiting && health.quorum && health.stuckMs > PROGRESS_MS_MAX * slowdown) {
    const reason = `commits have been waiting for ${Math.round(health.stuckMs)} ms without any progress`;
    return { reason, isSlow: false };
  }
  return null;
}

export function healthOf(watch: MysqldWatch, disk: DiskProbe, view: View | null, patience: Patience): Health {
  return {
    ...patience,
    silentMs: watch.silentMs,
    diskMs: disk.okAgeMs,
    diskError: disk.error,
    diskWritesMs: disk.writesAgeMs,
    waiting: (watch.probe?.semiSync.waiting ?? 0) > 0,
    stuckMs: watch.stuckMs((view?.appendSeq ?? 0) + (view?.sync?.largeEventSteps ?? 0)),
    quorum: view?.quorum ?? false,
  };
}
