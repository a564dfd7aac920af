/**
 * Keeps the archive close to the end of the log. Every node with MySQL runs an archiver, and they need no agreement:
 * each one archives when its log has held an unarchived transaction for longer than its delay (PATIENCE). The first
 * replica has the shortest delay, so it normally does all the work. If it is down or cannot reach the target, the next
 * node's delay ends within the allowed lag. If two work at once, their files overlap, which does no harm.
 */

import { isDeepStrictEqual } from 'node:util';
import { LinkedAbort, unlessAborted } from '../../base/async.ts';
import { repeatTask, type TaskName } from '../../base/background.ts';
import type { Fault } from '../../base/check/fault.ts';
import { adviceOf, PhxError } from '../../base/errors.ts';
import type { Clock, Logger } from '../../base/ports.ts';
import { GtidSet } from '../../mysql/gtid/gtid-set.ts';
import type { View } from '../../proto/binlogsvr-types.ts';
import { newFaults } from '../faults.ts';
import type { Archived, ArchiveOptions } from './archive-log.ts';
import { type Head, storesOf } from './head.ts';

/** The first node's delay, the increase for each further node, and the upper limit, as fractions of the allowed lag. */
const PATIENCE = { first: 0.35, step: 0.2, max: 0.8 } as const;
/** binlogsvr sends its views this often. */
const TICK_MS_MAX = 500;
/** Even a quiet cluster checks this often that the target can be reached. */
const CHECK_EVERY_MS = 30_000;
const RETRY_MS = 2000;
/** An attempt is given up after this long without progress. */
const HEAD_MS_MAX = 15_000;
const STALL_MS_MAX = 120_000;
const HOLD_EVERY_MS = 10_000;
const SAMPLES_MAX = 1024;

export type ArchiverPort = Readonly<{
  clock: Clock;
  log: Logger;
  maxLagMs: number;
  /** Asks this node's binlogsvr. `held` says whether the log has the archive's hold. */
  status: () => Promise<Readonly<{ view: View; held: boolean }>>;
  /** Follows this node's binlogsvr, which costs much less than asking it. */
  views: (signal: AbortSignal) => AsyncIterable<View>;
  head: (view: View, signal: AbortSignal) => Promise<Head>;
  /** Throws DIR_FOREIGN if the archive holds another history than this node's log. `archive` does so too. */
  compare: (view: View, head: Head, signal: AbortSignal) => Promise<void>;
  archive: (view: View, options: ArchiveOptions) => Promise<Archived>;
  /** Keeps every node from purging the transactions that are not in `gtidSet`. */
  hold: (view: View, gtidSet: string) => Promise<void>;
}>;

/** Returns 0 for the node that should do the work. The master comes last, so that its commits are not disturbed. */
export function rankOf({ node, master, members = [] }: Pick<View, 'node' | 'master' | 'members'>): number {
  const order = members
    .filter(({ kind }) => kind !== 'witness')
    .map((member) => member.node)
    .toSorted((a, b) => Number(a === master) - Number(b === master) || a - b);
  return order.includes(node) ? order.indexOf(node) : order.length;
}

/** The target belongs to the original of a copy, and to the history that has a majority. */
const standsApart = ({ history }: View): boolean => history?.trouble === 'copy' || history?.trouble === 'minority';

export class Archiver {
  readonly #port: ArchiverPort;
  #view: View | null = null;
  #head: Head | null = null;
  /** When this node first saw its log at each position that is not archived yet, oldest first. */
  #waiting: Readonly<{ position: number; at: number }>[] = [];
  #archived = 0;
  #checkedAt = Number.NEGATIVE_INFINITY;
  #comparedAt = Number.NEGATIVE_INFINITY;
  #pausedUntil = 0;
  #error = '';
  #held = true;
  #holdIsBehind = false;
  /** The faults that this node knew of when it last looked at the head. */
  #faults: readonly Fault[] | undefined;

  constructor(port: ArchiverPort) {
    this.#port = port;
  }

  get view(): View | null {
    return this.#view;
  }

  get head(): Head | null {
    return this.#head;
  }

  get error(): string {
    return this.#error;
  }

  get lagMs(): number {
    const [oldest] = this.#waiting;
    return oldest === undefined ? 0 : this.#port.clock.now() - oldest.at;
  }

