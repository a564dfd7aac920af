// Decides when a simulated operator bootstraps a Group Replication group again.

/** The time that an operator needs to start work on a group that cannot recover by itself. */
const CALLED_MS = 15_000;
/**
 * The wait for a group that still has a majority. It elects a new primary after about 22 s by itself, and stopping it
 * earlier only prolongs the outage.
 */
const PATIENCE_MS = 60_000;

/**
 * Tells whether the operator bootstraps a group whose mysqlds have all been up for `ms` without a primary. `states`
 * holds each one's own MEMBER_STATE from performance_schema.replication_group_members.
 */
export function stepsIn(states: readonly string[], ms: number): boolean {
  const inGroup = states.filter((state) => state === 'ONLINE' || state === 'RECOVERING');
  return ms >= (inGroup.length * 2 > states.length ? PATIENCE_MS : CALLED_MS);
}
