// Group commit: delays an append briefly so that it can carry more transactions.

export const DEFAULT_GROUP_COMMIT_MS = 16;

/** An append waits at most as long as this many appends take, unless waiting has lately paid off. */
const ROUNDS_MAX = 2;
/** Waiting counts as having paid off for this many appends after one that left no commit behind. */
const PATIENT_APPENDS = 4;
/** Long waits are tried again after this many appends, because short waits may never see a pause. */
const TRY_EVERY_APPENDS = 64;
/** The weight of the newest append in the average of their durations. */
const NEWEST_WEIGHT = 0.125;
/** An append of this size gains nothing from growing. */
export const GROUP_BYTES_MAX = 128 * 1024;

/**
 * Decides how long the next append waits for more commits. An append costs every node about the same whether it carries
 * one small transaction or fifty, and the sessions that were just answered usually commit again soon. So the next append
 * waits for them. A lone session never waits.
 *
 * An ack does not answer every session that it covers. mysqld commits in groups (MYSQL_BIN_LOG::ordered_commit): while
 * the front group waits for its ack, all later commits join a single group, which then waits for the ack of its last
 * member. One commit that misses an append therefore holds up all commits of that append except the front group. It
 * would be useless to wait for those sessions, so this class keeps count of them.
 */
export class GroupCommit {
  #waitMsMax = 0;
  #roundMs: number | null = null;
  /** The size of mysqld's front group. After a pause it is unknown, and 1 is the least that it can be. */
  #front = 1;
  /** The number of sessions whose commits are acknowledged, but which mysqld has not answered. */
  #heldUp = 0;
  #wanted = 0;
  #endedAt = Number.NEGATIVE_INFINITY;
  /** The number of appends since the last one that left no commit behind. */
  #sincePause = 0;

  /** An append of `acked` transactions has taken `roundMs`, and `late` more have arrived meanwhile. */
  appended(acked: number, late: number, roundMs: number, now: number, waitMsMax: number): void {
    this.#waitMsMax = waitMsMax;
    const bounded = Math.min(roundMs, waitMsMax);
    this.#roundMs = this.#roundMs === null ? bounded : this.#roundMs + NEWEST_WEIGHT * (bounded - this.#roundMs);
    const covered = this.#heldUp + acked;
    const answered = late === 0 ? covered : Math.min(this.#front, covered);
    this.#heldUp = covered - answered;
    this.#front = Math.max(1, this.#heldUp + late);
    this.#wanted = late + answered;
    this.#endedAt = now;
    this.#sincePause = late === 0 ? 0 : this.#sincePause + 1;
  }

  /**
   * Returns how much longer an append of these transactions should wait; 0 if it should be sent now. The newest of them
   * arrived at `arrivedAt`.
   *
   * If commits never pause, as with many independent clients, a longer wait would only add to their latency. If they
   * have lately paused, the same few sessions commit over and over. The append then waits as long as they keep coming,
   * which takes a while on a busy machine.
   */
  waitMs(transactions: number, bytes: number, arrivedAt: number, now: number): number {
    if (transactions >= this.#wanted || bytes >= GROUP_BYTES_MAX) return 0;
    const isPatient = this.#sincePause % TRY_EVERY_APPENDS < PATIENT_APPENDS;
    const since = isPatient ? Math.max(this.#endedAt, arrivedAt) : this.#endedAt;
    const until = Math.min(since + ROUNDS_MAX * (this.#roundMs ?? 0), this.#endedAt + this.#waitMsMax);
    return Math.max(0, until - now);
  }
}
