/** Reads from the nodes' replies what has happened to their data. It does no I/O. */
import type { CheckState } from '../../base/check/check-state.ts';
import type { Attached } from '../../base/check/proof.ts';
import type { Collected } from '../status/status-collector.ts';

export type DataChange = Readonly<
  { kind: 'start'; node: number; attached: Attached } | { kind: 'clone'; node: number; donor: number; cloneId: number }
>;

/** Returns the last start of each member, and the clones that `known` lacks. What concerns a donor comes first. */
export function dataChangesIn(
  { replies }: Collected,
  members: readonly number[],
  known: CheckState['clones'],
): readonly DataChange[] {
  const byNode = new Map<number, DataChange[]>();
  for (const [node, reply] of replies) {
    const { reclone, attached } = ('status' in reply && members.includes(node) && reply.status.view.agent) || {};
    const { cloneId = 0, donor = 0 } = reclone ?? {};
    const changes = byNode.getOrInsert(node, []);
    if (cloneId !== 0 && known[node] !== cloneId) changes.push({ kind: 'clone', node, donor, cloneId });
    if (attached) changes.push({ kind: 'start', node, attached });
  }
  const take = (node: number): readonly DataChange[] => {
    const changes = byNode.get(node) ?? [];
    byNode.delete(node);
    return [...(changes[0]?.kind === 'clone' ? take(changes[0].donor) : []), ...changes];
  };
  return [...byNode.keys()].flatMap(take);
}
