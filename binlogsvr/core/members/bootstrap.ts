// The rules for bootstrapping a new cluster and for deciding which stores may vote. This file does no I/O.

import type { NodeId } from '../../../base/brands.ts';
import { ruleHolds } from '../../../base/rules.ts';
import type { PeerHello } from '../peers/peer-transport.ts';
import { memberAt, sameStores, votersOf, votes, wasRemoved } from '../state/membership.ts';
import type { ReplicatedState } from '../state/state-types.ts';
import type { StoreName } from '../state/store-name.ts';
import type { Member } from '../state/values.ts';
import { withoutLost } from './force-quorum.ts';

/**
 * A store's progress through the bootstrap. An acceptor that has lost its votes must not vote (docs/SCHEDULES.md 6),
 * and an empty store cannot tell whether it is new or was wiped. A new cluster therefore bootstraps only with every
 * configured node present, in two durable steps:
 *
 * 1. An `unbound` store binds itself to the list of all founders' stores, once it has met every configured node and
 *    each is either empty or bound to the same list.
 * 2. A `bound` store becomes `confirmed`, and may vote, once every founder reports that it is bound to the same list,
 *    or one of them reports that the list is confirmed.
 *
 * After the baseline has been applied, the membership in the log decides who votes.
 *
 * A list is confirmed only if all its stores are bound to it, and a store binds only once. So two different lists
 * cannot both be confirmed, whatever was wiped in between. One peer's report that the list is confirmed is thus proof
 * that all its stores were bound. That report is needed because a founder may have lost its store since, and can then
 * never report its binding again. A store that is bound to no list, or to another one, only learns until the log puts
 * it in the old store's place.
 */
export type Bootstrap =
  Readonly<{ kind: 'unbound' }> | Readonly<{ kind: 'bound' | 'confirmed'; founders: readonly Member[] }>;

export type BootstrapFacts = Readonly<{
  self: Member;
  /** All configured nodes, including this one. */
  nodes: readonly NodeId[];
  /** True if this node's store holds no acceptor record. */
  empty: boolean;
  /** True if the node was started to join an existing cluster rather than to bootstrap one. */
  joining?: boolean;
  /**
   * A node that is configured alone has no peers to meet, but a cluster that has it as a member may still contact it.
   * This is true once that cluster has had enough time to do so. It is absent if the node does not wait.
   */
  listened?: boolean;
  /** True if this store replaced a damaged one, whose votes it cannot know. */
  forgot: boolean;
  /** True if the data directory holds the data of an earlier cluster. */
  hasEarlierData?: boolean;
  /** True if the node's host remembers that it has been in a cluster, whatever its data directory holds. */
  wasInCluster?: boolean;
  /** The last hello of each peer that was admitted since this process started. */
  met: ReadonlyMap<NodeId, PeerHello>;
}>;

export type BootstrapStep = Readonly<{
  /**
   * The next state, which must be synced to disk before anything else happens. It is null if there is nothing to do.
   */
  next: Bootstrap | null;
  /** What the bootstrap is waiting for, or '' once it is confirmed. */
  reason: string;
}>;

const JOINING_REASON = 'joining: waiting for the cluster to add this node';
/**
 * The reason for a node that is configured alone (node/main/lone-bootstrap.ts) and must wait for members to dial it.
 */
const REJOINING_REASON =
  'the store is empty: waiting for the members of its cluster to connect. To bootstrap a new cluster instead, move data_dir aside, because it may hold the only copy of the data, and set found_until in the configuration to a future date';

const EARLIER_DATA_REASON =
  'its store is empty, but its MySQL holds the data of an earlier cluster, so it helps to bootstrap no new one';

const WAS_IN_CLUSTER_REASON =
  'its store is empty, but it has been in a cluster, so it waits for that one. Read "Disks that are not mounted" in docs/RECOVERY.md';

