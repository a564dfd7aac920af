// Tracks the replica lag that delaying commits would not reduce.

import { CANDIDATE_LAG_MS_MIN } from '../../base/flow-policy.ts';
import type { AgentReport } from '../../proto/binlogsvr-types.ts';

/** After a stall, a replica must reduce its lag by at least this many milliseconds in every millisecond. */
const CATCH_UP_RATE_MIN = 0.25;

/** A shorter time may only be the age of the replica's report. */
const isLong = (transactionMs: number): boolean => transactionMs >= CANDIDATE_LAG_MS_MIN;

/** Says whether a replica's applier is held up by something that takes no less time if clients write more slowly. */
export const isApplierHeldUp = (report: AgentReport | null): boolean =>
  (report?.ddl ?? report?.applierError ?? null) !== null;

/** `transactionMs` is how long the replica has been at the oldest transaction that it has not committed. */
type Report = Readonly<{ excusedMs: number; lagMs: number; transactionMs: number; at: number; stalled: boolean }>;

/**
 * Tracks how much of each replica's lag is no reason to delay commits. A long DDL, a stopped applier or a clone lasts
 * just as long when commits are delayed, so all lag is excused meanwhile. The backlog that remains stays excused as
 * long as the replica works it off steadily. Otherwise clients would all but stop each time that a DDL ends.
 *
 * The time that one transaction takes is excused in the same way. Its size does not matter, because a small DELETE can
 * cascade or scan a table. The times of several transactions do not add up, so the lag of a stream of them counts.
 */
export class ExcusedLag {
  readonly #byNode = new Map<number, Report>();

  /** Records a replica's report. `stalled` means that its applier is held up, or that it cannot be elected at all. */
  reported(node: number, lagMs: number, stalled: boolean, at: number): void {
    const before = this.#byNode.get(node) ?? { excusedMs: 0, lagMs, transactionMs: 0, at, stalled };
    const elapsedMs = at - before.at;
    // The lag is the age of the oldest missing transaction, so it grows with the clock until that is committed.
    const isSameTransaction = Math.abs(lagMs - before.lagMs - elapsedMs) < 1;
    const newTransactionMs = lagMs <= elapsedMs ? lagMs : 0;
    const transactionMs = isSameTransaction ? before.transactionMs + elapsedMs : newTransactionMs;
    // A transaction that has ended may have lasted until this report.
    const longMs = isLong(before.transactionMs) ? before.transactionMs + elapsedMs : transactionMs;
    const leftMs = Math.max(before.excusedMs - elapsedMs * CATCH_UP_RATE_MIN, isLong(longMs) ? longMs : 0);
    const excusedMs = stalled || before.stalled ? lagMs : Math.min(leftMs, lagMs);
    this.#byNode.set(node, { excusedMs, lagMs, transactionMs, at, stalled });
  }

  /** Returns the part of `lagMs` that delaying commits should reduce. */
  unexcused(node: number, lagMs: number): number {
    return Math.max(0, lagMs - (this.#byNode.get(node)?.excusedMs ?? 0));
  }
}
