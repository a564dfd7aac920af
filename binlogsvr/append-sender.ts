import { type InstanceId, NO_INSTANCE, type NodeId } from '../base/brands.ts';
import type { Clock } from '../base/ports.ts';
import { AppendRhythm } from './append-rhythm.ts';
import { bytesOf } from './paxos/effects.ts';
import type { Entry, Message } from './paxos/types.ts';
import { isAppend } from './state/value-codec.ts';

type Accept = Extract<Message, { kind: 'accept' }>;
type Commit = Extract<Message, { kind: 'commit' }>;

/** A follower whose vote is not needed gets its accepts together, at least once in the time of this many pauses. */
export const BUNDLE_PAUSES = 2;
/** A bundle leaves earlier when it has this many entries or bytes. */
export const BUNDLE_ENTRIES_MAX = 32;
export const BUNDLE_BYTES_MAX = 256 * 1024;

type Follower = {
  readonly node: NodeId;
  /** What waits to be sent. A later message of the same ballot is merged into it. */
  held: Accept | Commit | null;
  /** When the first entry in `held` was proposed. */
  heldSince: number;
  /** The highest instance that a commit for this follower has named, sent or not. */
  told: InstanceId;
  /** The newest append whose accept was held back from it. */
  bundled: InstanceId;
  /** Sessions on its MySQL wait for their writes to arrive. */
  hasReaders: boolean;
};

/**
 * Sends the leader's accepts and commits in as few messages as it can without delaying anybody. It only delays and merges messages,
 * which Paxos allows of any network, so it has no part in safety.
 *
 * Outside a steady stream of appends (append-rhythm.ts), an accept leaves at once, and a commit at the end of the event loop's turn
 * unless an accept of that turn carries the same news. In a steady stream:
 *
 * - The commit of an append waits for the next accept.
 * - An append goes at once only to the followers that completed the last majority. The others get it with the next bundle, for which
 *   all followers compete again.
 *
 * When the stream pauses, because the clients have stopped or a follower stalls, everything that waits is sent.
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
  /** The newest value that is not an append. The news of such a value never waits. */
  #urgent: InstanceId = NO_INSTANCE;
  /** The followers whose messages leave at the end of this turn. */
  readonly #due = new Set<Follower>();
  #cancelTimer: (() => void) | null = null;

  /** `voters` tells how many voters there are, this node included. */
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

  accept(to: NodeId, accept: Accept): void {
    const follower = this.#follower(to);
    const isNewAppend = this.#note(accept.entries);
    if (follower.held?.ballot !== accept.ballot || !isNewAppend) this.#flushAccept(follower, accept);
    const { held } = follower;
    if (held?.kind !== 'accept') follower.heldSince = this.#proposedAt;
    const merged = held === null ? accept : merge(held, accept);
    follower.held = merged;
    if (isNewAppend && this.#mayBundle(follower, merged)) {
      follower.bundled = this.#newest;
      this.#watch();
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
    const mayWait = isNews && this.#rhythm.isSteady && !follower.hasReaders && follower.told >= this.#urgent;
    if (chosenUpTo > follower.told) follower.told = chosenUpTo;
    if (follower.held?.ballot !== ballot || !mayWait) this.#flushAccept(follower, commit);
    const { held } = follower;
    follower.held = held?.kind === 'accept' ? { kind: 'accept', ballot, entries: held.entries, chosenUpTo } : commit;
    if (mayWait) this.#watch();
    else this.#flushSoon(follower);
  }

  /** A voter has answered an accept. */
  voted(from: NodeId, instances: readonly InstanceId[]): void {
    const needed = this.#voters() >> 1;
    if (this.#votes.length >= needed || !instances.includes(this.#newest) || this.#votes.includes(from)) return;
    this.#votes.push(from);
    if (this.#votes.length === needed) this.#quickest = this.#votes;
    const wasHeldBack = this.#followers.get(from)?.bundled === this.#newest;
    if (wasHeldBack && this.#stalled === this.#newest) this.#rhythm.voteWasLate();
  }

  /** While a follower has readers that wait for GTIDs, nothing for it is held back. */
  setReaders(node: NodeId, hasReaders: boolean): void {
    this.#follower(node).hasReaders = hasReaders;
  }

  /** Sends everything that waits. */
  flush(): void {
    this.#cancelTimer?.();
    this.#cancelTimer = null;
    for (const follower of this.#followers.values()) this.#flush(follower);
  }

  /** Returns true if the entries are the newest append and nothing else. */
  #note(entries: readonly Entry[]): boolean {
    for (const { instance, value } of entries) {
      if (!isAppend(value)) {
        if (instance > this.#urgent) this.#urgent = instance;
      } else if (instance > this.#newest) {
        this.#newest = instance;
        this.#votes = [];
        this.#proposedAt = this.#clock.now();
        this.#rhythm.proposed(this.#proposedAt);
      }
    }
    return entries.length === 1 && entries[0]?.instance === this.#newest && this.#newest > this.#urgent;
  }

  #mayBundle({ node, heldSince, bundled, hasReaders }: Follower, { entries }: Accept): boolean {
    return (
      this.#rhythm.isSteady &&
      !hasReaders &&
      this.#quickest.length === this.#voters() >> 1 &&
      !this.#quickest.includes(node) &&
      bundled !== this.#newest &&
      this.#proposedAt - heldSince < BUNDLE_PAUSES * this.#rhythm.pauseMs &&
      entries.length < BUNDLE_ENTRIES_MAX &&
      bytesOf(entries) < BUNDLE_BYTES_MAX
    );
  }

  /** Makes room for `next`: sends what waits, unless that is a commit which `next` repeats. */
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

  /** One timer serves many appends: it is not moved by each of them, but set again when it finds that the stream goes on. */
  #watch(): void {
    this.#cancelTimer ??= this.#clock.after(Math.ceil(this.#rhythm.pausesAt - this.#clock.now()), () => {
      this.#cancelTimer = null;
      if (this.#clock.now() < this.#rhythm.pausesAt) this.#watch();
      else this.#paused();
    });
  }

  #paused(): void {
    const waits = [...this.#followers.values()].some(({ held }) => held !== null);
    if (this.#chosen < this.#newest) this.#stalled = this.#newest;
    else if (waits) this.#rhythm.newsWaitedInVain();
    this.flush();
  }

  #follower(node: NodeId): Follower {
    let follower = this.#followers.get(node);
    if (follower === undefined) {
      follower = { node, held: null, heldSince: 0, told: NO_INSTANCE, bundled: NO_INSTANCE, hasReaders: false };
      this.#followers.set(node, follower);
    }
    return follower;
  }
}

/** Both are of one ballot, and the leader's `chosenUpTo` only grows within a ballot. */
function merge(held: Accept | Commit, next: Accept): Accept {
  if (held.kind === 'commit') return next;
  return {
    kind: 'accept',
    ballot: next.ballot,
    entries: held.entries.concat(next.entries),
    chosenUpTo: next.chosenUpTo,
  };
}
