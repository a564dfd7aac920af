// Decides how long acks are delayed when no candidate for master keeps up.

import type { FlowPolicy } from '../base/flow-policy.ts';

/** The delay changes at most once in this time, so that the effect of one step is seen before the next. */
export const STEP_MS = 250;
/** The number of steps from no delay to the longest one, or back. */
export const STEPS = 8;

/**
 * Decides, without I/O, how long an acknowledgement waits after the previous one. There is no delay up to a lag of
 * `maxCandidateLagMs`, and the longest delay at twice that lag. In between it is proportional, so it settles where
 * commits come no faster than the least-lagged candidate executes them. The delay moves towards its target in steps.
 *
 *   delay  max ┤            ┌──────
 *              │          ╱
 *            0 ┼────────╱──────────► lag of the least-lagged candidate
 *                     max   2 max
 *
 * Without a candidate there is no delay. No node could take over however slowly clients write, and waiting for a
 * replica that is down or being cloned would turn its outage into one of the master. Lag that a DDL or one large
 * transaction causes does not count either (binlogsvr/election/excused-lag.ts).
 */
export class FlowControl {
  readonly #policy: FlowPolicy;
  #delayMs = 0;
  #steppedAt: number;

  constructor(policy: FlowPolicy, now: number) {
    this.#policy = policy;
    this.#steppedAt = now - STEP_MS;
  }

  get delayMs(): number {
    return this.#delayMs;
  }

  isStepDue(now: number): boolean {
    return now - this.#steppedAt >= STEP_MS;
  }

  /** Returns the current delay. `lagMs` is that of the least-lagged candidate, or null if there is none. */
  step(lagMs: number | null, now: number): number {
    const steps = Math.min(STEPS, Math.floor((now - this.#steppedAt) / STEP_MS));
    if (steps < 1) return this.#delayMs;
    this.#steppedAt = now;
    // If the bound is lowered to 0 during a delay, the step size is 0 too, and the delay would never end.
    if (this.#policy.maxDelayMs === 0) this.#delayMs = 0;
    const target = targetMs(this.#policy, lagMs);
    const most = (this.#policy.maxDelayMs / STEPS) * steps;
    const change = Math.max(-most, Math.min(most, target - this.#delayMs));
    this.#delayMs += change;
    return this.#delayMs;
  }
}

function targetMs({ maxCandidateLagMs, maxDelayMs }: FlowPolicy, lagMs: number | null): number {
  if (lagMs === null) return 0;
  const excess = (lagMs - maxCandidateLagMs) / maxCandidateLagMs;
  return maxDelayMs * Math.max(0, Math.min(1, excess));
}
