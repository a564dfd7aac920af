// The intervals of the agent's periodic work, which runs on the heartbeat of its process (base/heartbeat.ts).

/** mysqld is probed this often. It also limits how long the holes last that batches leave in gtid_executed. */
export const AGENT_BEAT_MS = 200;
/** The interval while nobody writes. A renewal of the lease needs an answer that is at most a second old. */
export const CALM_BEAT_MS = 2 * AGENT_BEAT_MS;
/** Time limits are checked this often while the node is not steady (steady.ts). */
export const ALERT_BEAT_MS = AGENT_BEAT_MS / 2;
