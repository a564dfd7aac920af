// Finds the members that run at another address than the log says.

import type { NodeId } from '../../../base/brands.ts';
import type { Member, PeerAddress } from '../state/values.ts';

const PORTS = ['rw', 'ro', 'dump', 'mysql', 'http'] as const;

/**
 * Returns those members with their new addresses. A node's own configuration decides where it is, and `running` is
 * what the nodes say about themselves. `configured` stands in for a log that is too old to hold addresses.
 */
export function movedMembers(
  members: readonly Member[],
  running: readonly Pick<Member, 'node' | 'storeId' | 'address'>[],
  configured: ReadonlyMap<NodeId, PeerAddress>,
): readonly Member[] {
  return members.flatMap((member) => {
    const address = running.find(({ node, storeId }) => node === member.node && storeId === member.storeId)?.address;
    const known = member.address ?? configured.get(member.node);
    return address === undefined || (known !== undefined && isSame(known, address)) ? [] : [{ ...member, address }];
  });
}

/** The log stores a port of 0 as an absent one. */
function isSame(a: PeerAddress, b: PeerAddress): boolean {
  return (
    a.host === b.host && a.rpc === b.rpc && PORTS.every((port) => (a.ports?.[port] ?? 0) === (b.ports?.[port] ?? 0))
  );
}
