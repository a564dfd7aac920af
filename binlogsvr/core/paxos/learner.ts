// The learner of Paxos, which finds out what was chosen and fetches what it lacks.

import { type Ballot, type InstanceId, NO_BALLOT, NO_INSTANCE, type NodeId } from '../../../base/brands.ts';
import { invariant } from '../../../base/invariant.ts';
import type { Random } from '../../../base/ports.ts';
import { LEARN_RETRY_MS, LEARN_RETRY_MS_MAX, type PaxosBounds } from './bounds.ts';
import { bytesOf } from './effects.ts';
import { after, type LogWindow, sameValue } from './log-window.ts';
import { ReplyTimes } from './reply-times.ts';
import { CHOSEN_BALLOT, type Effects, type Message } from './types.ts';

type Learned = Extract<Message, { kind: 'learned' }>;
type Accept = Extract<Message, { kind: 'accept' }>;

/** Accepts of fewer bytes than this in one tick do not show that the link is busy. */
const BUSY_BYTES_MIN = 4096;
/** After large accepts, the next ones get as long as these would take at 1 Mbit/s, up to a limit. */
const ACCEPTS_WAIT = { bytesPerMs: 125, msMax: 2000 } as const;

/**
 * The Paxos learner finds out which values were chosen (Paxos Made Simple, 2.3). A leader's `commit` message marks the
 * values that this node accepted at exactly that leader's ballot as chosen. The learner requests all other values from
 * peers that are ahead. It sends one request at a time, and the peer limits the size of each reply.
 *
 * A small `commit` often overtakes the large `accept` that it refers to, so the learner requests a gap only if the gap
 * is still there one tick later. It asks at once if a campaign must catch up or a peer is far ahead. On a thin link the
 * accepts can be seconds behind. While they keep arriving without a hole, asking would only bring each value twice.
 *
 * A node that is not a voter receives no accepts, so it gets the whole log this way. It avoids asking the leader,
 * because every commit waits for the leader:
 *
 *   leader ──accept──► other voters ──report their position each tick, and are asked at once──► non-voters
 *      └────────is asked in its turn, and only for what is still missing after a tick─────────────┘
 */
export class Learner {
  readonly #window: LogWindow;
  readonly #bounds: PaxosBounds;
  readonly #random: Random;
  /** The position that each peer last reported. It can decrease, because a restarted peer knows less. */
  readonly #peers = new Map<NodeId, InstanceId>();
  /** The newest commit received. An accept that arrives later and that this commit covers is chosen on arrival. */
  #commit: Readonly<{ ballot: Ballot; upTo: InstanceId }> = { ballot: NO_BALLOT, upTo: NO_INSTANCE };
  /** False if this node is not a voter. */
  #getsAccepts = true;
  /** With a single voter there is no follower to ask, so a non-voter asks the leader at once. */
  #oneVoter = false;
  /** The last peer that sent a message as the leader. */
  #leader: NodeId | null = null;
  #asked: Readonly<{ to: NodeId; from: InstanceId; at: number }> | null = null;
  #lastAsked: NodeId | null = null;
  /** The position of the most advanced peer at the last tick, if this node was behind it. */
  #lag: InstanceId | null = null;
  /** The value of `#lag` one tick earlier. Values up to here have been missing for a whole tick. */
  #due: InstanceId = NO_INSTANCE;
  /** The last tick at which this node had learned more, or lacked nothing. */
  #advanced = { upTo: NO_INSTANCE, at: 0 };
  /** Set when the last reply brought nothing new. No request is sent before the next tick. */
  #pausedUntilTick = false;
  #now = 0;
  /** The bytes of the accepts since the last tick that left no hole, and until when more of them are expected. */
  #accepts = { bytes: 0, until: 0 };
  /**
   * How long a reply may take. On a slow link each reply takes seconds, and asking other peers in the meantime only
   * congests the link.
   */
  #timeoutMs = LEARN_RETRY_MS;
  /** For each peer with an unanswered request, the time at which the oldest one was sent. */
  readonly #unansweredSince = new Map<NodeId, number>();
  readonly #replyTimes = new ReplyTimes();

  constructor(window: LogWindow, bounds: PaxosBounds, random: Random) {
    this.#window = window;
    this.#bounds = bounds;
    this.#random = random;
  }

  /** True while a connected peer has more of the log, unless nothing of that has arrived for long. */
  get catchesUp(): boolean {
    return this.#window.knownUpTo < this.#due && this.#now - this.#advanced.at < LEARN_RETRY_MS_MAX;
  }

