// Tracks and limits the leader's proposals in flight.

import type { Ballot, InstanceId, NodeId } from '../../../base/brands.ts';
import { ruleHolds } from '../../../base/rules.ts';
import { type PaxosBounds, RESEND_MS, RESEND_MS_MAX } from './bounds.ts';
import { firstThatFit } from './effects.ts';
import type { Effects, Entry, ValueBytes } from './types.ts';

/** The 'lease' lane carries a few small values that must never wait behind binlog data. */
export type Lane = 'lease' | 'data';

export type Proposal = Readonly<{
  instance: InstanceId;
  value: ValueBytes;
  lane: Lane;
  changesVoters: boolean;
  votes: Set<NodeId>;
}> & { sentAt: number; attempts: number };

/**
 * Tracks the leader's proposals until they are emitted, and enforces the in-flight limits. A value that changes the
 * voters must be the only proposal in flight (docs/SCHEDULES.md 5).
 */
export class Pipeline {
  readonly #bounds: PaxosBounds;
  readonly #proposals = new Map<InstanceId, Proposal>();
  /** The byte limit of the data lane, from the measured disk speed. `inFlightBytes` of the bounds still caps it. */
  bytesMax: number;
  #dataCount = 0;
  #dataBytes = 0;
  #changesVoters = false;

  constructor(bounds: PaxosBounds) {
    this.#bounds = bounds;
    this.bytesMax = bounds.inFlightBytes;
  }

  get size(): number {
    return this.#proposals.size;
  }

  get(instance: InstanceId): Proposal | undefined {
    return this.#proposals.get(instance);
  }

  all(): IterableIterator<Proposal> {
    return this.#proposals.values();
  }

  hasRoom(bytes: number, lane: Lane, changesVoters: boolean): boolean {
    if (this.#changesVoters && ruleHolds('change-travels-alone')) return false;
    if (changesVoters) return this.#proposals.size === 0;
    if (lane === 'lease' && ruleHolds('renewal-never-waits'))
      return this.#proposals.size - this.#dataCount < this.#bounds.inFlightLease;
    if (this.#dataCount === 0) return true;
    const { inFlightInstances, inFlightBytes } = this.#bounds;
    const bytesMax = ruleHolds('bulk-leaves-the-disk-free') ? Math.min(this.bytesMax, inFlightBytes) : inFlightBytes;
    return this.#dataCount < inFlightInstances && this.#dataBytes + bytes <= bytesMax;
  }

  add(instance: InstanceId, value: ValueBytes, lane: Lane, changesVoters: boolean, now: number): Proposal {
    const proposal: Proposal = { instance, value, lane, changesVoters, votes: new Set(), sentAt: now, attempts: 0 };
    this.#proposals.set(instance, proposal);
    if (lane === 'data') {
      this.#dataCount += 1;
      this.#dataBytes += value.length;
    }
    this.#changesVoters ||= changesVoters;
    return proposal;
  }

  remove(instance: InstanceId): void {
    const proposal = this.#proposals.get(instance);
    if (proposal === undefined) return;
    this.#proposals.delete(instance);
    if (proposal.lane === 'data') {
      this.#dataCount -= 1;
      this.#dataBytes -= proposal.value.length;
    }
    if (proposal.changesVoters) this.#changesVoters = false;
  }

  clear(): void {
    this.#proposals.clear();
    this.#dataCount = 0;
    this.#dataBytes = 0;
    this.#changesVoters = false;
  }

  /**
   * Returns the proposals that are due for a resend. The interval grows with each attempt, because resending large
   * values to a slow peer makes it slower.
   */
  dueForResend(now: number): Proposal[] {
    const due: Proposal[] = [];
    for (const proposal of this.#proposals.values()) {
      if (now - proposal.sentAt < Math.min(RESEND_MS * 2 ** proposal.attempts, RESEND_MS_MAX)) continue;
      proposal.sentAt = now;
      proposal.attempts += 1;
      due.push(proposal);
    }
    return due;
  }

  /** Sends the proposals to each node that has not voted for them, in one accept message or, if large, in several. */
  send(
    proposals: readonly Proposal[],
    nodes: readonly NodeId[],
    ballot: Ballot,
    chosenUpTo: InstanceId,
    effects: Effects,
  ): void {
    for (const to of nodes) {
      let missing: readonly Entry[] = proposals
        .filter(({ votes }) => !votes.has(to))
        .map(({ instance, value }) => ({ instance, ballot, value }));
      while (missing.length > 0) {
        const entries = firstThatFit(missing, this.#bounds.acceptBytes);
        effects.sendNow.push({ to, message: { kind: 'accept', ballot, entries, chosenUpTo } });
        missing = missing.slice(entries.length);
      }
    }
  }
}
