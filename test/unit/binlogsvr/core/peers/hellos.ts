import { nodeId } from '../../../../../base/brands.ts';
import type { PeerHello } from '../../../../../binlogsvr/core/peers/peer-transport.ts';

/** Returns a hello that has none of the optional fields. The fields in `more` override the defaults. */
export const helloOf = (node: number, more: Partial<PeerHello> = {}): PeerHello => ({
  node: nodeId(node),
  storeId: `store ${node}`,
  incarnation: 1,
  durableSeq: 0,
  chosenUpTo: 0,
  empty: false,
  founders: [],
  leaseAge: null,
  ...more,
});
