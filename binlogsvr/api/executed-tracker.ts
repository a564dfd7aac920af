// Tracks how much of the log the local mysqld has executed.

import { type InstanceId, instanceId, type MonoMs } from '../../base/brands.ts';
import { GtidSet } from '../../mysql/gtid/gtid-set.ts';
import type { Applied, ReplicatedState } from '../core/state/state-types.ts';
import { oldestXa } from '../core/state/unresolved-xa.ts';

/** Beyond this many unexecuted appends, every second one is forgotten and progress is seen in coarser steps. */
export const TRACKED_MAX = 8192;

/**
 * The log's GTIDs after an append, covering the instances from `from` on. The sets share their common parts. `forgets`
 * is where the oldest XA transaction begins that is unresolved at that point.
 */
type Mark = { from: InstanceId; readonly set: GtidSet; at: MonoMs; readonly forgets: InstanceId | null };

const forgottenBy = ({ xa }: ReplicatedState): InstanceId | null => oldestXa(xa)?.from ?? null;

/** Tracks from the agent's reports how much of the applied log the local mysqld has executed. */
export class ExecutedTracker {
  #marks: Mark[] = [];
  #state: ReplicatedState;
  #executed: GtidSet | null = null;
  /** `forgets` of the last executed mark. */
  #forgets: InstanceId | null = null;
  /** False while the first mark stands for the whole log at the start, and it is unknown how much of it is executed. */
  #isPlaced = true;

  /** What happened before the start counts as applied now. */
  constructor(state: ReplicatedState, now: MonoMs) {
    this.#state = state;
    this.#restart(now);
  }

  applied(applied: Applied, state: ReplicatedState, now: MonoMs): void {
    this.#state = state;
    if (applied.value.kind === 'baseline' && applied.accepted) this.#restart(now);
    if (applied.transactions.length === 0) return;
    this.#marks.push({ from: applied.instance, set: state.gtidSet, at: now, forgets: forgottenBy(state) });
    if (this.#marks.length > TRACKED_MAX) this.#thin();
  }

  /** A snapshot has moved the log forward. That whole stretch counts as executed once its GTIDs are. */
  installed(state: ReplicatedState, now: MonoMs): void {
    const from = instanceId(this.#state.appliedIndex + 1);
    this.#state = state;
    this.#marks.push({ from, set: state.gtidSet, at: now, forgets: forgottenBy(state) });
  }

  executed(set: GtidSet, now: MonoMs): void {
    // A crash can take a replica back to an earlier, consistent set.
    if (this.#executed !== null && !this.#executed.isSubsetOf(set)) this.#restart(now);
    this.#executed = set;
    let low = 0;
    let high = this.#marks.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.#marks[middle] as Mark).set.isSubsetOf(set)) low = middle + 1;
      else high = middle;
    }
    const done = this.#marks.splice(0, low).at(-1);
    if (done === undefined) return;
    this.#forgets = done.forgets;
    this.#isPlaced = true;
  }

  /** If false, the caller has to look up in the log how much mysqld has executed, and call place(). */
  get isPlaced(): boolean {
    return this.#isPlaced || this.#executed === null;
  }

  /** `state` is the newest state of the log that mysqld has executed; null if it even lacks what was purged. */
  place(state: ReplicatedState | null): void {
    const [first] = this.#marks;
    if (this.isPlaced || first === undefined) return;
    // It may have gone back once more meanwhile.
    if (state !== null && !state.gtidSet.isSubsetOf(this.#executed ?? GtidSet.EMPTY)) return;
    this.#isPlaced = true;
    if (state === null) return;
    first.from = instanceId(state.appliedIndex + 1);
    this.#forgets = forgottenBy(state);
  }

  /** The largest applied index up to which every transaction is executed. */
  get executedIndex(): InstanceId {
    const first = this.#marks[0];
    return first === undefined ? this.#state.appliedIndex : instanceId(first.from - 1);
  }

  /**
   * Like executedIndex, but before the prepared XA transactions that mysqld would forget at a restart. It is null when
   * any index would be far too low: after a start until place(), and while mysqld is ahead of the local log, as after
   * the loss of the store.
   */
  get lastingIndex(): InstanceId | null {
    if (!this.#isPlaced || this.#executed?.isSubsetOf(this.#state.gtidSet) === false) return null;
    const { executedIndex } = this;
    return this.#forgets === null ? executedIndex : instanceId(Math.min(executedIndex, this.#forgets - 1));
  }

  /** Age of the oldest applied append that is not executed; 0 if there is none. */
  lagMs(now: MonoMs): number {
    const first = this.#marks[0];
    return first === undefined ? 0 : Math.max(0, now - first.at);
  }

  #restart(now: MonoMs): void {
    const { gtidSet } = this.#state;
    this.#forgets = null;
    this.#isPlaced = gtidSet.isEmpty;
    this.#marks = gtidSet.isEmpty
      ? []
      : [{ from: instanceId(1), set: gtidSet, at: now, forgets: forgottenBy(this.#state) }];
  }

  #thin(): void {
    const kept: Mark[] = [];
    for (let i = 0; i < this.#marks.length; i += 2) {
      const first = this.#marks[i] as Mark;
      const second = this.#marks[i + 1];
      if (second === undefined) kept.push(first);
      else kept.push({ from: first.from, set: second.set, at: first.at, forgets: second.forgets });
    }
    this.#marks = kept;
  }
}
