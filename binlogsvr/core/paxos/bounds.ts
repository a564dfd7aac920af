// The limits and retry intervals of the Paxos core.

/** What the core may hold or send. */
export type PaxosBounds = Readonly<{
  /**
   * The most proposals, and the most bytes, that a leader may have in flight in the data lane. On a slow disk the input
   * `flight` lowers the byte limit. One value of any size always fits into an empty lane.
   */
  inFlightInstances: number;
  inFlightBytes: number;
  /**
   * Extra proposals reserved for lease values, so that a renewal never waits behind binlog data (docs/SCHEDULES.md 28).
   */
  inFlightLease: number;
  /** An acceptor ignores proposals more than this far above its last chosen instance. It must catch up first. */
  aheadInstances: number;
  /** The most bytes of values held above the last chosen instance. The next instance in order always fits. */
  aheadBytes: number;
  /** The learner requests no more values while more than this many bytes of chosen values wait for the disk. */
  learnPendingBytes: number;
  /** The most bytes of entries that one accept message combines. */
  acceptBytes: number;
  /** The most bytes of values in one promise. A longer tail is reported in parts, each with at least one value. */
  promiseBytes: number;
}>;

const MiB = 1024 * 1024;

export const MAX_IN_FLIGHT_INSTANCES = 64;
export const MAX_IN_FLIGHT_BYTES = 8 * MiB;
export const MAX_IN_FLIGHT_LEASE = 8;
export const ACCEPT_MESSAGE_BYTES_MAX = 4 * MiB;
const PROMISE_BYTES_MAX = 2 * MiB;

/** With these limits a follower can fall two full windows behind its leader before it has to request values. */
export const DEFAULT_BOUNDS: PaxosBounds = {
  inFlightInstances: MAX_IN_FLIGHT_INSTANCES,
  inFlightBytes: MAX_IN_FLIGHT_BYTES,
  inFlightLease: MAX_IN_FLIGHT_LEASE,
  aheadInstances: 256,
  aheadBytes: 32 * MiB,
  learnPendingBytes: 16 * MiB,
  acceptBytes: ACCEPT_MESSAGE_BYTES_MAX,
  promiseBytes: PROMISE_BYTES_MAX,
};

/** An unanswered prepare or accept is resent after this time, which then doubles up to the maximum. */
export const RESEND_MS = 200;
export const RESEND_MS_MAX = 1600;
/** An unanswered `learn` request goes to another peer after this time. The time grows when replies are slow. */
export const LEARN_RETRY_MS = 300;
export const LEARN_RETRY_MS_MAX = 5000;
/** Every node reports its position in the log to its peers at this interval. */
export const HINT_MS = 1000;
/** A campaign is abandoned if its catch-up makes no progress for this long. A new phase 1 may find another way. */
export const CATCH_UP_STALL_MS = 1000;
