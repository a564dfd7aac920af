import type { NodeId } from '../../../base/brands.ts';
import { PhxError } from '../../../base/errors.ts';
import type { MemberChange, MemberOutcome } from '../../../proto/binlogsvr-types.ts';
import type { ClusterClient } from '../../cluster-client.ts';
import type { MemberAccess } from './reach.ts';
import { type Seen, seenOf } from './seen.ts';

/** Reaches the members of a real cluster by RPC. */
export class RemoteMembers implements MemberAccess {
  readonly #cluster: ClusterClient;
  #seen: Seen | null = null;

  constructor(cluster: ClusterClient) {
    this.#cluster = cluster;
  }

  async poll(): Promise<Seen> {
    const { nodes, replies } = await this.#cluster.ask();
    this.#seen = seenOf(nodes, replies);
    return this.#seen;
  }

  async change(node: NodeId, change: MemberChange, timeoutMs: number): Promise<MemberOutcome> {
    const address = this.#seen?.nodes.find(({ id }) => id === node);
    if (address === undefined) throw new PhxError('UNAVAILABLE', `The address of node ${node} is not known yet.`);
    await this.#cluster.confirmTurn();
    await using client = this.#cluster.node(address);
    return await client.changeMember(change, timeoutMs);
  }
}
