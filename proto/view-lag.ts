// Reads from a node's view how far its data is behind the cluster. `lagMs` alone compares it only with its own log.

import type { View } from './binlogsvr-types.ts';

type Lagging = Pick<View, 'lagMs' | 'staleness'>;

/** True if the node would not hear of new commits. */
export const isCutOff = ({ staleness }: Lagging): boolean => staleness?.cutOff === true;

/** Returns for how long the node may have lacked a commit, counted from its start at the earliest. */
export const behindMsOf = ({ lagMs, staleness }: Lagging): number => Math.max(lagMs, staleness?.ms ?? 0);

/** Returns the most that the node can lag, or null if it has not caught up since it started. */
export const lagBoundOf = (view: Lagging): number | null => (view.staleness?.unbounded ? null : behindMsOf(view));

/** Returns the node's lag, or null if the node cannot know it. */
export const knownLagOf = (view: Lagging): number | null => (isCutOff(view) ? null : lagBoundOf(view));
