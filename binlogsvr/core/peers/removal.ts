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
 * safe because a removal is permanent within one history.
 */
export class Removal {
  readonly #replicatedLog: RemovalPort;
  /** The node that has reported this node's removal, or 0. */
  #toldBy = 0;

  constructor(replicatedLog: RemovalPort) {
    this.#replicatedLog = replicatedLog;
  }

  of({ node, storeId }: Store): boolean {
    return wasRemoved(this.#replicatedLog.state, node, storeId);
  }

  /** True if this node's own store was removed. */
  get self(): boolean {
    return this.#toldBy !== 0 || this.of(this.#replicatedLog.self);
  }

  /**
   * The removal was part of another history, if an operator has chosen this one, or if the node `by` that reported it
   * now accepts this node.
   */
  forgetReport(by = this.#toldBy): void {
    if (by === this.#toldBy) this.#toldBy = 0;
  }

  /** Records that a member has reported this node's store as removed. */
  told(by: number): void {
    if (this.#toldBy !== 0) return;
    this.#toldBy = by;
    this.#replicatedLog.events.changed();
  }
}
