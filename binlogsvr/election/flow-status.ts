// Predicts for the status how long a failover would take.

import type { FlowStatus } from '../../proto/binlogsvr-types.ts';
import type { Candidate } from './candidates.ts';

/**
 * The time from the end of the takeover, with everything executed, until clients write again: the fence, the election,
 * attaching sync and opening mysqld. It allows for a busy machine.
 */
export const PROMOTION_MS = 1_500;

/**
 * Predicts the worst case, in which a whole node dies and its lease has to expire. The candidate catches up meanwhile.
 */
export function flowStatus(candidate: Candidate | null, delayMs: number, takeoverMs: number): FlowStatus {
  if (candidate === null) return { delayMs, candidate: 0, candidateLagMs: -1, predictedFailoverMs: -1 };
  const { node, lagMs, catchUpMs } = candidate;
  return {
    delayMs,
    candidate: node,
    candidateLagMs: lagMs,
    predictedFailoverMs: catchUpMs === null ? -1 : takeoverMs + PROMOTION_MS + Math.max(lagMs, catchUpMs),
  };
}
