// The Paxos proposer, which campaigns to become the leader and then proposes values.

import {
  type Ballot,
  ballotRound,
  type InstanceId,
  makeBallot,
  NO_BALLOT,
  NO_INSTANCE,
  type NodeId,
} from '../../../base/brands.ts';
import { invariant } from '../../../base/invariant.ts';
import { ruleHolds } from '../../../base/rules.ts';
import type { Acceptor } from './acceptor.ts';
import { CATCH_UP_STALL_MS, RESEND_MS, RESEND_MS_MAX } from './bounds.ts';
import type { Learner } from './learner.ts';
import { after, type LogWindow } from './log-window.ts';
import type { Lane, Pipeline, Proposal } from './pipeline.ts';
import { Quorum } from './quorum.ts';
import type { Chosen, Effects, Entry, Message, ValueBytes } from './types.ts';

type Promise1b = Extract<Message, { kind: 'promise' | 'promisePart' }>;
type Nack = Extract<Message, { kind: 'nack' }>;
type Accepted = Extract<Message, { kind: 'accepted' }>;

export type ProposerState = 'idle' | 'preparing' | 'catching-up' | 'filling' | 'leading';

/** What a promise covers if it reports everything that its acceptor holds. */
const EVERYTHING = Number.MAX_SAFE_INTEGER as InstanceId;

/** The legal transitions. Every active state can go to idle (on 'lost') or to preparing (on a new set of voters). */
const NEXT = {
  idle: ['preparing'],
  preparing: ['preparing', 'catching-up', 'idle'],
  'catching-up': ['preparing', 'filling', 'idle'],
  filling: ['preparing', 'leading', 'idle'],
  leading: ['preparing', 'idle'],
} as const satisfies Record<ProposerState, readonly ProposerState[]>;

export type ProposerOptions = Readonly<{
  node: NodeId;
  voters: readonly NodeId[];
  /** See PaxosOptions.votersSince. */
  votersSince: InstanceId;
  /** The value that fills holes in the log. */
  noop: ValueBytes;
  /** See PaxosOptions.changesVoters. */
  changesVoters: (value: ValueBytes) => boolean;
}>;

/**
 * The Paxos proposer. It campaigns to become the leader and then proposes values. Paxos Made Simple (2.4 and 3) calls
 * the leader the distinguished proposer.
 *
 *          campaign            majority promised,        everything a promise      everything found in
 *                              own promise on disk       calls chosen is emitted   phase 1 is emitted: 'won'
 *   idle ───────────► preparing ───────────► catching-up ───────────► filling ───────────► leading
 *    ▲                 ▲   │                     │                       │                    │
 *    │                 └───┼─ voters changed: ───┴───────────────────────┴────────────────────┤
 *    │                     │  a new ballot                                                    │
 *    └─────────────────────┴──────────────────────────────────────────────────────────────────┘
 *
 * A promise may cover only the first part of a long tail. The proposer then fills that part, and returns to `preparing`
 * with the same ballot to ask for the next. So it holds one part at a time, and what it has decided stays decided if
 * the campaign is cut short.
 *
 * The proposer reports 'lost' when it sees a higher ballot, when a majority of promises is no longer possible, when no
 * peer supplies the values that a promise reported as chosen, when a rival's value is chosen, or when this node is no
 * longer a voter.
 */
export class Proposer {
  readonly #options: ProposerOptions;
  readonly #window: LogWindow;
  readonly #acceptor: Acceptor;
  readonly #learner: Learner;
  readonly #pipeline: Pipeline;
  #quorum: Quorum;
  /** The voters other than this node. */
  #others: readonly NodeId[];
  #state: ProposerState = 'idle';
  #ballot: Ballot = NO_BALLOT;
  /** The highest ballot ever seen. The next campaign uses a higher one. */
  #seen: Ballot = NO_BALLOT;

  // Phase 1.
  /** For each peer that has promised, the last instance that its promise covers. */
  #promises = new Map<NodeId, InstanceId>();
  #refusals = new Set<NodeId>();
  /** The peers that have promised this ballot for any part, and have not promised a higher one since. */
  #backers = new Set<NodeId>();
  /** For each instance, the value with the highest ballot that any promise reported. */
  #found = new Map<InstanceId, Entry>();
  /** The highest instance that any promise reported as chosen. */
  #target: InstanceId = NO_INSTANCE;
  #preparedAt = 0;
  /** The wait before a prepare is repeated. It grows in silence, because on a slow link each repeat delays the reply. */
  #resendMs = RESEND_MS;

