// Remembers how far the members were that are no longer connected.

import type { InstanceId, NodeId } from '../../../base/brands.ts';
import type { LogStore } from '../store/store-port.ts';
import type { Need } from './purge-policy.ts';

const META = 'absent-members';

/**
 * A member that is down cannot repeat its position to a node that has restarted, so the store keeps it. That is written
 * when a member leaves or returns. It may be out of date, so it only serves the status, and never decides a purge.
 */
export class AbsentMembers {
  readonly #store: Pick<LogStore, 'getMeta' | 'putMeta'>;
  #positions = new Map<NodeId, InstanceId>();
  /** What the store has, or null until that has been read. */
  #stored: string | null = null;

  constructor(store: Pick<LogStore, 'getMeta' | 'putMeta'>) {
    this.#store = store;
  }

  /** Gives a member that has not reported to this process the position that is remembered. */
  placed(need: Need): Need {
    return { ...need, executed: need.executed ?? this.#positions.get(need.node) ?? null };
  }

  /**
   * Remembers these members, and forgets all others. Nobody has seen a member leave that crashed together with the
   * others. It cannot have executed more than there is, so it is placed at `logEnd`, unless that is not known yet.
   */
  async keep(absent: readonly Need[], logEnd: InstanceId | null): Promise<void> {
    if (this.#stored === null) {
      this.#stored = (await this.#store.getMeta(META)) ?? '[]';
      this.#positions = new Map(JSON.parse(this.#stored) as [NodeId, InstanceId][]);
    }
    const known = absent
      .map((need) => ({ node: need.node, executed: this.placed(need).executed ?? logEnd }))
      .flatMap(({ node, executed }) => (executed === null ? [] : [[node, executed] as const]));
    this.#positions = new Map(known);
    const json = JSON.stringify(known);
    if (json === this.#stored) return;
    await this.#store.putMeta(META, json);
    this.#stored = json;
  }
}
