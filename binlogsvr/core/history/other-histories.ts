// Remembers the nodes that were met with another history.

import type { MonoMs, NodeId } from '../../../base/brands.ts';
import type { Extent } from '../../../base/history/lineage.ts';
import type { OtherHistory } from '../../../proto/binlogsvr-types.ts';
import type { LogStore } from '../store/store-port.ts';

/** This key is stored, so it must not be renamed. */
const META = 'other-histories';
const OTHERS_MAX = 16;
/** A refused node dials again every second, so after this time it is gone. */
const PRESENT_MS = 5_000;

/**
 * The list is in the store until an operator chooses a history. The other history may vanish, as when a disk is mounted
 * over it, and this list is then the only sign of its commits.
 */
export class OtherHistories {
  readonly #store: LogStore;
  readonly #metAt = new Map<NodeId, MonoMs>();
  #list: readonly OtherHistory[];

  private constructor(store: LogStore, list: readonly OtherHistory[]) {
    this.#store = store;
    this.#list = list;
  }

  static async load(store: LogStore): Promise<OtherHistories> {
    return new OtherHistories(store, JSON.parse((await store.getMeta(META)) ?? '[]') as readonly OtherHistory[]);
  }

  get list(): readonly OtherHistory[] {
    return this.#list;
  }

  /** Returns the nodes that still run with another history. */
  present(now: MonoMs): readonly NodeId[] {
    return [...this.#metAt].filter(([, at]) => now - at < PRESENT_MS).map(([node]) => node);
  }

  /** Resolves when the list is on disk. It is written once for each store, although that may go on taking writes. */
  async met(node: NodeId, storeId: string, id: string, extent: Extent, now: MonoMs): Promise<void> {
    this.#metAt.set(node, now);
    const isSame = (each: OtherHistory): boolean => each.node === node && each.storeId === storeId;
    const known = this.#list.find(isSame);
    const entry = { node, storeId, id, transactions: extent.transactions, lastCommitAt: extent.lastCommitAt };
    this.#list = known
      ? this.#list.map((each) => (each === known ? entry : each))
      : [...this.#list, entry].slice(-OTHERS_MAX);
    if (known === undefined) await this.#save();
  }

  admitted(node: NodeId): void {
    this.#metAt.delete(node);
  }

  async forget(): Promise<void> {
    this.#metAt.clear();
    this.#list = [];
    await this.#save();
  }

  #save(): Promise<void> {
    return this.#store.putMeta(META, JSON.stringify(this.#list));
  }
}
