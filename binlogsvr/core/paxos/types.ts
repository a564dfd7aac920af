/** The messages, inputs and effects of the Paxos core (node.ts). */
import type { Ballot, InstanceId, NodeId } from '../../../base/brands.ts';

/** A log value. The core treats it as opaque bytes. */
export type ValueBytes = Uint8Array;

export type Entry = Readonly<{ instance: InstanceId; ballot: Ballot; value: ValueBytes }>;

/** The ballot of a record or entry that was learned from a peer as chosen. It is higher than every real ballot. */
export const CHOSEN_BALLOT = Number.MAX_SAFE_INTEGER as Ballot;

/** Messages between acceptors, proposers and learners. Paxos Made Simple, section 2.2 and 3. */
export type Message =
  /** Phase 1a for every instance from `from` on. */
  | Readonly<{ kind: 'prepare'; ballot: Ballot; from: InstanceId }>
  /** Phase 1b. It lists what the acceptor accepted above `chosenUpTo`. All earlier instances are known chosen. */
  | Readonly<{ kind: 'promise'; ballot: Ballot; chosenUpTo: InstanceId; accepted: readonly Entry[] }>
  /**
   * Phase 1b from an acceptor that holds too much for one message. It lists what the acceptor accepted from `from` on.
   * If `more` is true, the list ends early and says nothing about the instances after its last entry.
   */
  | Readonly<{
      kind: 'promisePart';
      ballot: Ballot;
      chosenUpTo: InstanceId;
      accepted: readonly Entry[];
      from: InstanceId;
      more: boolean;
    }>
  /** A refusal. `promised` is the higher ballot that caused it, or 0 if the reason is 'lease' or 'not-voter'. */
  | Readonly<{ kind: 'nack'; ballot: Ballot; promised: Ballot; reason: 'ballot' | 'lease' | 'not-voter' }>
  /** Phase 2a. It also reports up to where the leader knows values to be chosen. All entries carry `ballot`. */
  | Readonly<{ kind: 'accept'; ballot: Ballot; entries: readonly Entry[]; chosenUpTo: InstanceId }>
  /** Phase 2b. */
  | Readonly<{ kind: 'accepted'; ballot: Ballot; instances: readonly InstanceId[] }>
  /** The values accepted at `ballot` are chosen up to `chosenUpTo`. With ballot 0 it only reports a position. */
  | Readonly<{ kind: 'commit'; ballot: Ballot; chosenUpTo: InstanceId }>
  | Readonly<{ kind: 'learn'; from: InstanceId }>
  /** The reply to `learn`. It has consecutive chosen values, starting at the requested instance. */
  | Readonly<{ kind: 'learned'; entries: readonly Entry[]; chosenUpTo: InstanceId }>;

/** What an acceptor holds for one instance. */
export type Holding =
  /** It knows this value to be chosen. */
  | Readonly<{ kind: 'chosen'; value: ValueBytes }>
  /** It accepted this value, and `ballot` is the highest ballot that it accepted for the instance. */
  | Readonly<{ kind: 'accepted'; ballot: Ballot; value: ValueBytes }>
  /** It never accepted a value for the instance. */
  | Readonly<{ kind: 'nothing' }>
  /** It cannot tell, because its record is purged or damaged. */
  | Readonly<{ kind: 'unknown' }>;

export type Envelope = Readonly<{ to: NodeId; message: Message }>;

/** A record that must be on disk before the messages that depend on it are sent. */
export type AcceptorRecord =
  | Readonly<{ kind: 'promised'; ballot: Ballot }>
  /** `ballot` is CHOSEN_BALLOT for a value learned as chosen. */
  | Readonly<{ kind: 'accepted'; entry: Entry }>;

export type Chosen = Readonly<{ instance: InstanceId; value: ValueBytes }>;

/** The result of step(). Only binlogsvr/core/replicated-log.ts acts on it, in the order of the fields. */
export type Effects = {
  /** Messages that depend on no new record: prepare, accept, nack, commit and learn. */
  sendNow: Envelope[];
  /** Records to write and fsync. */
  persist: AcceptorRecord[];
  /** Promises and votes, to send once the records are on disk. The input `persisted` tells the core. */
  sendAfterPersist: Envelope[];
  /** Chosen values in instance order, without a gap. Each one is already durable on this node. */
  chosen: Chosen[];
  /** Peers' requests for chosen values. The replicated log reads them from the store and replies with `learned`. */
  serveLearn: { to: NodeId; from: InstanceId }[];
  /**
   * 'won' means that this node may now propose. 'lost' means that it is no longer the leader or that its campaign
   * failed. Either one wakes the callers that wait for the outcome.
   */
  leadership: 'won' | 'lost' | null;
  /** The result of `propose`: the instance used, or null if this node is not the leader or the window is full. */
  proposed: InstanceId | null;
};

export type Input =
  /**
   * A message from a peer. `voter` is true if the sender's store is the acceptor bound for its node. `leaseRuns` is
   * true if, by this node's clock, a lease is running that the sender does not hold.
   */
  | Readonly<{ kind: 'message'; from: NodeId; message: Message; voter: boolean; leaseRuns: boolean }>
  /** The store has written the first `upTo` records that were handed out in `persist` since startup. */
  | Readonly<{ kind: 'persisted'; upTo: number }>
  /** Starts a campaign to become the leader. */
  | Readonly<{ kind: 'campaign' }>
  /** Abandons a campaign whose peers do not reply. It has no effect on a leader or on an idle proposer. */
  | Readonly<{ kind: 'giveUp' }>
  /** Proposes a value. The lease lane has a reserved window, so that a renewal never waits behind binlog data. */
  /** Without `now`, the proposal counts as sent at the last tick. */
  | Readonly<{ kind: 'propose'; value: ValueBytes; lane: 'lease' | 'data'; now?: number }>
  /** Arrives about every 50 ms and triggers resends. `now` is monotonic time in ms. */
  | Readonly<{ kind: 'tick'; now: number }>
  /** A new stream to this peer is open. Unanswered messages to it may have been lost. */
  | Readonly<{ kind: 'peerUp'; peer: NodeId }>
  /** The stream to this peer has closed. */
  | Readonly<{ kind: 'peerDown'; peer: NodeId }>
  /** Sets the byte limit for this node's proposals in the data lane (inflight-limit.ts). */
  | Readonly<{ kind: 'flight'; bytesMax: number }>
  /**
   * A snapshot has durably replaced every instance up to `upTo`, and none of them is emitted. The input `voters` for
   * `upTo` may come before or after this one. Nothing is proposed until it has come.
   */
  | Readonly<{ kind: 'installed'; upTo: InstanceId }>
  /**
   * Names the voters after the log was applied up to `upTo`. A leader then runs phase 1 again with them. The proposer
   * stays paused if a value that may change the voters was emitted after `upTo`. `since` is the instance that
   * established this set. It is needed if this core did not emit that instance, because a snapshot was installed.
   */
  | Readonly<{ kind: 'voters'; voters: readonly NodeId[]; mayVote: boolean; upTo: InstanceId; since?: InstanceId }>;
