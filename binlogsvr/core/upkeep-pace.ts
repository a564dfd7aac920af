// The intervals of the replicated log's background work.

import { PURGE_MARGIN } from './store/store-port.ts';

/**
 * Production uses the defaults. Only the simulator, whose runs
 * are short, uses other values.
 */
export type UpkeepPace = Readonly<{
  /** The interval between reports to the peers of how much of the log the local MySQL has executed. */
  needsMs: number;
  /** The interval between decisions on what may be purged. */
  purgeMs: number;
  /**
   * If its machine dies, a master or replica may lose what it executed within this time, because mysqld does not flush
   * each commit (docs/SCHEDULES.md 30).
   */
  durableMs: number;
  /** The number of instances between two samples of the state. The log is always purged up to a sample. */
  sampleInstances: number;
  /** This many instances before the saved state are never purged. It must match the store's margin. */
  purgeMargin: number;
  /**
   * The interval between writes of the peers' watermarks. A late write only means that fewer rolled-back stores are
   * refused, and each write is an fsync that commits wait behind.
   */
  floorsMs: number;
}>;

export const DEFAULT_PACE: UpkeepPace = {
  needsMs: 1000,
  purgeMs: 10_000,
  durableMs: 10_000,
  sampleInstances: 256,
  purgeMargin: PURGE_MARGIN,
  floorsMs: 10_000,
};
