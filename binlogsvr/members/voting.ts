import type { InstanceId, MonoMs, NodeId } from '../../base/brands.ts';
import type { Logger } from '../../base/ports.ts';
import { ruleHolds } from '../../base/rules.ts';
import type { PeerHello } from '../peers/peer-transport.ts';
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

/** What founding needs of the replica. */
export type VotingPort = Readonly<{
  state: () => ReplicatedState;
  /** No acceptor record yet. */
  empty: () => boolean;
  stopped: () => boolean;
  /** Tells the core who votes by all that was applied up to `upTo`. */
  voters: (nodes: readonly NodeId[], mayVote: boolean, upTo: InstanceId) => void;
  /** Tells the peers what this node is bound to. */
  announce: () => void;
  changed: () => void;
  failed: (error: unknown) => void;
}>;

export type VotingOptions = Readonly<{
  store: LogStore;
  log: Logger;
  self: Member;
  nodes: readonly NodeId[];
  /** Where peers dial this node, which joins a cluster there is: it founds none. */
  join?: PeerAddress | undefined;
  /** Where peers dial founders. */
  addresses?: ReadonlyMap<NodeId, PeerAddress> | undefined;
  /** It founds a cluster by itself once nobody has called for so long. Absent: at once. */
  listenMs?: number;
  /** Voters of the log that do not count any more. */
  lost?: readonly StoreName[];
}>;

/** Performs the founding (binlogsvr/members/bootstrap.ts) and knows at any time whose votes count. */
export class Voting {
  readonly #store: LogStore;
  readonly #log: Logger;
  readonly #self: Member;
  readonly #nodes: readonly NodeId[];
  readonly #join: PeerAddress | undefined;
  readonly #addresses: VotingOptions['addresses'];
  readonly #listenMs: number | undefined;
  #startedAt: MonoMs | null = null;
  #listened = false;
  readonly #met = new Map<NodeId, PeerHello>();
  readonly #sets: VoterSets;
  readonly #lost: readonly StoreName[];
  #founding: Bootstrap;
  #reason = 'founding: not begun';
  #electorate: Electorate;
  #port: VotingPort | null = null;
  #writing = false;
  /** States being written down, and the end of the last. */
  #saves = 0;
  #saved: Promise<void> = Promise.resolve();
  /** Why the store before this one was set aside, or null. */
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
    this.#founding = founding;
    this.#forgot = forgot;
    this.#sets = sets;
    this.#lost = options.lost ?? [];
    this.#electorate = this.#elect(state);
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

  /** This node with its store. */
  get self(): Member {
    return this.#self;
  }

  /** The acceptors that decided an applied instance; null if that is no longer known. */
  votersAt(instance: InstanceId): readonly Member[] | null {
    return this.#sets.at(instance);
  }

