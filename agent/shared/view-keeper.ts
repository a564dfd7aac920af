// Keeps the agent's copy of binlogsvr's view of the cluster up to date.

import { delay, untilSilent } from '../../base/async.ts';
import { PhxError, reasonOf } from '../../base/errors.ts';
import { atEveryBeat } from '../../base/heartbeat.ts';
import { haveSameMark } from '../../base/history/data-note.ts';
import type { Clock, Logger } from '../../base/ports.ts';
import { AGENT_BEAT_MS, VIEW_AGE_MS_MAX } from '../../base/timing.ts';
import type { AgentReport, BinlogsvrClient, View } from '../../proto/binlogsvr-types.ts';

const CALM_AFTER_MS = 2_000;
const REPORT_MS_MAX = 1_000;
const RESUBSCRIBE_MS = 100;

export type ViewKeeperOptions = Readonly<{
  client: Pick<BinlogsvrClient, 'report' | 'signOfLife' | 'subscribe'>;
  clock: Clock;
  log: Logger;
  /** What to report now; null: nothing yet. */
  report: () => AgentReport | null;
  /** See steady.ts. */
  isSteady: () => boolean;
  /**
   * `turn` is true if the epoch, its master or its being open has changed, the lease is over, or writes have resumed.
   */
  changed: (turn: boolean) => void;
}>;

/**
 * Keeps the newest view of the local binlogsvr, from a subscription and from the answers to reports. A view with an
 * older applied index is dropped, so the current one shows the store at `asOf` or later.
 *
 * A steady node reports after each probe, with only a sign of life unless the report has changed. Any other node sends
 * its whole report at every beat.
 *
 * The subscription and the answers can overtake each other, and the full disks change without the applied index. So
 * those are taken only from the answers, which come in order. A pushed view with other ones prompts a report.
 */
export class ViewKeeper {
  readonly #options: ViewKeeperOptions;
  readonly #stop = new AbortController();
  readonly #waiters = new Set<() => void>();
  #view: View | null = null;
  #heardAt = 0;
  #asOf = 0;
  #movedAt: number;
  #reporting: Promise<void> | null = null;
  /** The report that is under way has been composed, so it lacks later changes. */
  #isComposed = false;
  /** The report that binlogsvr has; null if that is not known. */
  #delivered: AgentReport | null = null;
  #executed = '';
  /** The full disks in the last answer; null before the first. */
  #fullDisks: readonly number[] | null = null;
  #cancelTimer: () => void = () => {};

  constructor(options: ViewKeeperOptions) {
    this.#options = options;
    this.#movedAt = options.clock.now();
  }

