// The interface through which readers see the replicated log.

import type { InstanceId } from '../../../base/brands.ts';
import type { GtidSet } from '../../../mysql/gtid/gtid-set.ts';
import type { ReplicatedState } from '../state/state-types.ts';
import type { LogValue } from '../state/values.ts';

/** The state after a value, and whether the state machine accepted that value. */
export type Judged = Readonly<{ state: ReplicatedState; accepted: boolean }>;

/** The view of the replicated log that its readers use: the dump server and the comparison of a binlog's tail. */
export interface LogSource {
  readonly state: ReplicatedState;
  /** Returns applied values in order from `from` on. The result is empty if there are none yet. */
  readLog(from: InstanceId, maxBytes: number): Promise<readonly Readonly<{ instance: InstanceId; value: LogValue }>[]>;
  /** Returns what applying a recent value led to, which saves a reader running the state machine again. */
  judgedAt?(instance: InstanceId): Judged | undefined;
  /** Resolves when an instance after `beyond` is applied. Rejects with CANCELLED when `signal` fires. */
  waitApplied(beyond: InstanceId, signal: AbortSignal): Promise<void>;
  /** Returns the format description event at the start of the file, even if that start has been purged. */
  formatDescriptionOf(file: NonNullable<ReplicatedState['file']>): Promise<Uint8Array>;
  /**
   * Returns the newest saved state whose GTIDs are all in `set`. A reader that has executed `set` can start there. If
   * `set` is null, it returns the state at the start of the retained log.
   * @throws PhxError PURGED if transactions that are not in `set` have been purged
   */
  sampleFor(set: GtidSet | null): Promise<Readonly<{ state: ReplicatedState }>>;
  /**
   * Returns the newest saved state for which `holds` is true, or null if there is none. `holds` must be true up to some
   * point in the log and false after it.
   */
  sampleWhile(holds: (state: ReplicatedState) => boolean): Promise<ReplicatedState | null>;
}
