// Detects a steady stream of appends, during which the leader may hold messages back to merge them.

/** A stream is steady after this many appends without a pause. */
export const STEADY_APPENDS = 8;
/** After a message was held back for nothing, this many appends must pass before another one may be held. */
export const MISS_COST = 200;
/**
 * The cost if two streams in a row stopped as soon as a message was held, which suggests that the client waits for a
 * replica. One such stream suggests nothing, because sessions that commit in bursts produce it by chance.
 */
export const EARLY_MISS_COST = 2000;
/** A stream has stopped early if it was steady for at most this many appends. */
const EARLY_APPENDS = 2;
/** When concurrent sessions stop committing for a moment, merging resumes within about this many times `pauseMs`. */
const GROUP_MISS_PAUSES = 40;
/** Sync waits for the sessions of an append with several commits (sync/group-commit.ts), so a pause is longer then. */
export const GROUP_PAUSES = 2;
/** The cap on credit, so that even a long stream can afford only a few misses in a row. */
const CREDIT_MAX = 5 * MISS_COST;

/**
 * Decides whether appends follow each other so steadily that a message may wait for the next one.
 *
 * Timing alone cannot tell. A client that waits for each of its writes on a replica also writes at short intervals, but
 * it stops when its commit message is held back. So each append earns one credit, each useless wait costs many, and
 * messages are held only while the balance is not negative. That keeps the share of delayed commits far below one
 * percent for any workload, and useless waits for a replica to a few percent of the time. An append that is several
 * times as large as those before the last miss earns several times as much. Otherwise one miss of a lone session would
 * slow down a later load of many sessions for half a minute.
 */
export class AppendRhythm {
  readonly #lonePauseMs: number;
  #pauseMs: number;
  #activeAt = Number.NEGATIVE_INFINITY;
  /** The number of appends in the newest stream, and when the first of them was proposed. */
  #run = 0;
  #runSince = 0;
  #credit = 0;
  /** The most commits that an append has had in the newest stream, and in the stream of the last miss. */
  #largest = 1;
  #largestAtMiss = 1;
  /** The number of appends since the stream became steady. */
  #steadyFor = 0;
  /** True if a stream has stopped early, and no later one has lasted longer. */
  #stoppedEarly = false;

  /** Appends and their decisions that are closer together than `pauseMs` form a stream. */
  constructor(pauseMs: number) {
    this.#lonePauseMs = pauseMs;
    this.#pauseMs = pauseMs;
  }

  /** How long nothing must happen for the stream to have paused. */
  get pauseMs(): number {
    return this.#pauseMs;
  }

  get isSteady(): boolean {
    return this.#steadyFor > 0;
  }

  /** The time at which the stream has paused, unless something happens before. */
  get pausesAt(): number {
    return this.#activeAt + this.pauseMs;
  }

  proposed(now: number, commits: number, waitFactor: number): void {
    this.#active(now);
    if (this.#run === 0) this.#runSince = now;
    this.#largest = this.#run === 0 ? commits : Math.max(this.#largest, commits);
    this.#pauseMs = this.#lonePauseMs * waitFactor * (commits > 1 ? GROUP_PAUSES : 1);
    this.#run += 1;
    this.#credit = Math.min(CREDIT_MAX, this.#credit + Math.max(1, commits / this.#largestAtMiss));
    if (this.#run > STEADY_APPENDS && this.#credit >= 0) this.#steadyFor += 1;
    if (this.#steadyFor > EARLY_APPENDS) this.#stoppedEarly = false;
  }

  chosen(now: number): void {
    this.#active(now);
  }

  /** Records that a commit message was held back for an append that did not come. */
  newsWaitedInVain(): void {
    const cost = this.#stoppedEarly ? EARLY_MISS_COST : this.#pauseCost();
    this.#stoppedEarly = this.#steadyFor <= EARLY_APPENDS;
    this.#miss(cost);
  }

  /** Records that a commit needed the vote of a follower whose accept had been held back. */
  voteWasLate(): void {
    this.#miss(MISS_COST);
  }

  /**
   * Concurrent sessions with long transactions make few appends, and their commits pause by chance about once a second.
   * They would need several seconds to earn MISS_COST, so their cost is bounded by time.
   */
  #pauseCost(): number {
    const streamMs = this.#activeAt - this.#runSince;
    if (this.#largest === 1 || !this.isSteady || streamMs === 0) return MISS_COST;
    return Math.min(MISS_COST, (GROUP_MISS_PAUSES * this.#pauseMs * this.#run) / streamMs);
  }

  #miss(cost: number): void {
    this.#credit -= cost;
    this.#largestAtMiss = this.#largest;
    this.#interrupt();
  }

  #active(now: number): void {
    if (now >= this.pausesAt) this.#interrupt();
    this.#activeAt = now;
  }

  #interrupt(): void {
    this.#run = 0;
    this.#steadyFor = 0;
  }
}
