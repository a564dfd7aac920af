// The longest time for which writes may stop (docs/SAFETY.md, "Recovery time").

export type RecoveryTerms = Readonly<{
  leaseMs: number;
  /** The longest round trip within the majority that can talk, including the synced write that precedes an answer. */
  roundTripMs: number;
  /** The time that the best candidate needs to fetch and apply what it lacks of the log. */
  backlogMs: number;
}>;

/** One lease is for a master to notice that it cannot commit, and one for the other nodes to wait for its end. */
const LEASES = 2;
/** The fence, the election and the promotion take about half of these. The others allow for one lost campaign. */
const ROUND_TRIPS = 20;
/** The time for the margin between the clocks, the candidates' turns and the opening of mysqld. */
const LOCAL_WORK_MS = 3_000;

/** Writes resume within this time if a majority of the voters can talk, and one of them has usable data. */
export function recoveryMsMax({ leaseMs, roundTripMs, backlogMs }: RecoveryTerms): number {
  return LEASES * leaseMs + ROUND_TRIPS * roundTripMs + backlogMs + LOCAL_WORK_MS;
}
