/**
 * Detects a process whose event loop has stopped: its supervisor sends checks, and it answers them. Checks are counted
 * instead of seconds, so time in which the supervisor itself stood still (a suspended or busy machine) does not count.
 *
 *   starting ──answer──► answering ◄──answer── waiting ──too many in a row──► frozen: SIGKILL, then started again
 *      └──────────────too many─────────────────────────────────────────────────▲
 */
export const ASK_EVERY_MS = 1_000;

/** How many unanswered checks make a process count as frozen. */
export type Patience = Readonly<{
  /** Since the last answer. */
  unansweredMax: number;
  /** Before the first answer, while the process loads and opens its files. */
  startMax: number;
}>;

/** Clients hang in a frozen proxy, so killing it costs only connections that are lost anyway. */
export const PROXY_PATIENCE: Patience = { unansweredMax: 5, startMax: 60 };
/** Longer than any lease. The cluster has failed over by then, and the kill only brings the node back. */
export const COMPONENT_PATIENCE: Patience = { unansweredMax: 10, startMax: 120 };
/** How many checks binlogsvr may miss from its supervisor. It is more than the supervisor allows any child. */
export const SUPERVISOR_PATIENCE: Patience = { unansweredMax: 20, startMax: Number.POSITIVE_INFINITY };

export type Liveness = Readonly<{ answered: boolean; unanswered: number }>;

export const NOT_ASKED: Liveness = { answered: false, unanswered: 0 };
export const HEARD: Liveness = { answered: true, unanswered: 0 };

/** The state after one more check has been sent. */
export const asked = ({ answered, unanswered }: Liveness): Liveness => ({ answered, unanswered: unanswered + 1 });

export function isFrozen({ answered, unanswered }: Liveness, { unansweredMax, startMax }: Patience): boolean {
  return unanswered > (answered ? unansweredMax : startMax);
}
