// Tells the operator how to go on when a node has stopped and keeps data that differs from the master's.

import { nodeList } from '../../base/text/wording.ts';
import { GtidSet } from '../../mysql/gtid/gtid-set.ts';
import type { ClusterStatus, NodeState } from './status.ts';
import { unloggedAdvice } from './unlogged-status.ts';

/**
 * Offers the two ways on, or returns null if the node is not in that state. Its data cannot be copied as it is, because
 * a copy would stop at the same transaction. To skip that, a majority must remain without the nodes that executed it.
 */
export function keptDataAdvice(node: NodeState, status: ClusterStatus, where: string): string | null {
  const { id, keepsData } = node;
  const { master, nodes, voters } = status;
  if (keepsData !== undefined && node.unlogged !== undefined) return unloggedAdvice(node, status, where);
  if (keepsData === undefined || master === null) return null;
  const replace = `\`phxsql repair ${id} --from ${master}${where}\` copies the master's data and sets that of node ${id} aside`;
  const { stoppedAt } = keepsData;
  if (stoppedAt === null) return `If no node with its data can return, ${replace}.`;
  const ahead = nodes.filter(({ gtidExecuted }) => GtidSet.parse(gtidExecuted ?? '').contains(stoppedAt));
  const left = voters.reachable - ahead.filter(({ kind }) => kind !== 'learner').length;
  const keep =
    left * 2 > voters.total
      ? `To keep the data of node ${id} instead, stop ${nodeList(ahead.map((each) => each.id))} with \`phxsql node stop --force\`, and give up the transaction that does not fit with \`phxsql skip-transaction ${stoppedAt}${where}\``
      : `If node ${id} has the right rows, first read them with \`phxsql sql --direct --node ${id}${where}\`, and correct them on the master`;
  return `Decide which data is right. ${replace}. ${keep}.`;
}
