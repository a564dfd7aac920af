// Detects stores that were rolled back, for example by restoring a disk snapshot.

import { setBounded } from '../../../base/bounded-map.ts';
import type { MonoMs, NodeId } from '../../../base/brands.ts';
import { PhxError } from '../../../base/errors.ts';
import { ruleHolds } from '../../../base/rules.ts';
import { beginIncarnation, type Incarnation, type StorePosition, stillHas, writerOf } from '../store/incarnations.ts';
import type { LogStore } from '../store/store-port.ts';
import { DEFAULT_PACE, type UpkeepPace } from '../upkeep-pace.ts';
import type { PeerHello } from './peer-transport.ts';

const META = 'peer-floors';
/** The number of stores remembered per node. An old store may come back long after it was replaced. */
const STORES_PER_NODE_MAX = 4;

type Watermark = {
  /** The newest record that the store confirmed as durable, and the process that wrote it (0 if unknown). */
  seq: number;
  writer: number;
  /** The process that sent the last hello. Its store cannot be rolled back while it runs. */
  incarnation: number;
  /** The `writer` of the records it confirms from now on: `incarnation`, or 0 if its build does not report this. */
  writes: number;
};

/**
 * Remembers the newest record that each peer's store has confirmed as durable. A store that comes back without that
 * record, after a restored disk snapshot or lost writes, has forgotten some of its votes. It must not be counted again
 * (docs/SCHEDULES.md 6).
 */
export class PeerWatermarks {
  /** The incarnation of this process. */
  readonly incarnation: number;
  /** The processes that have written to this node's store. This process is the last one. */
  readonly incarnations: readonly Incarnation[];
  readonly #store: LogStore;
  readonly #watermarks: Map<NodeId, Map<string, Watermark>>;
  readonly #saveEveryMs: number;
  #dirty = false;
  /** Set when this node's own store turns out to be rolled back. It rejects once that is recorded on disk. */
  #forgotten: Promise<never> | null = null;
  #savedAt = 0;
  #saving: Promise<void> | null = null;

  private constructor(
    store: LogStore,
    incarnation: number,
    incarnations: readonly Incarnation[],
    watermarks: Map<NodeId, Map<string, Watermark>>,
    saveEveryMs: number,
  ) {
    this.#store = store;
    this.incarnation = incarnation;
    this.incarnations = incarnations;
    this.#watermarks = watermarks;
    this.#saveEveryMs = saveEveryMs;
  }

  /** Loads the watermarks and records this process's incarnation in the store. That record is durable on return. */
  static async load(
    store: LogStore,
    incarnation: number,
    { floorsMs }: UpkeepPace = DEFAULT_PACE,
  ): Promise<PeerWatermarks> {
    const incarnations = await beginIncarnation(store, incarnation);
    const json = await store.getMeta(META);
    const saved = json === null ? [] : (JSON.parse(json) as [NodeId, [string, number, number?][]][]);
    const watermarkOf = (seq: number, writer = 0): Watermark => ({ seq, writer, incarnation: 0, writes: 0 });
    const watermarks = saved.map(
      ([node, stores]) => [node, new Map(stores.map(([id, seq, writer]) => [id, watermarkOf(seq, writer)]))] as const,
    );
    return new PeerWatermarks(store, incarnation, incarnations, new Map(watermarks), floorsMs);
  }

  /** Returns the record that the peer's store once confirmed as durable but no longer has, or null if it lost none. */
  wentBack({ node, storeId, incarnation, durableSeq, lives }: PeerHello): StorePosition | null {
    const watermark = this.#watermarks.get(node)?.get(storeId);
    if (
      watermark === undefined ||
      watermark.incarnation === incarnation ||
      !ruleHolds('store-that-went-back-is-refused')
    )
      return null;
    const { seq, writer } = watermark;
    const known = ruleHolds('records-have-their-life') ? (lives ?? []) : [];
    return stillHas(known, durableSeq, { seq, incarnation: writer }) ? null : { seq, incarnation: writer };
  }

  /**
   * Handles a peer's claim that this node's store was rolled back. If that is true, the store does not know what it
   * voted for. It is marked accordingly and the process exits. The next process sets the store aside, learns the log,
   * and votes again once the log has replaced the old store.
   */
  refused(by: NodeId, seen: StorePosition): void {
    const { durableSeq } = this.#store;
    if (stillHas(this.incarnations, durableSeq, seen) || this.#forgotten !== null) return;
    const reason =
      durableSeq < seen.seq
        ? `this store went back in time: node ${by} has seen its record ${seen.seq}, the newest one is ${durableSeq}`
        : `this store went back in time: node ${by} has seen a different version of its record ${seen.seq}`;
    this.#forgotten = this.#store.markForgotten(reason).then(() => {
      throw new PhxError('AMNESIA', reason, {
        hint: 'nothing to do: the node joins again as a learner, and then votes again',
      });
    });
    this.#forgotten.catch(() => {});
  }

  /** Returns the reason to refuse the peer's store. If there is none, records the hello and returns null. */
  check(hello: PeerHello): string | null {
    const { node, storeId, durableSeq } = hello;
    const seen = this.wentBack(hello);
    if (seen === null) {
      this.#note(hello);
      return null;
    }
    const now = durableSeq < seen.seq ? `has ${durableSeq}` : 'has another one';
    return `store ${storeId} of node ${node} went back in time: it confirmed record ${seen.seq} and now ${now}`;
  }

  /** Records that a message from that store has confirmed the record `seq`. */
  confirmed(node: NodeId, storeId: string, seq: number): void {
    const watermark = this.#watermarks.get(node)?.get(storeId);
    if (watermark !== undefined && seq > watermark.seq) {
      watermark.seq = seq;
      watermark.writer = watermark.writes;
      this.#dirty = true;
    }
  }

  /** Saves the watermarks when due. Rejects with AMNESIA once this node's own store is known to be rolled back. */
  async tick(now: MonoMs): Promise<void> {
    if (this.#forgotten !== null) await this.#forgotten;
    if (now - this.#savedAt < this.#saveEveryMs) return;
    this.#savedAt = now;
    await this.save();
  }

  save(): Promise<void> {
    if (this.#saving !== null) return this.#saving;
    if (!this.#dirty) return Promise.resolve();
    this.#dirty = false;
    const json = JSON.stringify(
      [...this.#watermarks].map(([node, stores]) => [
        node,
        [...stores].map(([id, { seq, writer }]) => [id, seq, writer]),
      ]),
    );
    this.#saving = this.#store.putMeta(META, json).finally(() => {
      this.#saving = null;
    });
    return this.#saving;
  }

  #note({ node, storeId, durableSeq, incarnation, lives }: PeerHello): void {
    let stores = this.#watermarks.get(node);
    if (stores === undefined) {
      stores = new Map();
      this.#watermarks.set(node, stores);
    }
    const before = stores.get(storeId);
    stores.delete(storeId);
    const writes = lives === undefined ? 0 : incarnation;
    const { seq, writer } =
      before !== undefined && before.seq >= durableSeq
        ? before
        : { seq: durableSeq, writer: writerOf(lives ?? [], durableSeq) };
    setBounded(stores, storeId, { seq, writer, incarnation, writes }, STORES_PER_NODE_MAX);
    this.#dirty = true;
  }
}
