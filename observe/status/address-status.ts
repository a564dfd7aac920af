// Compares the three addresses of a node: where it runs, what the log holds, and what this configuration says.

import type { NodeId } from '../../base/brands.ts';
import { type NodeAddress, rpcAddress } from '../../base/topology.ts';
import type { MemberStatus } from '../../proto/binlogsvr-types.ts';
import type { Reply } from './reply.ts';

export const ADDRESS_ADVICE =
  'List the present address of every node under [[nodes]] in every configuration, and restart the nodes whose file ' +
  'changed. The log records new addresses by itself once a majority is connected.';

/** Returns the members with the addresses at which they say that they run, which the log may not hold yet. */
export function atOwnAddresses(
  members: readonly MemberStatus[],
  replies: ReadonlyMap<NodeId, Reply>,
): readonly MemberStatus[] {
  return members.map((member) => {
    const reply = replies.get(member.node as NodeId);
    return reply === undefined || 'error' in reply ? member : { ...member, ...reply.status.address };
  });
}

/** The log lacks the statement-aware port, and so does a configuration that was written before the node was added. */
export function withOwnSplitPort(node: NodeAddress, reply: Reply | undefined): NodeAddress {
  const split = reply !== undefined && 'status' in reply ? reply.status.address?.split : 0;
  return split ? { ...node, split } : node;
}

/** Returns a clause about a node that is not where the log says, or may not be. It is '' for any other node. */
export function addressNote(
  id: NodeId,
  reply: Reply,
  members: readonly MemberStatus[],
  configured: readonly NodeAddress[],
): string {
  const member = members.find(({ node }) => node === id);
  const address = 'error' in reply ? configured.find((node) => node.id === id) : reply.status.address;
  if (member === undefined || member.host === '' || !address) return '';
  const [logged, other] = [rpcAddress(member), rpcAddress(address)];
  if (logged === other) return '';
  if ('error' in reply) return `is at ${other} in this configuration, but at ${logged} in the log`;
  const moved = `has moved to ${other}, but the log still has ${logged}`;
  const holder = members.find((each) => rpcAddress(each) === other);
  if (holder === undefined) return moved;
  return `${moved}, and has the new address for node ${holder.node}. If nodes swap addresses, give one of them another rpc port`;
}
