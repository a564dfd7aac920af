// Tracks the replica lag that delaying commits would not reduce.

import type { AgentReport } from '../../proto/binlogsvr-types.ts';

/** After a stall, a replica must reduce its lag by at least this many milliseconds in every millisecond. */
const CATCH_UP_RATE_MIN = 0.25;

/** Says whether a replica's applier is held up by something that takes no less time if clients write more slowly. */
export const isApplierHeldUp = (report: AgentReport | null): boolean =>
  (report?.ddl ?? report?.applierError ?? null) !== null;

/**
 * Tracks how much of each replica's lag is no reason to delay commits. A long DDL, a stopped applier or a clone lasts
 * just as long when commits are delayed, so all lag is excused meanwhile. The backlog that remains stays excused as
 * long as the replica works it off steadily. Otherwise clients would all but stop each time that a DDL ends.
 */
export class ExcusedLag {
  readonly #byNode = new Map<number, Readonly<{ ms: number; at: number; stalled: boolean }>>();

  /** Records a replica's report. `stalled` means that its applier is held up, or that it cannot be elected at all. */
  reported(node: number, lagMs: number, stalled: boolean, at: number): void {
    const before = this.#byNode.get(node);
    const left = before === undefined ? 0 : Math.max(0, before.ms - (at - before.at) * CATCH_UP_RATE_MIN);
    const ms = stalled || before?.stalled === true ? lagMs : Math.min(left, lagMs);
    this.#byNode.set(node, { ms, at, stalled });
  }

  /** Returns the part of `lagMs` that delaying commits should reduce. */
  unexcused(node: number, lagMs: number): number {
    return Math.max(0, lagMs - (this.#byNode.get(node)?.ms ?? 0));
  }
}
