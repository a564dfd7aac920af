// Chooses the node that a command asks to store a value in the log.

import type { View } from '../proto/binlogsvr-types.ts';

/**
 * While the master's lease runs, no other node can store a value. Otherwise any voter with a majority can. A node whose
 * disk hangs still answers and still claims to lead, so the voters take turns, and a master that has lost its lease
 * comes last.
 *
 * @param failed the nodes that this command has asked in vain, in that order
 * @param leaves a node that cannot store this value, unless it is the master and switches over first
 */
export function chooseProposer(views: readonly View[], failed: readonly number[], leaves = 0): View | undefined {
  const epoch = Math.max(...views.map((view) => view.epoch));
  const newest = views.filter((view) => view.epoch === epoch);
  const master = newest.find((view) => view.open && view.master === view.node);
  if (master?.quorum && (master.leaseRemainingMs > 0 || !newest.some(({ takeoverDue }) => takeoverDue))) return master;
  return views
    .filter(({ node, voting, quorum, baseline }) => voting && quorum && baseline && node !== leaves)
    .sort(
      (a, b) =>
        failed.lastIndexOf(a.node) - failed.lastIndexOf(b.node) ||
        b.epoch - a.epoch ||
        Number(a === master) - Number(b === master) ||
        Number(b.leader) - Number(a.leader),
    )[0];
}
