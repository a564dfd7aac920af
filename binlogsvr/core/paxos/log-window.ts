// Holds the newest instances of the log in memory for the Paxos core.

import { type Ballot, type InstanceId, instanceId } from '../../../base/brands.ts';
import { invariant } from '../../../base/invariant.ts';
import { ruleHolds } from '../../../base/rules.ts';
import type { PaxosBounds } from './bounds.ts';
import { CHOSEN_BALLOT, type Chosen, type Effects, type Entry, type ValueBytes } from './types.ts';

/** What this node holds for one instance above the last emitted one. */
export type Slot = Readonly<{
  instance: InstanceId;
  /** The highest ballot accepted for this instance, or CHOSEN_BALLOT if the value was learned from a peer. */
  ballot: Ballot;
  value: ValueBytes;
  /** The number of the record that stores this ballot and value, or 0 if it was already on disk at startup. */
  record: number;
  /** True if the value is known to be chosen. */
  chosen: boolean;
}>;

/**
 * The newest part of the log, held in memory and shared by the acceptor, the learner and the proposer. A value leaves
 * the window when it is emitted, which means returned in `Effects.chosen` to be applied.
 *
 *   1 ........... chosenUpTo ........... knownUpTo ........... highest
 *     chosen, on disk,       chosen without a    accepted here, perhaps with
 *     emitted: no slot       gap, not emitted    gaps, perhaps never chosen
 *
 * The window also numbers the records that it hands out for writing, so that a late `persisted` input covers exactly
 * the records that were written. A slot that was overwritten in the meantime has a newer record number and does not
 * count as durable yet.
 */
export class LogWindow {
  readonly #bounds: PaxosBounds;
  readonly #slots = new Map<InstanceId, Slot>();
  #chosenUpTo: InstanceId;
  #knownUpTo: InstanceId;
  #highest: InstanceId;
  #bytes = 0;
  #handedOut = 0;
  #durable = 0;

  /** `tail` has the accepted entries found on disk, in any order. Entries at or below `chosenUpTo` are ignored. */
  constructor(chosenUpTo: InstanceId, tail: readonly Entry[], bounds: PaxosBounds) {
    this.#bounds = bounds;
    this.#chosenUpTo = chosenUpTo;
    this.#knownUpTo = chosenUpTo;
    this.#highest = chosenUpTo;
    for (const entry of tail) {
      const known = this.#slots.get(entry.instance);
      if (entry.instance <= chosenUpTo || (known !== undefined && known.ballot >= entry.ballot)) continue;
      this.#put({ ...entry, record: 0, chosen: entry.ballot === CHOSEN_BALLOT });
    }
  }

  /** Every instance up to this one is chosen, is durable on this node and has been emitted. */
  get chosenUpTo(): InstanceId {
    return this.#chosenUpTo;
  }

