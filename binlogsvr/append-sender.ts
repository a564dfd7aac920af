// Batches the Paxos messages that the leader sends to its followers.

import { type InstanceId, NO_INSTANCE, type NodeId } from '../base/brands.ts';
import type { Clock } from '../base/ports.ts';
import { AppendRhythm } from './append-rhythm.ts';
import { bytesOf } from './paxos/effects.ts';
import type { Entry, Message } from './paxos/types.ts';
import { isAppend } from './state/value-codec.ts';

type Accept = Extract<Message, { kind: 'accept' }>;
type Commit = Extract<Message, { kind: 'commit' }>;

/** A follower whose vote is not needed gets its accepts in bundles, at intervals of at most this many `pauseMs`. */
export const BUNDLE_PAUSES = 2;
/** A bundle is sent earlier when it reaches this many entries or bytes. */
export const BUNDLE_ENTRIES_MAX = 32;
export const BUNDLE_BYTES_MAX = 256 * 1024;

type Follower = {
  readonly node: NodeId;
  /** The message that is waiting to be sent. A later message of the same ballot is merged into it. */
  held: Accept | Commit | null;
  /** When the first entry in `held` was proposed. */
  heldSince: number;
  /** The highest instance named by a commit message for this follower, whether or not that has been sent yet. */
  told: InstanceId;
  /** The newest append whose accept was held back from this follower. */
  bundled: InstanceId;
  /** True if sessions on this follower's MySQL are waiting for their writes to arrive. */
  hasReaders: boolean;
  /** Until this time the follower may become master by a switchover. */
  successorUntil: number;
};

/**
 * Sends the leader's accept and commit messages in as few messages as it can without delaying a client. It only delays
 * and merges messages, which Paxos allows of any network, so safety does not depend on it.
 *
 * Outside a steady stream of appends (append-rhythm.ts), an accept is sent at once. A commit is sent at the end of the
 * event loop's turn, unless an accept in that turn carries the same information. In a steady stream:
 *
 * - The commit message of an append waits for the next accept.
 * - An append is sent at once only to the followers that completed the last majority. The others get it with the next
 *   bundle, and then all followers compete again to be the quickest.
 *
 * When the stream pauses, because the clients have stopped or a follower stalls, all held messages are sent.
 */
export class AppendSender {
  readonly #send: (to: NodeId, message: Accept | Commit) => void;
  readonly #clock: Clock;
  readonly #voters: () => number;
  readonly #rhythm: AppendRhythm;
  readonly #followers = new Map<NodeId, Follower>();
  /** The newest append, when it was proposed, and the first followers that voted for it. */
  #newest: InstanceId = NO_INSTANCE;
  #proposedAt = 0;
  #votes: NodeId[] = [];
  #chosen: InstanceId = NO_INSTANCE;
  /** The newest append that was still not chosen when the stream paused. */
  #stalled: InstanceId = NO_INSTANCE;
  /** The followers whose votes completed the last majority. */
  #quickest: readonly NodeId[] = [];
  /** The newest value that is not an append. The commit message for such a value is never held back. */
  #urgent: InstanceId = NO_INSTANCE;
  /** The followers whose messages are sent at the end of this turn of the event loop. */
  readonly #due = new Set<Follower>();
  #commits = 1;
  #waitFactor = 1;
  #cancelTimer: (() => void) | null = null;

  /** `voters` returns the number of voters, including this node. */
  constructor(
    send: (to: NodeId, message: Accept | Commit) => void,
    clock: Clock,
    voters: () => number,
    pauseMs: number,
  ) {
    this.#send = send;
    this.#clock = clock;
    this.#voters = voters;
    this.#rhythm = new AppendRhythm(pauseMs);
  }

  /** Called before an append is proposed, with the number of commits that wait for it. */
  proposing(commits: number, waitFactor = 1): void {
    this.#commits = Math.max(1, commits);
    this.#waitFactor = waitFactor;
  }

  accept(to: NodeId, accept: Accept): void {
    const follower = this.#follower(to);
    const isNewAppend = this.#recordEntries(accept.entries);
    if (follower.held?.ballot !== accept.ballot || !isNewAppend) this.#flushAccept(follower, accept);
    const { held } = follower;
    if (held?.kind !== 'accept') follower.heldSince = this.#proposedAt;
    const merged = held === null ? accept : merge(held, accept);
    follower.held = merged;
    if (isNewAppend && this.#mayBundle(follower, merged)) {
      follower.bundled = this.#newest;
      this.#watchForPause();
    } else {
      this.#flush(follower);
    }
  }

  commit(to: NodeId, commit: Commit): void {
    const follower = this.#follower(to);
    const { ballot, chosenUpTo } = commit;
    const isNews = chosenUpTo === this.#newest && chosenUpTo > follower.told;
    if (isNews && chosenUpTo > this.#chosen) {
      this.#chosen = chosenUpTo;
      this.#rhythm.chosen(this.#clock.now());
    }
    const mayWait = isNews && this.#rhythm.isSteady && !this.#isAwaited(follower) && follower.told >= this.#urgent;
    if (chosenUpTo > follower.told) follower.told = chosenUpTo;
    if (follower.held?.ballot !== ballot || !mayWait) this.#flushAccept(follower, commit);
    const { held } = follower;
    follower.held = held?.kind === 'accept' ? { kind: 'accept', ballot, entries: held.entries, chosenUpTo } : commit;
    if (mayWait) this.#watchForPause();
    else this.#flushSoon(follower);
  }

