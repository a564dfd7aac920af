/** The settings of flow control, which bounds how long a replica needs to become master. */
export type FlowPolicy = Readonly<{
  /** Acknowledgements are delayed while the least-lagged electable replica lags more than this. */
  maxCandidateLagMs: number;
  /** The longest delay between two acknowledgements. 0 switches flow control off. */
  maxDelayMs: number;
  /** A session that blocks a candidate's applier for this long is killed. With 0, none is. */
  killBlockersAfterMs: number;
}>;

/**
 * A replica's agent reports its progress every 200 ms, from a probe that may be another 200 ms old. A lower bound would
 * delay acknowledgements although the replica keeps up.
 */
export const CANDIDATE_LAG_MS_MIN = 500;
/**
 * The master's agent gives up its lease when commits wait for 3 s without progress (agent/roles/lease-keeper.ts). The
 * delay stays well below that, so that a delay, the next append and a late probe together never look like a stuck
 * master.
 */
export const DELAY_MS_MAX = 1_000;

export const DEFAULT_FLOW: FlowPolicy = { maxCandidateLagMs: 1_000, maxDelayMs: 500, killBlockersAfterMs: 1_000 };