  /** Every instance up to this one is known to be chosen, but may not be durable yet. */
  get knownUpTo(): InstanceId {
    while (this.#slots.get(after(this.#knownUpTo))?.chosen) this.#knownUpTo = after(this.#knownUpTo);
    return this.#knownUpTo;
  }

  /** The highest instance this node ever accepted or learned. */
  get highest(): InstanceId {
    return this.#highest;
  }

  get bytes(): number {
    return this.#bytes;
  }

  get handedOut(): number {
    return this.#handedOut;
  }

  get(instance: InstanceId): Slot | undefined {
    return this.#slots.get(instance);
  }

  slots(): IterableIterator<Slot> {
    return this.#slots.values();
  }

  /** Returns the entries in instance order, as a promise reports them. */
  entries(): Entry[] {
    return [...this.#slots.values()]
      .map(({ instance, ballot, value }) => ({ instance, ballot, value }))
      .sort((a, b) => a.instance - b.instance);
  }

  hasRoom(instance: InstanceId, bytes: number): boolean {
    if (instance === after(this.#chosenUpTo)) return true;
    // A value that replaces another one needs room only for the difference in length. This matters after a power cut,
    // when the window may hold more than its limit.
    const more = bytes - (this.#slots.get(instance)?.value.length ?? 0);
    const fits = more <= 0 || this.#bytes + more <= this.#bounds.aheadBytes;
    return fits && instance <= this.#chosenUpTo + this.#bounds.aheadInstances;
  }

  /** Returns the bytes of the values that are known to be chosen without a gap and wait only for the disk. */
  unwrittenBytes(): number {
    const known = this.knownUpTo;
    let bytes = 0;
    for (const slot of this.#slots.values()) if (slot.instance <= known) bytes += slot.value.length;
    return bytes;
  }

  /** Hands out a promise record for writing, and returns its number. */
  recordPromise(ballot: Ballot, effects: Effects): number {
    effects.persist.push({ kind: 'promised', ballot });
    this.#handedOut += 1;
    return this.#handedOut;
  }

  /** Replaces the slot of the instance, hands out its record for writing, and returns the record's number. */
  record(instance: InstanceId, ballot: Ballot, value: ValueBytes, effects: Effects): number {
    invariant(
      instance > this.#chosenUpTo,
      () => `paxos: instance ${instance} was written, but the log is chosen up to ${this.#chosenUpTo}`,
    );
    effects.persist.push({ kind: 'accepted', entry: { instance, ballot, value } });
    this.#handedOut += 1;
    const chosen = ballot === CHOSEN_BALLOT || this.#slots.get(instance)?.chosen === true;
    this.#put({ instance, ballot, value, record: this.#handedOut, chosen });
    return this.#handedOut;
  }

  markChosen(slot: Slot): void {
    const { instance, ballot, value, record, chosen } = slot;
    if (!chosen) this.#slots.set(instance, { instance, ballot, value, record, chosen: true });
  }

  isDurable(record: number): boolean {
    return record <= this.#durable;
  }

  /** The store has written the first `upTo` records handed out since startup. A late report is harmless. */
  persisted(upTo: number): void {
    invariant(
      upTo <= this.#handedOut,
      () => `paxos: record ${upTo} persisted, only ${this.#handedOut} were handed out`,
    );
    if (upTo > this.#durable) this.#durable = upTo;
  }

  /**
   * A snapshot has made every instance up to `upTo` chosen and durable. Promises and the values accepted above it are
   * kept, because an acceptor must not forget anything that a proposer may still ask about.
   */
  installed(upTo: InstanceId): void {
    invariant(
      upTo > this.#chosenUpTo,
      () => `paxos: a snapshot of ${upTo} was installed, but the log is chosen up to ${this.#chosenUpTo}`,
    );
    for (const slot of this.#slots.values()) {
      if (slot.instance > upTo) continue;
      this.#slots.delete(slot.instance);
      this.#bytes -= slot.value.length;
    }
    this.#chosenUpTo = upTo;
    if (this.#knownUpTo < upTo) this.#knownUpTo = upTo;
    if (this.#highest < upTo) this.#highest = upTo;
  }

  /** Emits the values that are now chosen and durable, up to the first gap. */
  drain(out: Chosen[]): void {
    for (;;) {
      const slot = ruleHolds('apply-in-order') ? this.#slots.get(after(this.#chosenUpTo)) : this.#firstChosen();
      if (slot === undefined || !slot.chosen || !this.isDurable(slot.record)) return;
      this.#slots.delete(slot.instance);
      this.#bytes -= slot.value.length;
      this.#chosenUpTo = slot.instance;
      if (this.#knownUpTo < slot.instance) this.#knownUpTo = slot.instance;
      out.push({ instance: slot.instance, value: slot.value });
    }
  }

  #firstChosen(): Slot | undefined {
    const chosen = [...this.#slots.values()].filter((slot) => slot.chosen && slot.instance > this.#chosenUpTo);
    return chosen.sort((a, b) => a.instance - b.instance)[0];
  }

  #put(slot: Slot): void {
    this.#bytes += slot.value.length - (this.#slots.get(slot.instance)?.value.length ?? 0);
    this.#slots.set(slot.instance, slot);
    if (slot.instance > this.#highest) this.#highest = slot.instance;
  }
}

export function after(instance: InstanceId): InstanceId {
  return instanceId(instance + 1);
}

export function sameValue(a: ValueBytes, b: ValueBytes): boolean {
  return a === b || Buffer.compare(a, b) === 0;
}