  /** Records that a voter has answered an accept. */
  voted(from: NodeId, instances: readonly InstanceId[]): void {
    const needed = this.#voters() >> 1;
    if (this.#votes.length >= needed || !instances.includes(this.#newest) || this.#votes.includes(from)) return;
    this.#votes.push(from);
    if (this.#votes.length === needed) this.#quickest = this.#votes;
    const wasHeldBack = this.#followers.get(from)?.bundled === this.#newest;
    if (wasHeldBack && this.#stalled === this.#newest) this.#rhythm.voteWasLate();
  }

  /** While a follower has readers that wait for GTIDs, no message to it is held back. */
  setReaders(node: NodeId, hasReaders: boolean): void {
    this.#follower(node).hasReaders = hasReaders;
  }

  /**
   * Holds no message back from `node` for the next `ms`. A switchover stops the clients and then waits until the
   * successor has executed their last commit, so any delay of that commit would add to the write gap.
   */
  expectSuccessor(node: NodeId, ms: number): void {
    const follower = this.#follower(node);
    follower.successorUntil = this.#clock.now() + ms;
    this.#flush(follower);
  }

  /** Sends all held messages. */
  flush(): void {
    this.#cancelTimer?.();
    this.#cancelTimer = null;
    for (const follower of this.#followers.values()) this.#flush(follower);
  }

  /** Records the entries. Returns true if they consist of the newest append and nothing else. */
  #recordEntries(entries: readonly Entry[]): boolean {
    for (const { instance, value } of entries) {
      if (!isAppend(value)) {
        if (instance > this.#urgent) this.#urgent = instance;
      } else if (instance > this.#newest) {
        this.#newest = instance;
        this.#votes = [];
        this.#proposedAt = this.#clock.now();
        this.#rhythm.proposed(this.#proposedAt, this.#commits, this.#waitFactor);
      }
    }
    return entries.length === 1 && entries[0]?.instance === this.#newest && this.#newest > this.#urgent;
  }

  /** Tells whether readers or a switchover wait for the newest append to reach this follower. */
  #isAwaited({ hasReaders, successorUntil }: Follower): boolean {
    return hasReaders || this.#proposedAt < successorUntil;
  }

  #mayBundle(follower: Follower, { entries }: Accept): boolean {
    const { node, heldSince, bundled } = follower;
    return (
      this.#rhythm.isSteady &&
      !this.#isAwaited(follower) &&
      this.#quickest.length === this.#voters() >> 1 &&
      !this.#quickest.includes(node) &&
      bundled !== this.#newest &&
      this.#proposedAt - heldSince < BUNDLE_PAUSES * this.#rhythm.pauseMs &&
      entries.length < BUNDLE_ENTRIES_MAX &&
      bytesOf(entries) < BUNDLE_BYTES_MAX
    );
  }

  /** Makes room for `next` by sending the held message, unless that is a commit which `next` makes redundant. */
  #flushAccept(follower: Follower, next: Accept | Commit): void {
    const { held } = follower;
    if (held?.kind === 'commit' && held.ballot === next.ballot && held.chosenUpTo <= next.chosenUpTo) return;
    this.#flush(follower);
  }

  #flush(follower: Follower): void {
    const { held } = follower;
    if (held === null) return;
    follower.held = null;
    this.#send(follower.node, held);
  }

  #flushSoon(follower: Follower): void {
    if (this.#due.size === 0) {
      this.#clock.soon(() => {
        for (const each of this.#due) this.#flush(each);
        this.#due.clear();
      });
    }
    this.#due.add(follower);
  }

  /**
   * Watches for a pause in the stream. To save work, appends do not move the timer. It is set again when it fires and
   * finds that the stream has continued.
   */
  #watchForPause(): void {
    this.#cancelTimer ??= this.#clock.after(Math.ceil(this.#rhythm.pausesAt - this.#clock.now()), () => {
      this.#cancelTimer = null;
      if (this.#clock.now() < this.#rhythm.pausesAt) this.#watchForPause();
      else this.#onPause();
    });
  }

  #onPause(): void {
    const waits = [...this.#followers.values()].some(({ held }) => held !== null);
    if (this.#chosen < this.#newest) this.#stalled = this.#newest;
    else if (waits) this.#rhythm.newsWaitedInVain();
    this.flush();
  }

  #follower(node: NodeId): Follower {
    let follower = this.#followers.get(node);
    if (follower === undefined) {
      follower = {
        node,
        held: null,
        heldSince: 0,
        told: NO_INSTANCE,
        bundled: NO_INSTANCE,
        hasReaders: false,
        successorUntil: Number.NEGATIVE_INFINITY,
      };
      this.#followers.set(node, follower);
    }
    return follower;
  }
}

/** Merges two messages of the same ballot. Within a ballot the leader's `chosenUpTo` only grows. */
function merge(held: Accept | Commit, next: Accept): Accept {
  if (held.kind === 'commit') return next;
  return {
    kind: 'accept',
    ballot: next.ballot,
    entries: held.entries.concat(next.entries),
    chosenUpTo: next.chosenUpTo,
  };
}
