// Tells the operator how to go on when a node may hold writes that are not in the log.

import type { ClusterStatus, NodeState } from './status.ts';

export const UNLOGGED_TEXT = 'may hold writes that are not in the replicated log';

/** Says how to spread those writes or give them up, or returns null if the node has no such mark. */
export function unloggedAdvice(node: NodeState, { nodes, master }: ClusterStatus, where: string): string | null {
  const { id, unlogged, serving, keepsData } = node;
  if (unlogged === undefined) return null;
  const spread = `\`phxsql repair --from ${id}${where}\``;
  const others = nodes.filter((each) => each.id !== id && each.kind !== 'witness' && each.state !== 'removed');
  const donor = others.find((each) => each.id === master) ?? others.find((each) => each.serving) ?? others[0];
  if (donor === undefined) return `Take a new backup, and end this alarm with ${spread}.`;
  const giveUp = `\`phxsql repair ${id} --from ${donor.id}${where}\``;
  if (!serving && keepsData !== undefined) {
    return (
      `Its data no longer fits the log. Run ${giveUp}, which sets that data aside. ` +
      'To keep those writes, then dump and import them as docs/RECOVERY.md#read-data-that-was-set-aside shows.'
    );
  }
  return `To copy them to all nodes, run ${spread}. To give them up, run ${giveUp}.`;
}
