// The Paxos core. It combines the acceptor, the learner and the proposer, and does no I/O.

import { type Ballot, type InstanceId, instanceId, NO_INSTANCE, type NodeId } from '../../../base/brands.ts';
import type { Random } from '../../../base/ports.ts';
import { Acceptor } from './acceptor.ts';
import { DEFAULT_BOUNDS, HINT_MS, type PaxosBounds } from './bounds.ts';
import { noEffects } from './effects.ts';
import { Learner } from './learner.ts';
import { LogWindow } from './log-window.ts';
import { Pipeline } from './pipeline.ts';
import { Proposer, type ProposerState } from './proposer.ts';
import { assertStep } from './step-invariants.ts';
import type { Effects, Entry, Holding, Input, ValueBytes } from './types.ts';

export type PaxosOptions = Readonly<{
  node: NodeId;
  voters: readonly NodeId[];
  /** The instance that established this set of voters, at most `chosenUpTo`. It is 0 or absent for the first set. */
  votersSince?: InstanceId;
  /** True if this node's store is bound as an acceptor. Otherwise the node only learns. */
  mayVote: boolean;
  /** The ballot of the newest promise record. A higher accepted ballot in `tail` overrides it. */
  promised: Ballot;
  /** An earlier process emitted every instance up to this one, and they are not emitted again. */
  chosenUpTo: InstanceId;
  /** The accepted entries on disk above `chosenUpTo`, whether chosen or not. */
  tail: readonly Entry[];
  /** The value with which a new leader fills holes in the log. */
  noop: ValueBytes;
  /**
   * Tells whether a value may change the set of voters. Such a value is proposed while nothing else is in flight. Once
   * it is emitted, the proposer pauses until the input `voters` names the voters as of that instance. The caller must
   * send that input for every such value, even one that the state machine rejected. The reason is that a phase 1 is
   * valid only for the voters with which it was won (docs/SCHEDULES.md 5).
   */
  changesVoters?: (value: ValueBytes) => boolean;
  /** Decides which peer is asked first when several have the missing values. */
  random: Random;
  bounds?: PaxosBounds;
}>;

/**
 * Multi-Paxos as a pure state machine. Each step takes one input and returns the effects to carry out. Time and
 * randomness are inputs too. Only binlogsvr/core/replicated-log.ts carries out the effects, under this contract:
 * - The records in `persist` are written in the order in which they were handed out.
 * - A message in `sendAfterPersist` is sent only when all records of its own step and of earlier steps are on disk.
 * - Records are numbered from 1 across all steps since construction. `persisted.upTo` is the last one on disk.
 * - A store error ends the process, because the core cannot take a record back.
 */
export class PaxosNode {
  readonly #window: LogWindow;
  readonly #acceptor: Acceptor;
  readonly #learner: Learner;
  readonly #proposer: Proposer;
  readonly #pipeline: Pipeline;
  readonly #node: NodeId;
  /** Every peer seen so far. This includes non-voters, because they are told what is chosen too. */
  readonly #knownPeers = new Set<NodeId>();
  #hintedAt: number | null = null;
  #nonVotersTold: InstanceId = NO_INSTANCE;

  constructor(options: PaxosOptions) {
    const bounds = options.bounds ?? DEFAULT_BOUNDS;
    this.#node = options.node;
    this.#window = new LogWindow(options.chosenUpTo, options.tail, bounds);
    this.#acceptor = new Acceptor(this.#window, bounds, options.promised, options.mayVote);
    this.#learner = new Learner(this.#window, bounds, options.random);
    this.#pipeline = new Pipeline(bounds);
    const { node, voters, votersSince = NO_INSTANCE, noop, changesVoters = () => false } = options;
    const proposerOptions = { node, voters, votersSince, noop, changesVoters };
    this.#proposer = new Proposer(proposerOptions, this.#window, this.#acceptor, this.#learner, this.#pipeline);
    this.#learner.setVoters(node, voters);
    for (const voter of voters) this.#addPeer(voter);
  }

  /** Every instance up to this one is chosen, is durable on this node and has been emitted. */
  get chosenUpTo(): InstanceId {
    return this.#window.chosenUpTo;
  }

  /** This node's reply to a read barrier. Every chosen value was accepted by at least one node of any majority. */
  get highestAccepted(): InstanceId {
    return this.#window.highest;
  }

  /**
   * Returns what this node's acceptor holds for an instance above `chosenUpTo`. Lower instances are in the store. A
   * record counts even if it is not on disk yet: its value was proposed at its ballot, and no record that it replaced
   * had a higher ballot.
   */
  holding(instance: InstanceId): Holding {
    if (instance <= this.chosenUpTo) return { kind: 'unknown' };
    const slot = this.#window.get(instance);
    if (slot === undefined) return { kind: 'nothing' };
    const { ballot, value, chosen } = slot;
    return chosen ? { kind: 'chosen', value } : { kind: 'accepted', ballot, value };
  }

  /**
   * True if this node may propose. Between a change of the voters and the input `voters` it is false, and the node
   * counts as campaigning.
   */
  get leading(): boolean {
    return this.#proposer.state === 'leading' && !this.#proposer.awaitsVoters;
  }

  get campaigning(): boolean {
    return this.#proposer.state !== 'idle' && !this.leading;
  }

  /** True while this node fetches values that its peers know to be chosen. */
  get catchesUp(): boolean {
    return this.#learner.catchesUp;
  }

