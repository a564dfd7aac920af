// Keeps stores that were removed from the cluster from coming back.

import { wasRemoved } from '../state/membership.ts';
import type { ReplicatedState } from '../state/state-types.ts';
import type { Member } from '../state/values.ts';

type Store = Pick<Member, 'node' | 'storeId'>;

/** What Removal needs from the replicated log. */
export type RemovalPort = Readonly<{
  state: ReplicatedState;
  self: Store;
  events: Readonly<{ changed: () => void }>;
}>;

/**
 * Tracks which stores were removed from the cluster and may not come back. A node that was down during its removal
 * never sees it in its own log. It believes a member that reports the removal while refusing the connection, which is
 * safe because a removal is permanent.
 */
export class Removal {
  readonly #replicatedLog: RemovalPort;
  #told = false;

  constructor(replicatedLog: RemovalPort) {
    this.#replicatedLog = replicatedLog;
  }

  of({ node, storeId }: Store): boolean {
    return wasRemoved(this.#replicatedLog.state, node, storeId);
  }

  /** True if this node's own store was removed. */
  get self(): boolean {
    return this.#told || this.of(this.#replicatedLog.self);
  }

  /** Records that a member has reported this node's store as removed. */
  told(): void {
    if (this.#told) return;
    this.#told = true;
    this.#replicatedLog.events.changed();
  }
}