  get founders(): readonly Member[] {
    if (this.#founding.kind === 'unbound') return [];
    return this.#founding.founders.map((founder) => {
      const address = this.#addresses?.get(founder.node);
      return address === undefined ? founder : { ...founder, address };
    });
  }

  /** What a hello says of the founding. */
  get founding(): Pick<PeerHello, 'founders' | 'founded'> {
    return { founders: this.founders, founded: this.#founding.kind === 'confirmed' };
  }

  /** The acceptors' nodes. */
  get nodes(): readonly NodeId[] {
    return this.#electorate.members.map((member) => member.node);
  }

  /** They are the voters by all that is applied: no change of them is still on its way to disk. */
  get settled(): boolean {
    return this.#saves === 0;
  }

  /** `storeOf`: the store a peer is connected with, or null. */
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
   * What a node that wants to join says until the log gives its store a seat. A seat of an earlier store may be gone from the
   * log further on: who is no member and does not say that it wants to join is not talked to, and would never read of it.
   */
  joins(state: ReplicatedState): Pick<PeerHello, 'joins'> {
    const seat = memberAt(state, this.#self.node);
    return this.#join === undefined || seat?.storeId === this.#self.storeId ? {} : { joins: this.#join };
  }

  /**
   * Why a peer is not to be talked to, or null. A stranger, whom no list of this node names, may want to join, or have something
   * to tell.
   */
  objection(hello: PeerHello, state: ReplicatedState, isStranger: boolean): string | null {
    const { node, storeId, joins, logVersion = 0 } = hello;
    const { baseline } = state;
    if (wasRemoved(state, node, storeId)) {
      return `node ${node} was removed from the cluster: to join again it has to begin with an empty data directory`;
    }
    if (logVersion < state.logVersion) {
      return `node ${node} runs a build that is too old for what the log holds by now: install a newer one there`;
    }
    if (joins !== undefined) return baseline === null ? 'the cluster is not founded yet' : null;
    return isStranger && !this.#mayTell(hello, state)
      ? `node ${node} is not known to node ${this.#self.node}: not in its configuration, no member by the log`
      : null;
  }

  /**
   * The stranger became a member while this node was away, and all whom this node knows may be gone: then it is the stranger who
   * comes and tells. An empty store takes any log. Any other only its own, further on: that has a store among its members which is
   * known here (their ids are random, another cluster of this name has none of them), and none that is gone for ever (force-quorum.ts:
   * those who were said to be lost may have gone on by themselves).
   */
  #mayTell({ chosenUpTo, members = [] }: PeerHello, state: ReplicatedState): boolean {
    if (chosenUpTo <= state.appliedIndex) return false;
    if (state.baseline === null && this.#founding.kind === 'unbound') return true;
    const hasOneOf = (stores: readonly StoreName[]): boolean => members.some((member) => hasStore(stores, member));
    return hasOneOf([this.#self, ...state.members]) && !hasOneOf([...state.removed, ...this.#lost]);
  }

  met(hello: PeerHello): void {
    this.#met.set(hello.node, hello);
    this.#found();
  }

  tick(now: MonoMs): void {
    this.#startedAt ??= now;
    if (this.#listened || now - this.#startedAt < (this.#listenMs ?? 0)) return;
    this.#listened = true;
    this.#found();
  }

  /** From here on founds the cluster if that is to be done. */
  start(port: VotingPort): void {
    this.#port = port;
    this.#found();
  }

  /**
   * After every value that might change the members, accepted or not: the core waits for the answer. `votersToo`: it might
   * change the voters; then the state is on disk before it counts (config-state.ts). In the order of the log.
   */
  applied(state: ReplicatedState, votersToo: boolean): void {
    const sets = this.#sets.note(state) && votersToo ? this.#sets.json() : null;
    const save = async (): Promise<void> => {
      if (sets !== null) await this.#store.putMeta(VOTER_SETS_META, sets);
      await saveConfigState(this.#store, state);
    };
    this.#inOrder(votersToo ? save : null, () => this.#count(state, votersToo));
  }

  /** `act` comes behind `save`, and behind all that is being saved: at once if that is nothing. */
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

  /** When every change of the voters applied so far is on disk: at once if all are, never if the store failed. */
  onceSaved(act: () => void): void {
    if (this.#saves === 0) act();
    else
      void this.#saved.then(() => {
        if (this.#port?.stopped() === false) act();
      });
  }

  /** A snapshot took the place of what was applied so far, and is on disk: the core waits for the answer. */
  installed(state: ReplicatedState): void {
    this.#sets.restart(state);
    this.#inOrder(null, () => this.#count(state, true));
  }

  #count(state: ReplicatedState, must: boolean): void {
    if (!this.#refresh(state) && !must) return;
    this.#port?.voters(this.nodes, this.#electorate.mayVote, state.appliedIndex);
    this.#port?.changed();
  }

  /** True if who counts changed. */
  #refresh(state: ReplicatedState): boolean {
    const before = this.#electorate;
    if (state.membersSince > 0 && !ruleHolds('change-counts-once-applied')) return false;
    this.#electorate = this.#elect(state);
    return before.mayVote !== this.#electorate.mayVote || !sameStores(before.members, this.#electorate.members);
  }

  /** Takes every step of the founding that is possible now; each is on disk before it counts. */
  #found(): void {
    const port = this.#port;
    if (port === null || this.#writing || port.state().baseline !== null || this.#founding.kind === 'confirmed') return;
    const { next, reason } = decideBootstrap(this.#founding, {
      self: this.#self,
      nodes: this.#nodes,
      empty: port.empty(),
      joining: this.#join !== undefined,
      forgot: this.#forgot !== null,
      ...(this.#listenMs === undefined ? {} : { listened: this.#listened }),
      met: this.#met,
    });
    if (reason !== this.#reason) {
      this.#reason = reason;
      this.#count(port.state(), false);
      port.changed();
    }
    if (next === null) return;
    this.#writing = true;
    this.#store.putMeta(BOOTSTRAP_META, bootstrapToJson(next)).then(() => {
      this.#writing = false;
      this.#founding = next;
      this.#log.info(`founding ${next.kind}`, { members: this.founders });
      if (port.stopped()) return;
      this.#count(port.state(), false);
      port.announce();
      port.changed();
      this.#found();
    }, port.failed);
  }

  #elect(state: ReplicatedState): Electorate {
    const found = electorate(state, this.#founding, this.#reason, this.#self, this.#nodes, this.#lost);
    const isVotersNode = found.members.some(({ node }) => node === this.#self.node);
    if (isVotersNode && forgetfulMayVote()) return { ...found, mayVote: true };
    if (found.mayVote || this.#forgot === null) return found;
    return { ...found, reason: `${found.reason}; the store before was set aside: ${this.#forgot}` };
  }
}

function forgetfulMayVote(): boolean {
  return !ruleHolds('forgetful-store-does-not-vote');
}
