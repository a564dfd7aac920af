// The addresses of simulated nodes.

import type { NodeId } from '../../../base/brands.ts';
import type { NodeAddress } from '../../../base/topology.ts';
import type { PeerAddress } from '../../../binlogsvr/state/values.ts';

/** Nothing connects to this address, because the simulated transports route by node id. */
export function addressOf(id: NodeId): NodeAddress {
  return { id, host: `node-${id}`, rw: 1, ro: 2, dump: 3, rpc: 4, mysql: 5, http: 6 };
}

/** Returns the same address in the form that the log stores. */
export function peerAddressOf(id: NodeId): PeerAddress {
  const { host, rpc, rw, ro, dump, mysql, http } = addressOf(id);
  return { host, rpc, ports: { rw, ro, dump, mysql, http } };
}