  /** Runs until `signal` fires. The loops are separate, so that a target that hangs stops only one of them. */
  async run(signal: AbortSignal): Promise<void> {
    const { maxLagMs } = this.#port;
    const repeat = (task: TaskName, ms: number, step: () => Promise<unknown>): Promise<void> =>
      repeatTask(this.#port, task, ms, step, signal);
    const tickMs = Math.min(TICK_MS_MAX, Math.ceil(maxLagMs / 20));
    await Promise.all([
      repeat({ name: 'archive_watch', isLong: true }, tickMs, () =>
        tickMs < TICK_MS_MAX ? this.#poll() : this.#follow(signal),
      ),
      repeat({ name: 'archive', isLong: true }, tickMs, () => this.#work(signal)),
      repeat('archive_hold', Math.min(HOLD_EVERY_MS, maxLagMs), () => this.#hold()),
    ]);
  }

  /** Archives what is left, for a node that stops. */
  async finish(signal: AbortSignal): Promise<void> {
    const view = await this.#poll();
    const hasNews = this.#waiting.length > 0 || newFaults(this.#head?.faults, view) !== undefined;
    if (hasNews && !standsApart(view)) await this.#archive(view, signal);
  }

  async #poll(): Promise<View> {
    const { view, held } = await this.#port.status();
    this.#held = held;
    this.#take(view);
    return view;
  }

  async #follow(signal: AbortSignal): Promise<void> {
    for await (const view of this.#port.views(signal)) this.#take(view);
  }

  #take(view: View): void {
    this.#view = view;
    const position = GtidSet.parse(view.gtidSet).count();
    if (position <= Math.max(this.#archived, this.#waiting.at(-1)?.position ?? 0)) return;
    this.#waiting.push({ position, at: this.#port.clock.now() });
    if (this.#waiting.length >= SAMPLES_MAX) {
      // Two neighbours become one with the earlier time, so the lag is never understated.
      this.#waiting = this.#waiting.flatMap((sample, i, all) =>
        i % 2 === 0 ? [{ at: sample.at, position: (all[i + 1] ?? sample).position }] : [],
      );
    }
  }

  async #work(signal: AbortSignal): Promise<void> {
    const { clock, maxLagMs } = this.#port;
    const view = this.#view;
    if (view === null || !view.baseline || standsApart(view) || clock.now() < this.#pausedUntil) return;
    const patienceMs = maxLagMs * Math.min(PATIENCE.max, PATIENCE.first + PATIENCE.step * rankOf(view));
    const checkIsDue = this.#error !== '' || clock.now() - this.#checkedAt >= CHECK_EVERY_MS;
    const faults = view.faults?.list;
    if (this.lagMs < patienceMs && !checkIsDue && isDeepStrictEqual(faults, this.#faults)) return;
    this.#faults = faults;
    try {
      const before = this.#head === null ? null : this.#archived;
      const head = await this.#watched(HEAD_MS_MAX, signal, (inner) => this.#port.head(view, inner));
      if (this.#error !== '' || clock.now() - this.#comparedAt >= CHECK_EVERY_MS) {
        await this.#watched(STALL_MS_MAX, signal, (inner) => this.#port.compare(view, head, inner));
        this.#comparedAt = clock.now();
      }
      this.#learn(head);
      this.#checkedAt = clock.now();
      const isLate = this.lagMs >= patienceMs;
      // If another node is working through a backlog, a second one would only repeat its work.
      const othersWork = before !== null && this.#archived > before && rankOf(view) > 0;
      if (isLate && othersWork) this.#pausedUntil = clock.now() + patienceMs;
      else if (isLate || isOutdated(head, view)) await this.#archive(await this.#poll(), signal);
      this.#report('');
    } catch (error) {
      if (signal.aborted) return;
      this.#report(adviceOf(error));
      const isForeign = error instanceof PhxError && error.code === 'DIR_FOREIGN';
      if (isForeign) this.#forgetArchive();
      this.#pausedUntil = clock.now() + (isForeign ? CHECK_EVERY_MS : RETRY_MS);
    }
  }

  /** What another cluster has archived says nothing about this one's commits. */
  #forgetArchive(): void {
    this.#head = null;
    this.#archived = 0;
  }

  async #archive(view: View, signal: AbortSignal): Promise<void> {
    const onHead = (head: Head): void => {
      this.#learn(head);
      this.#holdIsBehind = true;
    };
    const { lost, head } = await this.#watched(STALL_MS_MAX, signal, (inner, onActivity) =>
      this.#port.archive(view, { signal: inner, onHead, onActivity }),
    );
    this.#learn(head);
    if (lost.isEmpty) return;
    const message = 'the archive has a gap, because the log was purged before it was archived';
    this.#port.log.event('backup', message, { gtids: lost.toString() });
  }

  /** Runs `job`, and gives up on it if it does not call `onActivity` for `ms`. */
  async #watched<T>(
    ms: number,
    signal: AbortSignal,
    job: (signal: AbortSignal, onActivity: () => void) => Promise<T>,
  ): Promise<T> {
    const { clock } = this.#port;
    using stalled = new LinkedAbort(signal);
    let cancel = (): void => {};
    const onActivity = (): void => {
      cancel();
      cancel = clock.after(ms, () => stalled.abort());
    };
    onActivity();
    try {
      return await unlessAborted(stalled.signal, 'stopped', job(stalled.signal, onActivity));
    } catch (error) {
      throw stalled.signal.aborted ? new PhxError('TIMEOUT', `There was no progress for ${ms / 1000} s.`) : error;
    } finally {
      cancel();
    }
  }

  #learn(head: Head): void {
    // The hold may have been created before any node knew how far the archive reaches.
    this.#holdIsBehind ||= this.#head === null;
    this.#head = head;
    this.#archived = GtidSet.parse(head.gtidSet).count();
    this.#waiting = this.#waiting.filter(({ position }) => position > this.#archived);
  }

  /** The node that has archived moves the hold. Any node creates it, even if it has never reached the target. */
  async #hold(): Promise<void> {
    if (this.#view === null) return;
    const view = await this.#poll();
    if (this.#held && !this.#holdIsBehind) return;
    const head = this.#head;
    await this.#port.hold(view, head?.gtidSet ?? '');
    this.#holdIsBehind = head?.gtidSet !== this.#head?.gtidSet;
  }

  #report(error: string): void {
    const { log } = this.#port;
    if (error !== '' && this.#error === '') log.event('backup', 'cannot archive the log', { reason: error });
    if (error === '' && this.#error !== '') log.event('backup', 'the log can be archived again');
    this.#error = error;
  }
}

/** The head must follow the members, the skipped transactions and the faults even while nothing is written. */
function isOutdated(head: Head, view: View): boolean {
  if (newFaults(head.faults, view) !== undefined) return true;
  const knowsSkips = GtidSet.parse(view.skipped).isSubsetOf(GtidSet.parse(head.skipped));
  return view.quorum && !(knowsSkips && isDeepStrictEqual(head.stores, storesOf(view)));
}
