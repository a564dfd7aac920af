// Sorts the nodes that answer by their histories.

import { conflict } from '../../../base/history/lineage.ts';
import type { NodeStatus, View } from '../../../proto/binlogsvr-types.ts';
import { standingIn } from '../../../proto/view-history.ts';

export const haveOtherHistories = (a: View, b: View): boolean => conflict(standingIn(a), standingIn(b));

const rankOf = ({ view }: NodeStatus): number =>
  (view.history?.trouble === 'copy' ? -4 : 0) + (view.quorum ? 2 : 0) + (view.leaseRemainingMs > 0 ? 1 : 0);

/**
 * Returns groups of nodes that can act together. The first is the cluster that the status describes: the one that has a
 * majority, or else the one with the longest log. A node that is behind a fork joins the first group that it fits.
 */
export function groupsByHistory(nodes: readonly NodeStatus[]): readonly (readonly NodeStatus[])[] {
  const groups: NodeStatus[][] = [];
  for (const node of nodes.toSorted((a, b) => rankOf(b) - rankOf(a) || b.view.appliedIndex - a.view.appliedIndex)) {
    const group = groups.find((each) => !each.some(({ view }) => haveOtherHistories(view, node.view)));
    if (group === undefined) groups.push([node]);
    else group.push(node);
  }
  return groups;
}
