// The store's in-memory summary of the records on disk.

import { type Ballot, type InstanceId, instanceId, NO_BALLOT, NO_INSTANCE } from '../../../base/brands.ts';
import { invariant } from '../../../base/invariant.ts';
import { CHOSEN_BALLOT } from '../paxos/types.ts';
import { asBuffer } from './bytes.ts';
import { BLOCK_INSTANCES, type Block, type Checkpoint, wholeBlocks } from './index-format.ts';
import { type Content, endOf, KIND, type Place, type Slot } from './segment-format.ts';
import { firstRetained, type PurgePoint, type SavedState } from './store-port.ts';

/**
 * A checkpoint is due when this many instances can be sealed, or when this many bytes or other records follow the last
 * one. Opening a store replays everything after the checkpoint, so these limit the time and the memory that it takes.
 */
export const CHECKPOINT_INSTANCES = 1024;
export const CHECKPOINT_BYTES = 32 * 1024 * 1024;
export const CHECKPOINT_OTHER_RECORDS = 64;

export type CheckpointPlan = Readonly<{ checkpoint: Checkpoint; blocks: readonly Block[] }>;

/** The checkpoint of a store without records. */
export function emptyCheckpoint(end: Place): Checkpoint {
  return { end, sealed: NO_INSTANCE, open: [], seq: 0, promised: NO_BALLOT, meta: {}, applied: null, base: null };
}

/**
 * The store's in-memory summary of its records: the last checkpoint plus the records that follow it. A record is added
 * only when it is on disk. The ledger does no I/O. Its size is bounded by the Paxos window plus the instances that are
 * applied but not yet sealed, which means entered in the index.
 */
export class Ledger {
  #end: Place;
  #sealed: InstanceId;
  #settled: InstanceId;
  #base: PurgePoint | null;
  #promised: Ballot;
  #durableSeq: number;
  #applied: SavedState | null;
  readonly #meta: Map<string, string>;
  /** The newest record of each instance that is neither sealed nor purged. */
  readonly #live: Map<InstanceId, Slot>;
  /** Where the checkpoint that is on disk ends. */
  #checkpointed: Place;
  #otherRecords = 0;

  constructor(checkpoint: Checkpoint) {
    this.#end = checkpoint.end;
    this.#checkpointed = checkpoint.end;
    this.#sealed = checkpoint.sealed;
    this.#base = checkpoint.base;
    this.#settled = instanceId(Math.max(checkpoint.sealed, this.firstRetained - 1));
    this.#promised = checkpoint.promised;
    this.#durableSeq = checkpoint.seq;
    this.#applied = checkpoint.applied;
    this.#meta = new Map(Object.entries(checkpoint.meta));
    this.#live = new Map(checkpoint.open);
  }

