// Tracks whose votes count and which peers this node may talk to.

import type { InstanceId, MonoMs, NodeId } from '../../../base/brands.ts';
import type { Logger } from '../../../base/ports.ts';
import { ruleHolds } from '../../../base/rules.ts';
import type { PeerHello } from '../peers/peer-transport.ts';
import { peerAgeObjection } from '../state/log-version.ts';
import { memberAt, sameStores, wasRemoved } from '../state/membership.ts';
import type { ReplicatedState } from '../state/state-types.ts';
import { hasStore, type StoreName } from '../state/store-name.ts';
import type { Member, PeerAddress } from '../state/values.ts';
import { META_AMNESIAC } from '../store/identity.ts';
import type { LogStore } from '../store/store-port.ts';
import {
  BOOTSTRAP_META,
  type Bootstrap,
  bootstrapFromJson,
  bootstrapToJson,
  decideBootstrap,
  type Electorate,
  electorate,
} from './bootstrap.ts';
import { saveConfigState } from './config-state.ts';
import { VOTER_SETS_META, VoterSets } from './voter-sets.ts';

/** What Voting needs from the replicated log. */
export type VotingPort = Readonly<{
  state: () => ReplicatedState;
  /** Returns true if the store holds no acceptor record yet. */
  empty: () => boolean;
  stopped: () => boolean;
  /** Tells the Paxos core who the voters are after everything up to `upTo` has been applied. */
  voters: (nodes: readonly NodeId[], mayVote: boolean, upTo: InstanceId) => void;
  /** Tells the peers which list of initial members this node is bound to. */
  announce: () => void;
  changed: () => void;
  failed: (error: unknown) => void;
}>;

export type VotingOptions = Readonly<{
  store: LogStore;
  log: Logger;
  self: Member;
  nodes: readonly NodeId[];
  /** This node's peer address, if it joins an existing cluster. Such a node never bootstraps one. */
  join?: PeerAddress | undefined;
  /** The peer addresses of the initial members. */
  addresses?: ReadonlyMap<NodeId, PeerAddress> | undefined;
  /** How long the node waits to be contacted before it bootstraps a cluster alone. By default it does not wait. */
  listenMs?: number;
  /** Voters in the log that were declared lost and no longer count. */
  lost?: readonly StoreName[];
  hasEarlierData?: boolean;
  wasInCluster?: boolean;
}>;

/** Carries out the bootstrap (bootstrap.ts) and knows at all times whose votes count. */
export class Voting {
  readonly #store: LogStore;
  readonly #log: Logger;
  readonly #self: Member;
  readonly #nodes: readonly NodeId[];
  readonly #join: PeerAddress | undefined;
  readonly #addresses: VotingOptions['addresses'];
  readonly #listenMs: number | undefined;
  readonly #hasEarlierData: boolean;
  readonly #wasInCluster: boolean;
  #startedAt: MonoMs | null = null;
  #listened = false;
  readonly #met = new Map<NodeId, PeerHello>();
  readonly #sets: VoterSets;
  readonly #lost: readonly StoreName[];
  #bootstrap: Bootstrap;
  #reason = 'bootstrap: not started';
  #electorate: Electorate;
  #port: VotingPort | null = null;
  #writing = false;
  /** The number of saves in progress, and a promise for the end of the last one. */
  #saves = 0;
  #saved: Promise<void> = Promise.resolve();
  /** The reason why the previous store was set aside, or null. */
  readonly #forgot: string | null;

  private constructor(
    options: VotingOptions,
    founding: Bootstrap,
    forgot: string | null,
    sets: VoterSets,
    state: ReplicatedState,
  ) {
    this.#store = options.store;
    this.#log = options.log;
    this.#self = options.self;
    this.#nodes = options.nodes;
    this.#join = options.join;
    this.#addresses = options.addresses;
    this.#listenMs = options.listenMs;
    this.#hasEarlierData = options.hasEarlierData === true;
    this.#wasInCluster = options.wasInCluster === true;
    this.#bootstrap = founding;
    this.#forgot = forgot;
    this.#sets = sets;
    this.#lost = options.lost ?? [];
    this.#electorate = this.#computeVoters(state);
  }

  static async load(options: VotingOptions, state: ReplicatedState): Promise<Voting> {
    const { store } = options;
    const founding = bootstrapFromJson(await store.getMeta(BOOTSTRAP_META));
    const sets = VoterSets.from(await store.getMeta(VOTER_SETS_META), state);
    return new Voting(options, founding, await store.getMeta(META_AMNESIAC), sets, state);
  }

