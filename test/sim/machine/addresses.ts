// The addresses of simulated nodes.

import { type NodeId, nodeId } from '../../../base/brands.ts';
import type { NodeAddress } from '../../../base/topology.ts';
import type { PeerAddress } from '../../../binlogsvr/core/state/values.ts';

/** Where a node runs, and where its configuration has each node. A host has the number of its node, unless it is a copy's. */
export type Site = Readonly<{ place: NodeId; configured: (node: NodeId) => NodeId }>;

export const homeOf = (id: NodeId): Site => ({ place: id, configured: (node) => node });

/** The simulated transports route by the number in the host's name. */
export function addressOf(id: NodeId): NodeAddress {
  return addressAt(id, id);
}

export function addressAt(id: NodeId, place: NodeId): NodeAddress {
  return { id, host: `node-${place}`, rw: 1, ro: 2, dump: 3, rpc: 4, mysql: 5, http: 6 };
}

export const placeOf = ({ host }: Pick<NodeAddress, 'host'>): NodeId => nodeId(Number(host.slice('node-'.length)));

/** Returns the address of a host in the form that the log stores. */
export function peerAddressOf(place: NodeId): PeerAddress {
  const { host, rpc, rw, ro, dump, mysql, http } = addressOf(place);
  return { host, rpc, ports: { rw, ro, dump, mysql, http } };
}