  start(): void {
    void this.#follow();
    void this.#begin();
    this.#cancelTimer = atEveryBeat(this.#options.clock, AGENT_BEAT_MS, () => {
      if (!this.#options.isSteady()) void this.#begin();
    });
  }

  /** Called after each probe. */
  probed(): void {
    const { client, clock, isSteady, report } = this.#options;
    const draft = isSteady() && this.#reporting === null ? report() : null;
    if (draft === null || this.#stop.signal.aborted) return;
    if (draft.gtidExecuted !== this.#executed) this.#movedAt = clock.now();
    this.#executed = draft.gtidExecuted;
    if (this.#delivered === null || !saysTheSame(draft, this.#delivered)) {
      void this.#begin();
    } else client.signOfLife(draft.gtidExecuted, () => void this.#begin());
  }

  close(): void {
    this.#stop.abort();
    this.#cancelTimer();
    this.#notify();
  }

  /** null while binlogsvr does not answer. */
  get view(): View | null {
    return this.silentMs > VIEW_AGE_MS_MAX ? null : this.#view;
  }

  /** The newest view, however old it is. */
  get lastView(): View | null {
    return this.#view;
  }

  /** The time since binlogsvr last sent a view. */
  get silentMs(): number {
    return this.#options.clock.now() - this.#heardAt;
  }

  /**
   * True if there is a master, nobody writes, and mysqld has executed everything. Probes and reports slow down then.
   */
  get calm(): boolean {
    const { view } = this;
    return view?.open === true && view.lagMs === 0 && this.#options.clock.now() - this.#movedAt > CALM_AFTER_MS;
  }

  /** The view was asked for at this monotonic time, or later. */
  get asOf(): number {
    return this.#asOf;
  }

  /** Sends a report that is composed after this call, and resolves when it is answered or has failed. */
  async push(): Promise<void> {
    if (this.#isComposed) await this.#reporting;
    await this.#begin();
  }

  /** Returns a view that was asked for after this call, or throws UNAVAILABLE. */
  async refresh(): Promise<View> {
    const now = this.#options.clock.now();
    await this.push();
    const view = this.view;
    if (view === null || this.#asOf < now) throw new PhxError('UNAVAILABLE', 'ask binlogsvr: it does not answer');
    return view;
  }

  /** Takes a view from elsewhere (a barrier's answer). */
  accept(view: View, askedAt: number): void {
    const before = this.#view;
    if (before !== null && view.appliedIndex < before.appliedIndex) {
      // Either the view is old, or binlogsvr has restarted and is still applying. The latter is ignored only briefly.
      if (this.#options.clock.now() - this.#heardAt <= VIEW_AGE_MS_MAX) return;
      this.#asOf = 0;
    }
    const rested = this.calm;
    this.#heardAt = this.#options.clock.now();
    this.#asOf = Math.max(this.#asOf, askedAt);
    this.#view = this.#withFullDisks(view);
    this.#notify();
    const turn =
      before === null ||
      before.epoch !== view.epoch ||
      before.master !== view.master ||
      before.open !== view.open ||
      before.takeoverDue !== view.takeoverDue ||
      before.baseline !== view.baseline ||
      before.source !== view.source ||
      before.sites?.nextSource !== view.sites?.nextSource ||
      before.membership?.takesOver !== view.membership?.takesOver ||
      before.membership?.handOverId !== view.membership?.handOverId ||
      before.drain?.id !== view.drain?.id ||
      before.sync?.state !== view.sync?.state;
    const moves = turn || before.appendSeq !== view.appendSeq;
    if (moves) this.#movedAt = this.#heardAt;
    this.#options.changed(turn || (moves && rested));
  }

  /** Resolves with a view that `check` takes, or rejects with TIMEOUT or CANCELLED. */
  until(what: string, check: (view: View) => boolean, timeoutMs: number, signal: AbortSignal): Promise<View> {
    return new Promise((resolve, reject) => {
      const recheck = (): void => {
        const view = this.view;
        if (signal.aborted || this.#stop.signal.aborted)
          finish(() => reject(new PhxError('CANCELLED', `${what}: cancelled`)));
        else if (view !== null && check(view)) finish(() => resolve(view));
      };
      const cancelTimer = this.#options.clock.after(timeoutMs, () =>
        finish(() => reject(new PhxError('TIMEOUT', `${what}: not within ${timeoutMs} ms`))),
      );
      const finish = (settle: () => void): void => {
        cancelTimer();
        this.#waiters.delete(recheck);
        signal.removeEventListener('abort', recheck);
        settle();
      };
      this.#waiters.add(recheck);
      signal.addEventListener('abort', recheck);
      recheck();
    });
  }

  #withFullDisks(view: View): View {
    const fullDisks = this.#fullDisks;
    return fullDisks === null || fullDisks.join() === view.fullDisks.join() ? view : { ...view, fullDisks };
  }

  #notify(): void {
    for (const recheck of [...this.#waiters]) recheck();
  }

  /** Only one report is under way at a time. */
  #begin(): Promise<void> {
    this.#reporting ??= this.#send().finally(() => {
      this.#reporting = null;
      this.#isComposed = false;
    });
    return this.#reporting;
  }

  async #send(): Promise<void> {
    const { client, clock, log, report } = this.#options;
    // Yielding here lets one report carry all changes that the agent makes in one step.
    await null;
    this.#isComposed = true;
    try {
      const draft = report();
      if (draft === null || this.#stop.signal.aborted) return;
      const askedAt = clock.now();
      this.#delivered = null;
      const answer = await client.report(draft, REPORT_MS_MAX);
      this.#fullDisks = answer.fullDisks;
      if (this.#view !== null) this.#view = this.#withFullDisks(this.#view); // The rest of the answer may be outdated.
      this.accept(answer, askedAt);
      this.#delivered = draft;
    } catch (error) {
      log.debug('report to binlogsvr failed', { reason: reasonOf(error) });
    }
  }

  async #follow(): Promise<void> {
    const { client, clock, log } = this.#options;
    const { signal } = this.#stop;
    while (!signal.aborted) {
      try {
        const views = untilSilent(clock, VIEW_AGE_MS_MAX, signal, (until) => client.subscribe(until));
        for await (const view of views) {
          this.accept(view, 0);
          if (this.#withFullDisks(view) !== view) void this.push();
        }
      } catch (error) {
        if (!signal.aborted) log.debug('subscription to binlogsvr ended', { reason: reasonOf(error) });
      }
      await delay(clock, RESUBSCRIBE_MS, signal).catch(() => {});
    }
  }
}

/** True if two reports differ at most in their executed GTIDs, and in a note's progress, which binlogsvr has dictated. */
function saysTheSame(a: AgentReport, b: AgentReport): boolean {
  return (Object.keys(a) as (keyof AgentReport)[]).every(
    (key) =>
      a[key] === b[key] ||
      key === 'gtidExecuted' ||
      (key === 'historyNote' && haveSameMark(a[key], b[key])) ||
      JSON.stringify(a[key]) === JSON.stringify(b[key]),
  );
}

/** True if sync is attached to mysqld for this epoch. */
export function syncAttached(view: View | null, epoch: number): boolean {
  return view?.sync?.state === 'attached' && view.sync.epoch === epoch;
}