  get mayLag(): boolean {
    return this.#lag !== null || this.#asked !== null || this.#pausedUntilTick;
  }

  setVoters(self: NodeId, voters: readonly NodeId[]): void {
    this.#getsAccepts = voters.includes(self);
    this.#oneVoter = voters.length === 1;
  }

  /**
   * `peer` reported its position. A `ballot` other than 0 also means that the values accepted at that ballot are chosen
   * up to `upTo`.
   */
  onCommit(peer: NodeId, ballot: Ballot, upTo: InstanceId, effects: Effects, position = upTo): void {
    this.hear(peer, position);
    if (ballot !== NO_BALLOT) {
      if (peer !== this.#leader) this.stopExpectingAccepts();
      this.#leader = peer;
      this.#settle(ballot, upTo);
    }
    if (this.#asked?.to === peer && position < this.#asked.from) {
      this.#asked = null; // The peer does not have what it was asked for.
      this.#pausedUntilTick = true;
    }
    if (!this.#getsAccepts || upTo > this.#window.chosenUpTo + this.#bounds.aheadInstances) this.hurry(effects);
  }

  hear(peer: NodeId, upTo: InstanceId): void {
    this.#peers.set(peer, upTo);
  }

  /** Called after the acceptor has handled `accept`. A commit that has overtaken it may already cover its instances. */
  onAccept(peer: NodeId, { ballot, entries, chosenUpTo }: Accept, effects: Effects): void {
    const position = Math.max(chosenUpTo, this.#peers.get(peer) ?? NO_INSTANCE) as InstanceId;
    this.onCommit(peer, ballot, chosenUpTo, effects, position);
    if (ballot === this.#commit.ballot) this.#mark(ballot, this.#commit.upTo);
    const next = after(this.#window.knownUpTo);
    const leavesNoHole = (entries[0]?.instance ?? next) < next || this.#window.get(next)?.ballot === ballot;
    if (leavesNoHole) this.#accepts.bytes += bytesOf(entries);
  }

  /** No more accepts of the last leader will come. */
  stopExpectingAccepts(): void {
    this.#accepts = { bytes: 0, until: 0 };
  }

  /**
   * Stores chosen values from a peer. It throws InvariantError if one differs from a value known to be chosen, because
   * consensus is then broken and the node must stop.
   */
  onLearned(from: NodeId, learned: Learned, effects: Effects): void {
    this.hear(from, learned.chosenUpTo);
    const known = this.#window.knownUpTo;
    for (const { instance, value } of learned.entries) {
      if (instance <= this.#window.chosenUpTo) continue;
      const slot = this.#window.get(instance);
      if (slot !== undefined && sameValue(slot.value, value)) {
        this.#window.markChosen(slot);
        continue;
      }
      invariant(
        slot === undefined || !slot.chosen,
        `paxos: node ${from} learned another value at instance ${instance}`,
      );
      if (instance !== after(this.#window.knownUpTo) && !this.#window.hasRoom(instance, value.length)) break;
      this.#window.record(instance, CHOSEN_BALLOT, value, effects);
    }
    const progress = this.#window.knownUpTo > known;
    const askedAt = this.#unansweredSince.get(from);
    this.#unansweredSince.delete(from);
    if (askedAt !== undefined) this.#replyTimes.replied(from, askedAt, this.#now);
    if (progress && askedAt !== undefined) {
      this.#timeoutMs = Math.min(LEARN_RETRY_MS_MAX, Math.max(LEARN_RETRY_MS, 2 * (this.#now - askedAt)));
    }
    // A late reply to an earlier request does not complete the current request.
    const first = learned.entries[0]?.instance;
    if (this.#asked?.to === from && (progress || first === undefined || first >= this.#asked.from)) {
      this.#asked = null;
      this.#pausedUntilTick = !progress;
    }
    if (progress) this.hurry(effects);
  }

  /** A peer requests chosen values. The replicated log reads them from the store and replies. */
  onLearn(from: NodeId, first: InstanceId, effects: Effects): void {
    if (first > NO_INSTANCE && first <= this.#window.chosenUpTo) {
      effects.serveLearn.push({ to: from, from: first });
      return;
    }
    const hint: Message = { kind: 'commit', ballot: NO_BALLOT, chosenUpTo: this.#window.chosenUpTo };
    effects.sendNow.push({ to: from, message: hint });
  }

  /**
   * Requests the missing values, unless a request is pending, the last one brought nothing, accepts are bringing them, or
   * too much is still waiting for the disk.
   */
  hurry(effects: Effects): void {
    if (this.#asked !== null || this.#pausedUntilTick || this.#now < this.#accepts.until) return;
    if (this.#window.unwrittenBytes() > this.#bounds.learnPendingBytes) return;
    const known = this.#window.knownUpTo;
    const sources = this.#sources();
    if (sources.length === 0) return;
    // After a peer has not replied, any other is better.
    const timedOut = this.#lastAsked !== null && this.#unansweredSince.has(this.#lastAsked);
    const to = this.#next(
      (timedOut ? sources : this.#replyTimes.withoutSlow(sources, this.#now)).sort((a, b) => a - b),
    );
    this.#asked = { to, from: after(known), at: this.#now };
    this.#lastAsked = to;
    if (!this.#unansweredSince.has(to)) this.#unansweredSince.set(to, this.#now);
    effects.sendNow.push({ to, message: { kind: 'learn', from: after(known) } });
  }

  onPersisted(effects: Effects): void {
    if (this.#lag !== null && this.#window.knownUpTo < this.#lag) this.hurry(effects);
  }

  /** A snapshot was installed, so the pending request is obsolete. */
  onInstalled(): void {
    this.#asked = null;
    this.#pausedUntilTick = false;
  }

  /** A new stream to this peer is open. A request that was sent over the old one is lost. */
  onPeerUp(peer: NodeId): void {
    if (peer === this.#leader) this.stopExpectingAccepts();
    if (this.#asked?.to === peer) this.#asked = null;
    this.#unansweredSince.delete(peer);
  }

  /**
   * A disconnected peer is not asked, because each request to it would cost a full timeout. It reports its position
   * again when it reconnects.
   */
  onPeerDown(peer: NodeId): void {
    this.#peers.delete(peer);
    this.onPeerUp(peer);
  }

  onTick(now: number, effects: Effects): void {
    this.#now = now;
    const { bytes, until } = this.#accepts;
    const waitMs = bytes < BUSY_BYTES_MIN ? 0 : Math.min(ACCEPTS_WAIT.msMax, bytes / ACCEPTS_WAIT.bytesPerMs);
    this.#accepts = { bytes: 0, until: Math.max(until, now + waitMs) };
    this.#pausedUntilTick = false;
    if (this.#asked !== null && now - this.#asked.at >= this.#timeoutMs) {
      this.#asked = null;
      this.#timeoutMs = Math.min(LEARN_RETRY_MS_MAX, 2 * this.#timeoutMs);
    }
    const known = this.#window.knownUpTo;
    this.#due = this.#lag ?? NO_INSTANCE;
    if (known >= this.#due || known > this.#advanced.upTo) this.#advanced = { upTo: known, at: now };
    if (known < this.#due) this.hurry(effects);
    let best: InstanceId = NO_INSTANCE;
    for (const upTo of this.#peers.values()) if (upTo > best) best = upTo;
    this.#lag = best > known ? best : null;
  }

  /** Returns the peers that may be asked now. */
  #sources(): NodeId[] {
    const known = this.#window.knownUpTo;
    const ahead = [...this.#peers.keys()].filter((peer) => (this.#peers.get(peer) as InstanceId) > known);
    const avoidsLeader = !this.#getsAccepts && !this.#oneVoter && known >= this.#due;
    return avoidsLeader ? ahead.filter((peer) => peer !== this.#leader) : ahead;
  }

  /** Picks peers round-robin, so that a silent peer is followed by another one. The first pick is random. */
  #next(sources: readonly NodeId[]): NodeId {
    const last = this.#lastAsked;
    if (last === null) return sources[this.#random.below(sources.length)] as NodeId;
    return sources.find((peer) => peer > last) ?? (sources[0] as NodeId);
  }

  #settle(ballot: Ballot, upTo: InstanceId): void {
    if (ballot > this.#commit.ballot || (ballot === this.#commit.ballot && upTo > this.#commit.upTo)) {
      this.#commit = { ballot, upTo };
    }
    this.#mark(ballot, upTo);
  }

  /**
   * A leader proposes one value per instance and ballot. So a value accepted at its ballot is the one it saw chosen.
   */
  #mark(ballot: Ballot, upTo: InstanceId): void {
    for (const slot of this.#window.slots()) {
      if (slot.ballot === ballot && slot.instance <= upTo) this.#window.markChosen(slot);
    }
  }
}