export function decideBootstrap(bootstrap: Bootstrap, facts: BootstrapFacts): BootstrapStep {
  if (bootstrap.kind === 'confirmed') return { next: null, reason: '' };
  if (bootstrap.kind === 'unbound' && facts.forgot) {
    return {
      next: null,
      reason: 'the store replaces a damaged one: it learns the log and votes once the leader has registered it',
    };
  }
  if (facts.joining) return { next: null, reason: facts.nodes.length > 1 ? JOINING_REASON : REJOINING_REASON };
  if (bootstrap.kind === 'bound') {
    const { founders } = bootstrap;
    const confirmed = [...facts.met.values()].some((hello) => hello.founded && sameStores(hello.founders, founders));
    if (confirmed) return { next: { kind: 'confirmed', founders }, reason: '' };
  }
  if (bootstrap.kind === 'unbound' && facts.listened !== undefined) {
    const callers = [...facts.met.values()].filter((hello) => hello.chosenUpTo > 0).map(({ node }) => node);
    if (callers.length > 0) return { next: null, reason: belongToClusterReason(callers) };
    if (!facts.listened)
      return { next: null, reason: 'bootstrap: waiting to see whether an existing cluster contacts this node' };
  }
  const missing = facts.nodes.filter((node) => node !== facts.self.node && !facts.met.has(node));
  if (missing.length > 0) {
    return { next: null, reason: `bootstrap: waiting to meet ${names(missing)}` };
  }
  const hellos = facts.nodes.filter((node) => node !== facts.self.node).map((node) => facts.met.get(node) as PeerHello);
  if (bootstrap.kind === 'bound') {
    const open = hellos.filter((hello) => !sameStores(hello.founders, bootstrap.founders));
    if (open.length > 0) {
      return {
        next: null,
        reason: `bootstrap: waiting for ${names(open.map((h) => h.node))} to agree on the same stores`,
      };
    }
    return { next: { kind: 'confirmed', founders: bootstrap.founders }, reason: '' };
  }
  if (!facts.empty) {
    return {
      next: null,
      reason: 'the store holds records but belongs to no voter: waiting for the leader to register it',
    };
  }
  const list = [facts.self, ...hellos.map((h) => ({ node: h.node, storeId: h.storeId }))].sort(
    (a, b) => a.node - b.node,
  );
  const foreign = hellos.filter((h) => (h.founders.length > 0 ? !sameStores(h.founders, list) : !h.empty));
  if (foreign.length > 0) {
    return { next: null, reason: belongToClusterReason(foreign.map((h) => h.node)) };
  }
  if (facts.hasEarlierData && ruleHolds('founding-needs-empty-data'))
    return { next: null, reason: EARLIER_DATA_REASON };
  if (facts.wasInCluster && ruleHolds('a-cluster-is-founded-once'))
    return { next: null, reason: WAS_IN_CLUSTER_REASON };
  return { next: { kind: 'bound', founders: list }, reason: 'bootstrap: recording the first voters' };
}

export type Electorate = Readonly<{
  /** The acceptors whose votes count, each as a node and a store. */
  members: readonly Member[];
  mayVote: boolean;
  /** The reason why this node may not vote, or '' if it may. */
  reason: string;
}>;

/** Returns the current voters. They come from the log once it has a baseline, and before that from the bootstrap. */
export function electorate(
  state: ReplicatedState,
  bootstrap: Bootstrap,
  bootstrapReason: string,
  self: Member,
  nodes: readonly NodeId[],
  lost: readonly StoreName[] = [],
): Electorate {
  if (state.baseline !== null) {
    const reason = noVoteReason(state, self);
    return { members: withoutLost(votersOf(state.members), lost), mayVote: reason === '', reason };
  }
  if (bootstrap.kind === 'confirmed') return { members: bootstrap.founders, mayVote: true, reason: '' };
  const members = bootstrap.kind === 'bound' ? bootstrap.founders : nodes.map((node) => ({ node, storeId: '' }));
  return { members, mayVote: false, reason: bootstrapReason };
}

/** Returns the reason why this store has no vote, or '' if the log names it as an acceptor. */
function noVoteReason(state: ReplicatedState, self: Member): string {
  if (wasRemoved(state, self.node, self.storeId)) {
    return 'this node was removed from the cluster: to join again it must start with an empty data directory, so move the old one aside';
  }
  const member = memberAt(state, self.node);
  if (member === undefined) return 'this node is not a member of the cluster';
  if (member.storeId !== self.storeId) {
    return `it has started with an empty or different data_dir (store ${self.storeId} instead of ${member.storeId}), so it only learns the log`;
  }
  return votes(member) ? '' : 'a learner: follows the log without a vote';
}

export const BOOTSTRAP_META = 'founding';

export function bootstrapToJson(bootstrap: Bootstrap): string {
  return JSON.stringify(bootstrap);
}

export function bootstrapFromJson(json: string | null): Bootstrap {
  return json === null ? { kind: 'unbound' } : (JSON.parse(json) as Bootstrap);
}

const belongToClusterReason = (nodes: readonly NodeId[]): string =>
  `empty store: ${names(nodes)} already belong to a cluster, so this node learns the log and votes once the leader has registered its store`;

function names(nodes: readonly NodeId[]): string {
  return nodes.map((node) => `node ${node}`).join(', ');
}