  // Between phase 1 and leading.
  /**
   * `mark` is a progress counter, not a log position. It grows whenever a value is learned or written, and `since` is
   * the time at which it last did.
   */
  #catchUp: { mark: number; since: number } = { mark: 0, since: 0 };
  #fillNext: InstanceId = NO_INSTANCE;
  #fillUpTo: InstanceId = NO_INSTANCE;
  /** The last instance that all promises cover. */
  #covered: InstanceId = EVERYTHING;

  /** The instance of the next new proposal. It is above everything found in phase 1 (docs/SCHEDULES.md 3). */
  #next: InstanceId = NO_INSTANCE;
  /** All voters have been told that every instance up to this one is chosen. */
  #announced: InstanceId = NO_INSTANCE;
  /**
   * `#votersChange` is the last emitted instance that may change the voters. `#votersUpTo` is the instance up to which
   * the input `voters` has named them. The proposer pauses while the second is below the first (docs/SCHEDULES.md 5).
   * It compares instances instead of counting inputs, because some inputs arrive when it is not waiting for one.
   */
  #votersChange: InstanceId = NO_INSTANCE;
  #votersUpTo: InstanceId = NO_INSTANCE;
  /** The instance that established the current set of voters. */
  #votersSince: InstanceId;
  #now = 0;

  constructor(options: ProposerOptions, window: LogWindow, acceptor: Acceptor, learner: Learner, pipeline: Pipeline) {
    this.#options = options;
    this.#window = window;
    this.#acceptor = acceptor;
    this.#learner = learner;
    this.#pipeline = pipeline;
    this.#votersSince = options.votersSince;
    this.#quorum = new Quorum(options.voters);
    this.#others = this.#othersOf(this.#quorum);
  }

  get state(): ProposerState {
    return this.#state;
  }

  get awaitsVoters(): boolean {
    return this.#votersChange > this.#votersUpTo;
  }

  /** True while this campaign works through a long tail and has not reached its last part. */
  get inParts(): boolean {
    return this.#covered !== EVERYTHING;
  }

  get ballot(): Ballot {
    return this.#ballot;
  }

  get voters(): readonly NodeId[] {
    return this.#quorum.voters;
  }

  /** The newest emitted instance that may have changed the voters. */
  get votersSince(): InstanceId {
    return this.#votersSince;
  }

  isVoter(node: NodeId): boolean {
    return this.#quorum.has(node);
  }

