// Decides whether an applier whose workers conflict is better off with one worker, and for how long.

const SERIAL_MS_MIN = 1_000;
const SERIAL_MS_MAX = 64_000;
/** Conflicts that are further apart have nothing to do with each other. */
const RECURS_MS = 5_000;

/** How many transactions the applier had executed at a time. */
export type Progress = Readonly<{ at: number; executed: number }>;

const rateBetween = (from: Progress, to: Progress): number =>
  (to.executed - from.executed) / Math.max(1, to.at - from.at);

/**
 * The time with one worker doubles while conflicts recur, unless one worker has proved slower than all of them with
 * their conflicts. That can be so on the master of a standby, where each commit waits for another node.
 */
export class SerialPace {
  /** The last conflict, or the last return to all workers. */
  #last: Progress = { at: Number.NEGATIVE_INFINITY, executed: 0 };
  #serialRate = Number.POSITIVE_INFINITY;
  #serialMs = SERIAL_MS_MIN;

  get serialMs(): number {
    return this.#serialMs;
  }

  /** Records a conflict, and returns whether one worker promises to be faster. */
  conflict(now: Progress): boolean {
    const recurs = now.at - this.#last.at < RECURS_MS;
    if (!recurs) this.#serialRate = Number.POSITIVE_INFINITY;
    const isFaster = recurs && rateBetween(this.#last, now) < this.#serialRate;
    this.#serialMs = isFaster ? Math.min(2 * this.#serialMs, SERIAL_MS_MAX) : SERIAL_MS_MIN;
    this.#last = now;
    return isFaster;
  }

  /** Records the return to all workers. One worker that has caught up was fast enough. */
  returned(now: Progress, hasCaughtUp: boolean): void {
    this.#serialRate = hasCaughtUp ? Number.POSITIVE_INFINITY : rateBetween(this.#last, now);
    this.#last = now;
  }
}