  /** True if this node campaigns, may lack values, or has non-voters to tell of its position. */
  get needsTicks(): boolean {
    const hasNonVoters = [this.#node, ...this.#knownPeers].some((node) => !this.#proposer.isVoter(node));
    return hasNonVoters || this.campaigning || this.#learner.mayLag;
  }

  get proposerState(): ProposerState {
    return this.#proposer.state;
  }

  get promised(): Ballot {
    return this.#acceptor.promised;
  }

  /** True if the newest promise of this node is on disk. */
  get promiseDurable(): boolean {
    return this.#acceptor.promiseDurable;
  }

  get mayVote(): boolean {
    return this.#acceptor.mayVote;
  }

  get voters(): readonly NodeId[] {
    return this.#proposer.voters;
  }

  /** The number of this node's proposals that have not been emitted yet. */
  get inFlight(): number {
    return this.#pipeline.size;
  }

  /** The bytes of the values held above `chosenUpTo`. */
  get bytesHeld(): number {
    return this.#window.bytes;
  }

  /** The number of records handed out so far. `persisted.upTo` equals it once all of them are on disk. */
  get recordsHandedOut(): number {
    return this.#window.handedOut;
  }

  step(input: Input): Effects {
    const before = { promised: this.promised, chosenUpTo: this.chosenUpTo, mayVote: this.mayVote };
    const effects = noEffects();
    switch (input.kind) {
      case 'message':
        this.#addPeer(input.from);
        this.#onMessage(input, effects);
        break;
      case 'persisted':
        this.#window.persisted(input.upTo);
        this.#proposer.onPersisted();
        this.#learner.onPersisted(effects);
        break;
      case 'campaign':
        this.#proposer.campaign(effects);
        break;
      case 'giveUp':
        this.#proposer.giveUp(effects);
        break;
      case 'propose':
        effects.proposed = this.#proposer.propose(input.value, input.lane, effects, input.now);
        break;
      case 'tick':
        this.#onTick(input.now, effects);
        break;
      case 'peerUp':
        this.#addPeer(input.peer);
        this.#learner.onPeerUp(input.peer);
        this.#proposer.onPeerUp(input.peer, effects);
        effects.sendNow.push({ to: input.peer, message: this.#proposer.commitMessage() });
        break;
      case 'peerDown':
        this.#learner.onPeerDown(input.peer);
        break;
      case 'flight':
        this.#pipeline.bytesMax = input.bytesMax;
        break;
      case 'installed':
        this.#window.installed(input.upTo);
        this.#learner.onInstalled();
        this.#proposer.onInstalled(input.upTo, effects);
        break;
      case 'voters':
        for (const voter of input.voters) this.#addPeer(voter);
        this.#acceptor.mayVote = input.mayVote;
        this.#learner.setVoters(this.#node, input.voters);
        this.#proposer.setVoters(input.voters, input.upTo, input.since ?? NO_INSTANCE, effects);
        break;
      default:
        input satisfies never;
    }
    this.#settle(effects);
    assertStep(before, this, effects);
    return effects;
  }

  #onMessage(input: Extract<Input, { kind: 'message' }>, effects: Effects): void {
    const { from, message, voter, leaseRuns } = input;
    switch (message.kind) {
      case 'prepare':
        // A node that is behind the candidate may have to catch up before its promise counts.
        this.#learner.hear(from, instanceId(Math.max(0, message.from - 1)));
        this.#acceptor.onPrepare(from, message, voter, leaseRuns, effects);
        break;
      case 'promise':
      case 'promisePart':
        this.#proposer.onPromise(from, message, voter);
        break;
      case 'nack':
        this.#proposer.onNack(from, message, voter, effects);
        break;
      case 'accept':
        this.#acceptor.onAccept(from, message, this.#proposer.votersSince, effects);
        this.#learner.onAccept(from, message, effects);
        break;
      case 'accepted':
        this.#proposer.onAccepted(from, message, voter);
        break;
      case 'commit':
        this.#learner.onCommit(from, message.ballot, message.chosenUpTo, effects);
        break;
      case 'learn':
        this.#learner.onLearn(from, message.from, effects);
        break;
      case 'learned':
        this.#learner.onLearned(from, message, effects);
        break;
      default:
        // A newer peer may send an unknown kind of message. Ignoring it is safe, because any message may be lost.
        message satisfies never;
    }
  }

  #onTick(now: number, effects: Effects): void {
    this.#learner.onTick(now, effects);
    this.#proposer.onTick(now, effects);
    this.#proposer.announce(true, effects);
    this.#tellNonVoters(effects);
    if (this.#hintedAt !== null && now - this.#hintedAt < HINT_MS) return;
    this.#hintedAt = now;
    for (const to of this.#knownPeers) effects.sendNow.push({ to, message: this.#proposer.commitMessage() });
  }

  /**
   * Reports this voter's position to the non-voters. Every voter does so, so that they need not ask the leader
   * (learner.ts). It runs once per tick, so that an append does not cost one more message for each non-voter.
   */
  #tellNonVoters(effects: Effects): void {
    const proposer = this.#proposer;
    if (this.chosenUpTo <= this.#nonVotersTold || !proposer.isVoter(this.#node)) return;
    this.#nonVotersTold = this.chosenUpTo;
    for (const to of this.#knownPeers)
      if (!proposer.isVoter(to)) effects.sendNow.push({ to, message: proposer.commitMessage() });
  }

  /** Ends every step. It checks for rival proposers first, then emits chosen values, then advances the proposer. */
  #settle(effects: Effects): void {
    this.#proposer.checkRivals(effects);
    this.#proposer.countVotes();
    this.#window.drain(effects.chosen);
    this.#proposer.onEmitted(effects.chosen);
    this.#proposer.advance(effects);
    this.#proposer.announce(false, effects);
  }

  #addPeer(peer: NodeId): void {
    if (peer !== this.#node) this.#knownPeers.add(peer);
  }
}
