// Builds the part of the view that tells the agent whether and when it may campaign.

import type { NodeId } from '../../base/brands.ts';
import type { Clock } from '../../base/ports.ts';
import type { MembershipView } from '../../proto/binlogsvr-types.ts';
import { differingNodes } from '../state/check-rule.ts';
import { electionOf, isElectable, kindOf, memberAt, unelectable } from '../state/membership.ts';
import type { ReplicatedState } from '../state/state-types.ts';
import type { Member } from '../state/values.ts';

/** The other nodes give a connected, preferred node this long to campaign first. */
export const PREFER_MS = 1000;
/**
 * A node whose data differs from the master's gives a connected node with the master's data this long to campaign. That
 * is enough for it to catch up, or for the master to restart its mysqld.
 */
export const EQUAL_FIRST_MS = 30_000;
/** After it has begun a switchover, this node does not campaign for this long. */
const LEAVE_MS = 10_000;

export type CandidacyFacts = Readonly<{
  self: NodeId;
  state: ReplicatedState;
  /** Until the lease of the open epoch may be taken over. */
  takeoverInMs: number;
  /** This store was removed from the cluster. */
  removed: boolean;
  /** The store the log names for that node is connected. */
  isUp: (node: NodeId, storeId: string) => boolean;
  /** Of mysql-series.ts. */
  seriesObjection?: string | null;
  /** The nodes whose MySQL cannot read some objects. */
  unreadable?: readonly number[];
  /** Of succession.ts. */
  takesOver?: number;
}>;

/** Tells the agent whether this node may campaign, and how long it must let others campaign first. */
export class Candidacy {
  readonly #clock: Clock;
  /** Since when a new master is wanted, by this node's clock. */
  #wantedSince: number | null = null;
  /** Since when this node has been leaving the election to one that has the master's data. */
  #yieldsSince: number | null = null;
  #switchover: Readonly<{ to: NodeId; epoch: number; id: number; until: number }> | null = null;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** For how long a new master has been wanted, as of the last view; 0: there is one. */
  get wantedMs(): number {
    return this.#wantedSince === null ? 0 : this.#clock.now() - this.#wantedSince;
  }

  view(facts: CandidacyFacts): MembershipView {
    const { self, state } = facts;
    const now = this.#clock.now();
    const wanted = !state.open || facts.takeoverInMs <= 0;
    this.#wantedSince = wanted ? (this.#wantedSince ?? now) : null;
    const equal = wanted ? this.#equalRival(facts) : null;
    this.#yieldsSince = equal === null ? null : (this.#yieldsSince ?? now);
    const yields = this.#yieldsSince !== null && now - this.#yieldsSince < EQUAL_FIRST_MS;
    const why = facts.unreadable?.includes(self)
      ? 'its MySQL cannot read some objects'
      : "its data differs from the last master's";
    const membership = memberAt(state, self);
    const order = this.#switchover;
    const mine = order !== null && order.id !== 0 && state.open && state.master === self && state.epoch === order.epoch;
    return {
      kind: facts.removed ? 'removed' : membership === undefined ? 'none' : kindOf(membership),
      election: membership === undefined ? 'neutral' : electionOf(membership),
      standRefusal: this.#refusal(facts, now) || (yields ? `${why}, so node ${equal} goes first` : ''),
      standInMs: this.#othersPreferred(facts) ? PREFER_MS - (now - (this.#wantedSince ?? now)) : 0,
      handOverTo: mine ? order.to : 0,
      handOverId: mine ? order.id : 0,
      takesOver: facts.takesOver ?? 0,
      maintenance: membership?.maintenance === true,
    };
  }

  /** Orders the agent to switch over, and keeps this node from campaigning again for a while. */
  orderSwitchover(to: NodeId, epoch: number, id: number): void {
    this.#switchover = { to, epoch, id, until: this.#clock.now() + LEAVE_MS };
  }

  /**
   * Cancels an order that has not begun. An order that has ended the epoch still delays this node's next campaign.
   */
  withdraw(id: number): void {
    if (this.#switchover?.id === id) this.#switchover = { ...this.#switchover, id: 0 };
  }

  #refusal({ self, state, seriesObjection }: CandidacyFacts, now: number): string {
    const membership = memberAt(state, self);
    if (state.baseline !== null && membership === undefined) return 'this node is not a member of the cluster';
    if (membership !== undefined && !isElectable(membership)) {
      return `this node is ${unelectable(membership)}`;
    }
    if (seriesObjection) return seriesObjection;
    const leaving = this.#switchover;
    const lately = leaving !== null && now < leaving.until && state.epoch === leaving.epoch;
    return lately ? `it is switching over to node ${leaving.to}` : '';
  }

  /** If this node should be elected last, returns a connected node that can be elected before it. */
  #equalRival(facts: CandidacyFacts): NodeId | null {
    return electedLast(facts).includes(facts.self) ? (rivals(facts)[0]?.node ?? null) : null;
  }

  /** A switchover to this node is no election, so it need not wait. */
  #othersPreferred(facts: CandidacyFacts): boolean {
    const membership = memberAt(facts.state, facts.self);
    if (membership === undefined || electionOf(membership) === 'prefer' || facts.takesOver) return false;
    const preferred = rivals(facts).some((each) => electionOf(each) === 'prefer');
    return preferred && (this.#wantedSince === null || this.#clock.now() - this.#wantedSince < PREFER_MS);
  }
}

/** The nodes that differ from the master, or cannot read some objects. */
export const electedLast = ({
  state,
  unreadable = [],
}: Pick<CandidacyFacts, 'state' | 'unreadable'>): readonly number[] => [...differingNodes(state), ...unreadable];

/** The other members that are connected, may be elected, and need not come last. */
function rivals(facts: CandidacyFacts): readonly Member[] {
  const { self, state, isUp } = facts;
  const last = electedLast(facts);
  return state.members.filter(
    (each) => each.node !== self && isElectable(each) && !last.includes(each.node) && isUp(each.node, each.storeId),
  );
}