  /** The place that follows the newest record. */
  get end(): Place {
    return this.#end;
  }
  /** The slots up to this instance are in the index. */
  get sealed(): InstanceId {
    return this.#sealed;
  }
  /** The instances up to this one are chosen and keep their current record. A later record counts only as a promise. */
  get settled(): InstanceId {
    return this.#settled;
  }
  get base(): PurgePoint | null {
    return this.#base;
  }
  get firstRetained(): InstanceId {
    return firstRetained(this.#base);
  }
  /** The highest ballot that was promised or accepted. */
  get promised(): Ballot {
    return this.#promised;
  }
  get durableSeq(): number {
    return this.#durableSeq;
  }
  get applied(): SavedState | null {
    return this.#applied;
  }
  get appliedIndex(): InstanceId {
    return this.#applied?.appliedIndex ?? NO_INSTANCE;
  }
  get meta(): ReadonlyMap<string, string> {
    return this.#meta;
  }
  get live(): ReadonlyMap<InstanceId, Slot> {
    return this.#live;
  }
  /** The acceptor has never promised or accepted anything. */
  get isEmpty(): boolean {
    return this.#promised === NO_BALLOT && this.#settled === NO_INSTANCE && this.#live.size === 0;
  }

  /** The oldest segment that opening the store would read. */
  get oldestOpenSegment(): number {
    let oldest = this.#checkpointed.segment;
    for (const { segment } of this.#live.values()) oldest = Math.min(oldest, segment);
    return oldest;
  }

  /** Adds the next record, whether it was just written or is being replayed. */
  note({ kind, seq, instance, ballot, payload }: Content, slot: Slot): void {
    this.#end = endOf(slot);
    if (seq > this.#durableSeq) this.#durableSeq = seq;
    const votes = kind === KIND.entry || kind === KIND.promise;
    if (votes && ballot !== CHOSEN_BALLOT && ballot > this.#promised) this.#promised = ballot;
    if (kind === KIND.entry || kind === KIND.damaged) {
      if (instance > this.#settled) this.#live.set(instance, slot);
      return;
    }
    this.#otherRecords += 1;
    if (kind === KIND.meta) this.#meta.set(...(JSON.parse(asBuffer(payload).toString()) as [string, string]));
    if (kind === KIND.base) this.#noteBase(JSON.parse(asBuffer(payload).toString()) as PurgePoint);
  }

  /** Marks the saved state as applied and returns null. If an instance up to it has no record, it returns that one. */
  takeApplied(state: SavedState): InstanceId | null {
    for (let i = Math.max(this.#settled, this.appliedIndex) + 1; i <= state.appliedIndex; i += 1) {
      if (!this.#live.has(i as InstanceId)) return instanceId(i);
    }
    if (state.appliedIndex >= this.appliedIndex) this.#applied = state;
    return null;
  }

  get checkpointDue(): boolean {
    return (
      this.#sealable - this.#sealed >= CHECKPOINT_INSTANCES ||
      this.#end.position - this.#checkpointed.position >= CHECKPOINT_BYTES ||
      this.#otherRecords > CHECKPOINT_OTHER_RECORDS
    );
  }

  /** True if a new checkpoint would cover more than the one on disk. */
  get checkpointUseful(): boolean {
    return this.#sealable > this.#sealed || this.#end.position > this.#checkpointed.position;
  }

  /** Begins a checkpoint. Records may be noted while it is written, but only one checkpoint may be under way. */
  planCheckpoint(): CheckpointPlan {
    const sealed = this.#sealable;
    const open = [...this.#live].filter(([instance]) => instance > sealed);
    let laterSegment = open.reduce((oldest, [, { segment }]) => Math.min(oldest, segment), this.#end.segment);
    const blocks: Block[] = [];
    for (let last = sealed; last > this.#sealed; last = instanceId(last - BLOCK_INSTANCES)) {
      const slots: (Slot | null)[] = [];
      blocks.push({ last, slots, laterSegment });
      for (let i = last - BLOCK_INSTANCES + 1; i <= last; i += 1) {
        const slot = this.#live.get(i as InstanceId);
        if (slot !== undefined) laterSegment = Math.min(laterSegment, slot.segment);
        else invariant(i < this.firstRetained, `applied instance ${i} is not in the store`);
        slots.push(slot ?? null);
      }
    }
    if (sealed > this.#settled) this.#settled = sealed;
    this.#otherRecords = 0;
    const checkpoint: Checkpoint = {
      end: this.#end,
      sealed,
      open,
      seq: this.#durableSeq,
      promised: this.#promised,
      meta: Object.fromEntries(this.#meta),
      applied: this.#applied,
      base: this.#base,
    };
    return { checkpoint, blocks: blocks.reverse() };
  }

  /** Called when the planned checkpoint is on disk. */
  noteCheckpoint({ checkpoint }: CheckpointPlan): void {
    this.#checkpointed = checkpoint.end;
    if (checkpoint.sealed > this.#sealed) this.#sealed = checkpoint.sealed;
    this.#dropUpTo(checkpoint.sealed);
  }

  #noteBase(base: PurgePoint): void {
    const { appliedIndex, json } = base;
    if (appliedIndex < this.firstRetained) return;
    this.#base = base;
    if (appliedIndex > this.appliedIndex) this.#applied = { appliedIndex, json };
    if (appliedIndex > this.#settled) this.#settled = appliedIndex;
    if (wholeBlocks(appliedIndex) > this.#sealed) this.#sealed = wholeBlocks(appliedIndex);
    this.#dropUpTo(appliedIndex);
  }

  #dropUpTo(last: InstanceId): void {
    for (const instance of this.#live.keys()) if (instance <= last) this.#live.delete(instance);
  }

  get #sealable(): InstanceId {
    return Math.max(this.#sealed, wholeBlocks(this.appliedIndex)) as InstanceId;
  }
}