  /** Starts a campaign. It does nothing on a leader, or if a campaign is in parts or has seen no higher ballot. */
  campaign(effects: Effects): void {
    if (this.#state === 'leading' || this.inParts || (this.#state !== 'idle' && this.#seen <= this.#ballot)) return;
    this.#prepare(effects);
  }

  /** Abandons a campaign. It has no effect on a leader. */
  giveUp(effects: Effects): void {
    if (this.#state !== 'idle' && this.#state !== 'leading') this.lose(effects);
  }

  setVoters(voters: readonly NodeId[], upTo: InstanceId, since: InstanceId, effects: Effects): void {
    this.#quorum = new Quorum(voters);
    this.#others = this.#othersOf(this.#quorum);
    if (upTo > this.#votersUpTo) this.#votersUpTo = upTo;
    if (since > this.#votersSince) this.#votersSince = since;
    if (this.awaitsVoters || this.#state === 'idle') return;
    if (ruleHolds('phase1-after-membership')) this.#prepare(effects);
  }

  /** Returns the instance of the proposal, or null if this node is not the leader or the lane is full. */
  propose(value: ValueBytes, lane: Lane, effects: Effects, now: number = this.#now): InstanceId | null {
    this.#now = now;
    if (this.#state !== 'leading' || this.awaitsVoters) return null;
    const changesVoters = this.#options.changesVoters(value);
    if (!this.#pipeline.hasRoom(value.length, lane, changesVoters)) return null;
    const instance = this.#next;
    this.#next = after(instance);
    this.#sendAccepts([this.#begin(instance, value, lane, changesVoters, effects)], effects);
    return instance;
  }

  onPromise(from: NodeId, promise: Promise1b, voter: boolean): void {
    if (promise.ballot !== this.#ballot || this.#state !== 'preparing' || !voter || !this.isVoter(from)) return;
    this.#learner.hear(from, promise.chosenUpTo);
    // A new set of voters decides nothing until a majority of it holds the membership change, and therefore everything
    // decided before it. Otherwise new members with empty logs could outvote the old ones, and a value that only a few
    // old members hold would be lost with them. A voter that lacks the change learns it, because the prepare told it
    // this node's position, and onTick asks it again.
    if (promise.chosenUpTo < this.#votersSince && ruleHolds('change-held-by-new-majority')) {
      this.#resendMs = RESEND_MS;
      return;
    }
    const covers = this.#coverOf(promise);
    if (covers <= Math.max(this.#window.chosenUpTo, this.#promises.get(from) ?? NO_INSTANCE)) return;
    this.#promises.set(from, covers);
    this.#backers.add(from);
    this.#refusals.delete(from);
    if (promise.chosenUpTo > this.#target) this.#target = promise.chosenUpTo;
    for (const entry of promise.accepted) this.#consider(entry);
  }

  /** Returns the instance up to which the promise tells this node all that it needs, or 0 if it leaves a gap. */
  #coverOf(promise: Promise1b): InstanceId {
    if (promise.kind === 'promise') return EVERYTHING;
    // An earlier process asked for this part. It used the same ballot, and knew more of the log to be chosen.
    if (promise.from > after(this.#window.chosenUpTo) && ruleHolds('part-leaves-no-gap')) return NO_INSTANCE;
    if (!promise.more || !ruleHolds('part-covers-only-itself')) return EVERYTHING;
    return promise.accepted.at(-1)?.instance ?? NO_INSTANCE;
  }

  /**
   * The reason `ballot` deposes this proposer at once. `lease` and `not-voter` only withhold that node's promise. A
   * campaign in parts goes on while a majority backs it, so that a rival that has not waited does not undo its work.
   */
  onNack(from: NodeId, nack: Nack, voter: boolean, effects: Effects): void {
    this.#see(nack.promised);
    if (nack.ballot !== this.#ballot || this.#state === 'idle' || !voter || !this.isVoter(from)) return;
    if (nack.reason === 'ballot') {
      if (nack.promised <= this.#ballot) return;
      this.#backers.delete(from);
      if (!this.inParts || !this.#quorum.reached(new Set([...this.#backers, this.#options.node]))) this.lose(effects);
      return;
    }
    if (this.#state !== 'preparing' || this.#promises.has(from)) return;
    this.#refusals.add(from);
    this.#resendMs = RESEND_MS;
    if (!this.#quorum.possibleWithout(this.#refusals)) this.lose(effects);
  }

  /**
   * Phase 2b. A vote does not count if it has another ballot or comes from a store that is not bound as an acceptor.
   */
  onAccepted(from: NodeId, accepted: Accepted, voter: boolean): void {
    if (accepted.ballot !== this.#ballot || this.#state === 'idle' || !voter || !this.isVoter(from)) return;
    for (const instance of accepted.instances) this.#pipeline.get(instance)?.votes.add(from);
  }

  /** Counts this node's own votes, but only for values that are on disk at exactly the current ballot. */
  onPersisted(): void {
    for (const proposal of this.#pipeline.all()) {
      if (this.#acceptor.hasVoted(proposal.instance, this.#ballot)) proposal.votes.add(this.#options.node);
    }
  }

  /**
   * Marks the proposals that have a majority as chosen, in instance order. A rival may still get a change of the voters
   * chosen at a lower instance that is open, and these votes would then be from the wrong voters (docs/SCHEDULES.md 5).
   */
  countVotes(): void {
    for (const { instance, votes } of this.#pipeline.all()) {
      if (instance > after(this.#window.knownUpTo) && ruleHolds('chosen-in-order')) return;
      if (!this.#quorum.reached(votes)) continue;
      const slot = this.#window.get(instance);
      invariant(slot !== undefined && slot.ballot === this.#ballot, () => `paxos: own proposal ${instance} is gone`);
      this.#window.markChosen(slot);
    }
  }

  /**
   * Steps down if there is evidence of a rival proposer: a higher promise, or another proposer's chosen value where
   * only this one's could be chosen. Each step calls this before it emits or announces anything. A commit at this
   * ballot tells peers that the values proposed at this ballot are chosen, so it must never cover a rival's value.
   */
  checkRivals(effects: Effects): void {
    if (this.#state === 'idle') return;
    this.#see(this.#acceptor.promised);
    if (this.#acceptor.promised > this.#ballot || this.#hasRivalValue()) this.lose(effects);
  }

  /**
   * While this ballot is the highest, only this proposer's values can be chosen at the instances that it has used or is
   * about to use. Any other value there comes from a rival.
   */
  #hasRivalValue(): boolean {
    if (this.#state !== 'filling' && this.#state !== 'leading') return false;
    if (this.#window.highest >= this.#next) return true;
    for (const { instance } of this.#pipeline.all()) {
      if (this.#window.get(instance)?.ballot !== this.#ballot) return true;
    }
    return false;
  }

  onEmitted(chosen: readonly Chosen[]): void {
    for (const { instance, value } of chosen) {
      this.#pipeline.remove(instance);
      if (!this.#options.changesVoters(value)) continue;
      this.#votersChange = instance;
      this.#votersSince = instance;
    }
  }

  /** Makes every state transition that is now possible. */
  advance(effects: Effects): void {
    if (this.#state === 'idle' || this.awaitsVoters) return;
    if (this.#state === 'preparing' && this.#isPrepared()) {
      this.#move('catching-up');
      this.#learner.stopExpectingAccepts();
      this.#catchUp = { mark: -1, since: this.#now };
    }
    if (this.#state === 'catching-up') {
      if (this.#window.chosenUpTo >= this.#target) this.#startFilling();
      else this.#learner.hurry(effects);
    }
    if (this.#state === 'filling') {
      this.#fill(effects);
      if (this.#window.chosenUpTo < this.#fillUpTo) return;
      if (this.inParts) {
        this.announce(true, effects);
        this.#askForPromises(effects);
        return;
      }
      this.#found.clear();
      this.#move('leading');
      effects.leadership = 'won';
    }
  }

  /**
   * Tells the voters what is chosen. It does so at once when nothing is in flight, because no further accept would
   * carry that information (docs/SCHEDULES.md 17).
   */
  announce(always: boolean, effects: Effects): void {
    if (this.#state !== 'filling' && this.#state !== 'leading') return;
    const now = always || (this.#pipeline.size === 0 && ruleHolds('announced-at-once'));
    if (this.#window.chosenUpTo <= this.#announced || !now) return;
    this.#announced = this.#window.chosenUpTo;
    for (const to of this.#others) effects.sendNow.push({ to, message: this.commitMessage() });
  }

  /** Reports this node's position. From a leader it also means that its proposals up to there are chosen. */
  commitMessage(): Message {
    const leads = this.#state === 'filling' || this.#state === 'leading';
    return { kind: 'commit', ballot: leads ? this.#ballot : NO_BALLOT, chosenUpTo: this.#window.chosenUpTo };
  }

  onTick(now: number, effects: Effects): void {
    this.#now = now;
    if (this.#state === 'preparing' && now - this.#preparedAt >= this.#resendMs) {
      this.#preparedAt = now;
      this.#resendMs = Math.min(2 * this.#resendMs, RESEND_MS_MAX);
      for (const to of this.#others) if (!this.#promises.has(to)) this.#sendPrepare(to, effects);
    }
    if (this.#state === 'catching-up') {
      const mark = this.#window.chosenUpTo + this.#window.knownUpTo;
      if (mark !== this.#catchUp.mark) this.#catchUp = { mark, since: now };
      else if (now - this.#catchUp.since >= CATCH_UP_STALL_MS) this.lose(effects);
    }
    const due = this.#pipeline.dueForResend(now);
    if (due.length > 0) this.#sendAccepts(due, effects);
  }

  /** This node was so far behind that it installed a snapshot. Whatever it was proposing has been decided elsewhere. */
  onInstalled(upTo: InstanceId, effects: Effects): void {
    // The snapshot may cover changes of the voters.
    this.#votersChange = upTo;
    if (this.#state !== 'idle') this.lose(effects);
  }

  onPeerUp(peer: NodeId, effects: Effects): void {
    if (!this.isVoter(peer) || peer === this.#options.node) return;
    if (this.#state === 'preparing' && !this.#promises.has(peer)) this.#sendPrepare(peer, effects);
    this.#pipeline.send([...this.#pipeline.all()], [peer], this.#ballot, this.#window.chosenUpTo, effects);
  }

  lose(effects: Effects): void {
    this.#move('idle');
    this.#see(this.#ballot);
    this.#ballot = NO_BALLOT;
    this.#reset();
    effects.leadership = 'lost';
  }

  /** Phase 1a, for every instance above this node's `chosenUpTo`. */
  #prepare(effects: Effects): void {
    if (!this.#acceptor.mayVote || !this.isVoter(this.#options.node)) {
      if (this.#state === 'idle') effects.leadership = 'lost';
      else this.lose(effects);
      return;
    }
    this.#see(this.#acceptor.promised);
    this.#ballot = makeBallot(ballotRound(this.#seen) + 1, this.#options.node);
    this.#see(this.#ballot);
    this.#reset();
    this.#acceptor.promiseOwn(this.#ballot, effects);
    this.#askForPromises(effects);
  }

  /** Asks every voter that has not promised this ballot, or whose promise covers nothing that is still open. */
  #askForPromises(effects: Effects): void {
    this.#move('preparing');
    this.#preparedAt = this.#now;
    for (const to of this.#others) {
      if ((this.#promises.get(to) ?? NO_INSTANCE) > this.#window.chosenUpTo) continue;
      this.#promises.delete(to);
      this.#sendPrepare(to, effects);
    }
  }

  #sendPrepare(to: NodeId, effects: Effects): void {
    const from = after(this.#window.chosenUpTo);
    effects.sendNow.push({ to, message: { kind: 'prepare', ballot: this.#ballot, from } });
  }

  /**
   * This node's own promise must be on disk, however many others have promised. That way a proposer that restarts
   * always picks a ballot at which it has not proposed anything yet.
   */
  #isPrepared(): boolean {
    const promised = new Set([...this.#promises.keys(), this.#options.node]);
    return this.#acceptor.promiseDurable && this.#quorum.reached(promised);
  }

  #consider(entry: Entry): void {
    const known = this.#found.get(entry.instance);
    const higher = known === undefined || (known.ballot < entry.ballot && ruleHolds('highest-ballot-is-taken'));
    if (higher) this.#found.set(entry.instance, entry);
  }

  #startFilling(): void {
    for (const instance of this.#found.keys()) if (instance <= this.#window.chosenUpTo) this.#found.delete(instance);
    for (const slot of this.#window.slots()) this.#consider(slot);
    let highest = this.#window.chosenUpTo;
    for (const instance of this.#found.keys()) {
      if (instance > highest && ruleHolds('own-above-found')) highest = instance;
    }
    this.#fillNext = after(this.#window.chosenUpTo);
    this.#covered = Math.min(EVERYTHING, ...this.#promises.values()) as InstanceId;
    this.#fillUpTo = Math.min(highest, this.#covered) as InstanceId;
    this.#next = after(highest);
    this.#announced = NO_INSTANCE;
    this.#move('filling');
  }

  /**
   * Proposes the values found in phase 1 again and fills the holes with no-ops, within the in-flight limits. It skips
   * values that are already known to be chosen.
   */
  #fill(effects: Effects): void {
    const batch: Proposal[] = [];
    for (; this.#fillNext <= this.#fillUpTo; this.#fillNext = after(this.#fillNext)) {
      const instance = this.#fillNext;
      if (instance <= this.#window.chosenUpTo) continue;
      const slot = this.#window.get(instance);
      // This ballot's phase 1 is not valid beyond a change of the voters, whichever proposer got that change chosen.
      if (slot?.chosen && this.#options.changesVoters(slot.value)) break;
      if (slot?.chosen) continue;
      const value = this.#found.get(instance)?.value ?? this.#options.noop;
      const changesVoters = this.#options.changesVoters(value);
      if (!this.#pipeline.hasRoom(value.length, 'data', changesVoters)) break;
      batch.push(this.#begin(instance, value, 'data', changesVoters, effects));
    }
    this.#sendAccepts(batch, effects);
  }

  #begin(instance: InstanceId, value: ValueBytes, lane: Lane, changesVoters: boolean, effects: Effects): Proposal {
    this.#acceptor.acceptOwn(instance, this.#ballot, value, effects);
    return this.#pipeline.add(instance, value, lane, changesVoters, this.#now);
  }

  #sendAccepts(proposals: readonly Proposal[], effects: Effects): void {
    this.#pipeline.send(proposals, this.#others, this.#ballot, this.#window.chosenUpTo, effects);
  }

  #othersOf({ voters }: Quorum): readonly NodeId[] {
    return voters.filter((voter) => voter !== this.#options.node);
  }

  #see(ballot: Ballot): void {
    if (ballot > this.#seen) this.#seen = ballot;
  }

  #reset(): void {
    this.#promises = new Map();
    this.#refusals = new Set();
    this.#backers = new Set();
    this.#covered = EVERYTHING;
    this.#found = new Map();
    this.#target = NO_INSTANCE;
    this.#resendMs = RESEND_MS;
    this.#pipeline.clear();
  }

  #move(to: ProposerState): void {
    invariant(
      (NEXT[this.#state] as readonly ProposerState[]).includes(to),
      () => `paxos: proposer ${this.#state} -> ${to}`,
    );
    this.#state = to;
  }
}
