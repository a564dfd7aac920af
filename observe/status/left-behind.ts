// Recognises a node that answers but no longer follows the log, because it is cut off or its disk hangs.

import type { NodeId } from '../../base/brands.ts';
import type { View } from '../../proto/binlogsvr-types.ts';
import { knownLagOf } from '../../proto/view-lag.ts';
import type { Reply } from './reply.ts';
import type { Warning } from './warning.ts';

/** These take four seconds by default, which is more than the replies of one poll usually lie apart. */
const MISSED_RENEWALS_MAX = 8;

/** It counts the master's renewals, because those enter the log at a steady rate whatever the load is. */
export function isLeftBehind(view: View, all: readonly View[]): boolean {
  const master = all.find(({ leaseRemainingMs, epoch }) => leaseRemainingMs > 0 && epoch >= view.epoch);
  if (master === undefined) return false;
  return master.renewal - (view.epoch === master.epoch ? view.renewal : 0) > MISSED_RENEWALS_MAX;
}

/** Returns the lag that people are shown for the node, or null if it is unknown. */
export function shownLagOf(view: View, all: readonly View[]): number | null {
  const lagMs = view.agent?.silent || isLeftBehind(view, all) ? null : knownLagOf(view);
  return lagMs === null ? null : Math.round(lagMs);
}

/** Such a node is shown without a lag, so it would otherwise look healthy. */
export function leftBehindWarnings(all: readonly View[]): readonly Warning[] {
  return all
    .filter((view) => view.membership?.kind !== 'removed' && isLeftBehind(view, all))
    .map(({ node }) => ({
      node,
      text: 'has not stored the last seconds of the log; if this lasts, check its network and its disk',
    }));
}

/** A voter that reaches only the other replicas still follows the log, but its proxy has no way to the master. */
export function brokenLinkWarnings(replies: ReadonlyMap<NodeId, Reply>, master: number): readonly Warning[] {
  const misses = (from: number, to: number): boolean => {
    const reply = replies.get(from as NodeId);
    if (reply === undefined || 'error' in reply || reply.status.view.membership?.kind !== 'voter') return false;
    return reply.status.peers.some(({ node, connected }) => node === to && !connected);
  };
  return [...replies.keys()]
    .filter((node) => misses(node, master) && misses(master, node))
    .map((node) => ({
      node,
      text: `cannot reach the master, node ${master}, so writes through its ports may fail; if this lasts, check the network between them`,
    }));
}
