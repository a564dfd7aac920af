// Tells the operator how to go on when a node may hold writes that are not in the log.

import type { ClusterStatus, NodeState } from './status.ts';

export const UNLOGGED_TEXT = 'may hold writes that are not in the replicated log';
const HOW_TO_READ = 'docs/RECOVERY.md#read-data-that-was-set-aside';

/** Says how to spread those writes or give them up, or returns null if the node has no such mark. */
export function unloggedAdvice(node: NodeState, { nodes, master }: ClusterStatus, where: string): string | null {
  const { id, unlogged, serving, keepsData } = node;
  if (unlogged === undefined) return null;
  const spread = `\`phxsql repair --from ${id}${where}\``;
  const others = nodes.filter((each) => each.id !== id && each.kind !== 'witness' && each.state !== 'removed');
  const rank = (each: NodeState): number =>
    (each.serving ? 0 : 4) + (each.unlogged ? 2 : 0) + (each.id === master ? 0 : 1);
  const [donor] = others.toSorted((a, b) => rank(a) - rank(b));
  const isStuck = !serving && keepsData !== undefined;
  if (isStuck && others.every((each) => each.keepsData !== undefined)) {
    return `No node has data that fits the log. Dump the data of this one as ${HOW_TO_READ} shows, and import it into a new cluster.`;
  }
  if (donor === undefined) return `Take a new backup, and end this alarm with ${spread}.`;
  const giveUp = `\`phxsql repair ${id} --from ${donor.id}${where}\``;
  if (isStuck) {
    return `Its data no longer fits the log. Run ${giveUp}, which sets that data aside. ${HOW_TO_READ} says how to get rows out of it afterwards.`;
  }
  return `First see what differs with \`phxsql verify --report-only${where}\`, because those writes may also have changed or deleted rows. To give them up, run ${giveUp}. To copy them to all nodes, run ${spread}.`;
}