  get current(): Electorate {
    return this.#electorate;
  }

  /** This node and its store. */
  get self(): Member {
    return this.#self;
  }

  /** Returns the voters that decided an applied instance, or null if they are no longer known. */
  votersAt(instance: InstanceId): readonly Member[] | null {
    return this.#sets.at(instance);
  }

  get founders(): readonly Member[] {
    if (this.#bootstrap.kind === 'unbound') return [];
    return this.#bootstrap.founders.map((founder) => {
      const address = this.#addresses?.get(founder.node);
      return address === undefined ? founder : { ...founder, address };
    });
  }

  /** The bootstrap fields of this node's hello. */
  get founding(): Pick<PeerHello, 'founders' | 'founded'> {
    return { founders: this.founders, founded: this.#bootstrap.kind === 'confirmed' };
  }

  /** The node ids of the voters. */
  get nodes(): readonly NodeId[] {
    return this.#electorate.members.map((member) => member.node);
  }

  /** True if `nodes` reflects everything that is applied, because no change of the voters is still being saved. */
  get settled(): boolean {
    return this.#saves === 0;
  }

  /** Returns true if a majority is connected. `storeOf` returns the store that a peer is connected with, or null. */
  isQuorum(storeOf: (node: NodeId) => string | null): boolean {
    const { members } = this.#electorate;
    let present = 0;
    for (const { node, storeId } of members) {
      const own = node === this.#self.node;
      const store = own ? this.#self.storeId : storeOf(node);
      if (store === storeId || (!own && store !== null && forgetfulMayVote())) present += 1;
    }
    return present * 2 > members.length;
  }

  isVoter(node: NodeId, storeId: string): boolean {
    const { members } = this.#electorate;
    return members.some((member) => member.node === node && (member.storeId === storeId || forgetfulMayVote()));
  }

  /**
   * Returns the hello's request to join, which a node sends until the log makes its current store a member. Being a
   * member with an earlier store is not enough, because a later value may remove that member. Peers refuse a non-member
   * that does not ask to join, so the node would never learn of the removal.
   */
  joins(state: ReplicatedState): Pick<PeerHello, 'joins'> {
    const member = memberAt(state, this.#self.node);
    return this.#join === undefined || member?.storeId === this.#self.storeId ? {} : { joins: this.#join };
  }

  /**
   * Returns the reason to refuse a peer, or null. An unknown peer, which neither the configuration nor the log names,
   * is admitted if it wants to join or has newer log to offer.
   */
  objection(hello: PeerHello, state: ReplicatedState, isStranger: boolean): string | null {
    const { node, storeId, joins, logVersion = 0 } = hello;
    const { baseline } = state;
    if (wasRemoved(state, node, storeId)) {
      return `node ${node} was removed from the cluster: to join again it must start with an empty data directory, so move the old one aside`;
    }
    const age = peerAgeObjection(node, logVersion, state.logVersion);
    if (age !== null) return age;
    if (joins !== undefined) return baseline === null ? 'the cluster has not been bootstrapped yet' : null;
    return isStranger && !this.#mayLearnFrom(hello, state)
      ? `node ${node} is not known to node ${this.#self.node}: it is neither in its configuration nor a member in its log`
      : null;
  }

  /**
   * Decides whether to learn from an unknown peer. It may have become a member while this node was down, and all the
   * peers that this node knows may be gone, so that only this peer can bring it up to date.
   *
   * An empty store accepts any log. Any other store accepts only a continuation of its own. The peer's members must
   * include a store that is known here: store ids are random, so another cluster of the same name has none of them.
   * They must not include a removed or lost store, because voters that were declared lost may have continued as a
   * separate cluster (force-quorum.ts).
   */
  #mayLearnFrom({ chosenUpTo, members = [] }: PeerHello, state: ReplicatedState): boolean {
    if (chosenUpTo <= state.appliedIndex) return false;
    if (state.baseline === null && this.#bootstrap.kind === 'unbound') return true;
    const hasOneOf = (stores: readonly StoreName[]): boolean => members.some((member) => hasStore(stores, member));
    return hasOneOf([this.#self, ...state.members]) && !hasOneOf([...state.removed, ...this.#lost]);
  }

  met(hello: PeerHello): void {
    this.#met.set(hello.node, hello);
    this.#advanceBootstrap();
  }

  tick(now: MonoMs): void {
    this.#startedAt ??= now;
    if (this.#listened || now - this.#startedAt < (this.#listenMs ?? 0)) return;
    this.#listened = true;
    this.#advanceBootstrap();
  }

  /** Starts the bootstrap, if one is needed. */
  start(port: VotingPort): void {
    this.#port = port;
    this.#advanceBootstrap();
  }

  /**
   * Must be called in log order after every value that might change the members, whether it was accepted or not,
   * because the core waits for the answer. If `votersToo` is true, the value might change the voters, and the state is
   * saved to disk before it takes effect (config-state.ts).
   */
  applied(state: ReplicatedState, votersToo: boolean): void {
    const sets = this.#sets.note(state) && votersToo ? this.#sets.json() : null;
    const save = async (): Promise<void> => {
      if (sets !== null) await this.#store.putMeta(VOTER_SETS_META, sets);
      await saveConfigState(this.#store, state);
    };
    this.#inOrder(votersToo ? save : null, () => this.#applyVoters(state, votersToo));
  }

  /** Runs `act` after `save` and after all saves in progress. If there is nothing to wait for, it runs at once. */
  #inOrder(save: (() => Promise<void>) | null, act: () => void): void {
    if (save === null && this.#saves === 0) {
      act();
      return;
    }
    const port = this.#port;
    this.#saves += 1;
    this.#saved = this.#saved
      .then(() => save?.())
      .then(
        () => {
          this.#saves -= 1;
          if (port?.stopped() === false) act();
        },
        (error: unknown) => port?.failed(error),
      );
  }

  /**
   * Runs `act` when every change of the voters applied so far is on disk. That is at once if all of them are, and never
   * if the store has failed.
   */
  onceSaved(act: () => void): void {
    if (this.#saves === 0) act();
    else
      void this.#saved.then(() => {
        if (this.#port?.stopped() === false) act();
      });
  }

  /** Must be called when a snapshot is on disk and has replaced the applied state. The core waits for the answer. */
  installed(state: ReplicatedState): void {
    this.#sets.restart(state);
    this.#inOrder(null, () => this.#applyVoters(state, true));
  }

  #applyVoters(state: ReplicatedState, must: boolean): void {
    if (!this.#refresh(state) && !must) return;
    this.#port?.voters(this.nodes, this.#electorate.mayVote, state.appliedIndex);
    this.#port?.changed();
  }

  /** Recomputes the voters. Returns true if they, or this node's right to vote, changed. */
  #refresh(state: ReplicatedState): boolean {
    const before = this.#electorate;
    if (state.membersSince > 0 && !ruleHolds('change-counts-once-applied')) return false;
    this.#electorate = this.#computeVoters(state);
    return before.mayVote !== this.#electorate.mayVote || !sameStores(before.members, this.#electorate.members);
  }

  /** Takes every bootstrap step that is possible now. Each step is on disk before it takes effect. */
  #advanceBootstrap(): void {
    const port = this.#port;
    if (port === null || this.#writing || port.state().baseline !== null || this.#bootstrap.kind === 'confirmed')
      return;
    const { next, reason } = decideBootstrap(this.#bootstrap, {
      self: this.#self,
      nodes: this.#nodes,
      empty: port.empty(),
      joining: this.#join !== undefined,
      forgot: this.#forgot !== null,
      hasEarlierData: this.#hasEarlierData,
      wasInCluster: this.#wasInCluster,
      ...(this.#listenMs === undefined ? {} : { listened: this.#listened }),
      met: this.#met,
    });
    if (reason !== this.#reason) {
      this.#reason = reason;
      this.#applyVoters(port.state(), false);
      port.changed();
    }
    if (next === null) return;
    this.#writing = true;
    this.#store.putMeta(BOOTSTRAP_META, bootstrapToJson(next)).then(() => {
      this.#writing = false;
      this.#bootstrap = next;
      this.#log.info(`bootstrap ${next.kind}`, { members: this.founders });
      if (port.stopped()) return;
      this.#applyVoters(port.state(), false);
      port.announce();
      port.changed();
      this.#advanceBootstrap();
    }, port.failed);
  }

  #computeVoters(state: ReplicatedState): Electorate {
    const found = electorate(state, this.#bootstrap, this.#reason, this.#self, this.#nodes, this.#lost);
    const isVotersNode = found.members.some(({ node }) => node === this.#self.node);
    if (isVotersNode && forgetfulMayVote()) return { ...found, mayVote: true };
    if (found.mayVote || this.#forgot === null) return found;
    return { ...found, reason: `${found.reason}; the previous store was set aside: ${this.#forgot}` };
  }
}

function forgetfulMayVote(): boolean {
  return !ruleHolds('forgetful-store-does-not-vote');
}
