// The acceptor of Paxos, which promises and votes.

import { type Ballot, type InstanceId, NO_BALLOT, type NodeId } from '../../../base/brands.ts';
import { invariant } from '../../../base/invariant.ts';
import { ruleHolds } from '../../../base/rules.ts';
import type { PaxosBounds } from './bounds.ts';
import { firstThatFit } from './effects.ts';
import { type LogWindow, type Slot, sameValue } from './log-window.ts';
import { CHOSEN_BALLOT, type Effects, type Entry, type Message, type ValueBytes } from './types.ts';

type Prepare = Extract<Message, { kind: 'prepare' }>;
type Accept = Extract<Message, { kind: 'accept' }>;

/**
 * The Paxos acceptor (Paxos Made Simple, 2.2). It promises to ignore lower ballots and accepts every proposal that it
 * has not promised to ignore. It sends a promise or a vote only after the record for it is on disk. A node that may not
 * vote stores the same records, so that it learns values as they arrive, but it sends neither `promise` nor `accepted`.
 */
export class Acceptor {
  readonly #window: LogWindow;
  readonly #bounds: PaxosBounds;
  #promised: Ballot;
  /** The number of the record that stores `promised`. */
  #promisedRecord = 0;
  mayVote: boolean;

  constructor(window: LogWindow, bounds: PaxosBounds, promised: Ballot, mayVote: boolean) {
    this.#window = window;
    this.#bounds = bounds;
    this.mayVote = mayVote;
    this.#promised = promised;
    for (const slot of window.slots()) {
      if (slot.ballot !== CHOSEN_BALLOT && slot.ballot > this.#promised) this.#promised = slot.ballot;
    }
  }

  get promised(): Ballot {
    return this.#promised;
  }

  /** True if the newest promise is on disk. */
  get promiseDurable(): boolean {
    return this.#window.isDurable(this.#promisedRecord);
  }

  /** Makes a promise to this node's own proposer. The promise counts once `promiseDurable` is true. */
  promiseOwn(ballot: Ballot, effects: Effects): void {
    invariant(ballot > this.#promised, () => `paxos: own ballot ${ballot} is not above the promised ${this.#promised}`);
    this.#promised = ballot;
    this.#promisedRecord = this.#window.recordPromise(ballot, effects);
  }

  /** Accepts a proposal from this node's own proposer. The vote counts once the record is durable. */
  acceptOwn(instance: InstanceId, ballot: Ballot, value: ValueBytes, effects: Effects): void {
    invariant(
      ballot === this.#promised,
      () => `paxos: own proposal at ballot ${ballot}, promised is ${this.#promised}`,
    );
    this.#window.record(instance, ballot, value, effects);
  }

  /**
   * True if this node's own proposal at `ballot` is on disk, so that its vote counts. A proposal that was overwritten
   * never counts.
   */
  hasVoted(instance: InstanceId, ballot: Ballot): boolean {
    const slot = this.#window.get(instance);
    return this.mayVote && slot !== undefined && slot.ballot === ballot && this.#window.isDurable(slot.record);
  }

  /**
   * Phase 1b. The acceptor refuses a prepare in these cases:
   * - The ballot is lower than the promised one.
   * - A lease is running and the sender does not hold it, unless this ballot is promised already. A campaign that
   *   asks for one part after the other thus keeps its promise when one part holds a renewal.
   * - This node may not vote, or the sender's store is not the acceptor bound for its node. The sender counts its own
   *   promise, and its store may have lost earlier promises.
   */
  onPrepare(from: NodeId, prepare: Prepare, voter: boolean, leaseRuns: boolean, effects: Effects): void {
    const { ballot } = prepare;
    const refused = this.#refusal(ballot, voter, leaseRuns);
    if (refused !== null) {
      const promised = refused === 'ballot' ? this.#promised : NO_BALLOT;
      effects.sendNow.push({ to: from, message: { kind: 'nack', ballot, promised, reason: refused } });
      return;
    }
    if (ballot === this.#promised) {
      // This is a repeated prepare. If the promise is not on disk yet, the reply to the first one is still queued.
      if (!this.promiseDurable) return;
    } else {
      this.#promised = ballot;
      this.#promisedRecord = this.#window.recordPromise(ballot, effects);
    }
    effects.sendAfterPersist.push({ to: from, message: this.#promise(prepare) });
  }

  /**
   * A whole promise reports everything above chosenUpTo, whatever the prepare asks for, and a part says where it
   * begins. The proposer may have restarted and may know less than when it sent the prepare.
   */
  #promise({ ballot, from }: Prepare): Message {
    const { chosenUpTo, bytes } = this.#window;
    const { promiseBytes } = this.#bounds;
    const tail = this.#window.entries();
    if (bytes <= promiseBytes) return { kind: 'promise', ballot, chosenUpTo, accepted: tail };
    const wanted = tail.filter(({ instance }) => instance >= from);
    const accepted = firstThatFit(wanted, promiseBytes);
    return { kind: 'promisePart', ballot, chosenUpTo, accepted, from, more: accepted.length < wanted.length };
  }

  #refusal(ballot: Ballot, voter: boolean, leaseRuns: boolean): 'ballot' | 'lease' | 'not-voter' | null {
    if (!this.mayVote || !voter) return 'not-voter';
    if (ballot < this.#promised) return 'ballot';
    return leaseRuns && ballot > this.#promised && ruleHolds('lease-forbids-strangers') ? 'lease' : null;
  }

  /** Phase 2b. `votersSince` is the newest change of the voters that this node has emitted. */
  onAccept(from: NodeId, accept: Accept, votersSince: InstanceId, effects: Effects): void {
    const { ballot } = accept;
    if (ballot < this.#promised && ruleHolds('accept-needs-promise')) {
      if (!this.mayVote) return;
      const nack: Message = { kind: 'nack', ballot, promised: this.#promised, reason: 'ballot' };
      effects.sendNow.push({ to: from, message: nack });
      return;
    }
    const voted: InstanceId[] = [];
    let settled = false;
    // Such a leader won its ballot with the former voters, so it says nothing about what the present ones have chosen.
    const outdated = accept.chosenUpTo < votersSince && ruleHolds('accept-knows-the-voters');
    for (const entry of accept.entries) {
      if (outdated || entry.instance <= this.#window.chosenUpTo) settled = true;
      else if (this.#accept(ballot, entry, effects)) voted.push(entry.instance);
    }
    if (!this.mayVote) return;
    if (voted.length > 0) {
      effects.sendAfterPersist.push({ to: from, message: { kind: 'accepted', ballot, instances: voted } });
    }
    // The value of an instance up to chosenUpTo is no longer in the window, so the acceptor cannot compare it and does
    // not vote. The hint makes the proposer learn the value instead.
    if (settled) {
      const hint: Message = { kind: 'commit', ballot: NO_BALLOT, chosenUpTo: this.#window.chosenUpTo };
      effects.sendNow.push({ to: from, message: hint });
    }
  }

  /** Returns whether `accepted` may be sent once this step's records are on disk. */
  #accept(ballot: Ballot, entry: Entry, effects: Effects): boolean {
    const { instance, value } = entry;
    const slot = this.#window.get(instance);
    if (slot?.chosen) return this.#acceptChosen(ballot, value, slot);
    if (slot?.ballot === ballot) {
      invariant(sameValue(slot.value, value), () => `paxos: two values at instance ${instance}, ballot ${ballot}`);
      // If the record is not on disk yet, the reply to the first copy of this accept is still queued.
      return this.#window.isDurable(slot.record);
    }
    if (!this.#window.hasRoom(instance, value.length)) return false;
    const record = this.#window.record(instance, ballot, value, effects);
    if (ballot > this.#promised) {
      this.#promised = ballot;
      this.#promisedRecord = record;
    }
    return true;
  }

  /**
   * A value that is known to be chosen is never overwritten. A vote for the same value is harmless, because no other
   * value can be chosen later. A different value is a delayed proposal from before the choice. If it does not have a
   * lower ballot than the chosen value, Paxos is broken.
   */
  #acceptChosen(ballot: Ballot, value: ValueBytes, slot: Slot): boolean {
    if (sameValue(slot.value, value)) return this.#window.isDurable(slot.record);
    invariant(
      slot.ballot === CHOSEN_BALLOT || ballot < slot.ballot,
      `paxos: the value proposed for instance ${slot.instance} at ballot ${ballot} differs from the one chosen at ballot ${slot.ballot}`,
    );
    return false;
  }
}
