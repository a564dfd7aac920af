/** Tells whether a failover could do without one replica, which may then be held up by a snapshot. */

/** A replica that lags more than this may itself be held up. The proxy's views give lag in steps of a second. */
const LAG_MS_MAX = 2000;

/** `replicas` are the healthy ones in the proxy's view, and `electable` the nodes that may become master. */
export function hasOtherCandidate(
  self: number,
  replicas: readonly Readonly<{ node: number; lagMs: number }>[],
  electable: readonly number[],
): boolean {
  return replicas.some(({ node, lagMs }) => node !== self && lagMs < LAG_MS_MAX && electable.includes(node));
}
