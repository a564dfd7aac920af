import type { NodeId } from '../../base/brands.ts';
import type { Clock } from '../../base/ports.ts';
import type { MembershipView } from '../../proto/binlogsvr-types.ts';
import { electionOf, isElectable, kindOf, memberAt, unelectable } from '../state/membership.ts';
import type { ReplicatedState } from '../state/state-types.ts';

/** The other nodes give a connected, preferred node this long to campaign first. */
export const PREFER_MS = 1000;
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
  /** Of succession.ts. */
  takesOver?: number;
}>;

/** Tells the agent whether this node may campaign, and how long it must let others campaign first. */
export class Candidacy {
  readonly #clock: Clock;
  /** Since when a new master is wanted, by this node's clock. */
  #wantedSince: number | null = null;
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
    const seat = memberAt(state, self);
    const order = this.#switchover;
    const mine = order !== null && order.id !== 0 && state.open && state.master === self && state.epoch === order.epoch;
    return {
      kind: facts.removed ? 'removed' : seat === undefined ? 'none' : kindOf(seat),
      election: seat === undefined ? 'neutral' : electionOf(seat),
      standRefusal: this.#refusal(facts, now),
      standInMs: this.#othersPreferred(facts) ? PREFER_MS - (now - (this.#wantedSince ?? now)) : 0,
      handOverTo: mine ? order.to : 0,
      handOverId: mine ? order.id : 0,
      takesOver: facts.takesOver ?? 0,
      maintenance: seat?.maintenance === true,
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
    const seat = memberAt(state, self);
    if (state.baseline !== null && seat === undefined) return 'this node is not a member of the cluster';
    if (seat !== undefined && !isElectable(seat)) {
      return `this node is ${unelectable(seat)}`;
    }
    if (seriesObjection) return seriesObjection;
    const leaving = this.#switchover;
    const lately = leaving !== null && now < leaving.until && state.epoch === leaving.epoch;
    return lately ? `it is switching over to node ${leaving.to}` : '';
  }

  #othersPreferred({ self, state, isUp }: CandidacyFacts): boolean {
    const seat = memberAt(state, self);
    if (seat === undefined || electionOf(seat) === 'prefer') return false;
    const preferred = state.members.some(
      (each) =>
        each.node !== self && electionOf(each) === 'prefer' && isElectable(each) && isUp(each.node, each.storeId),
    );
    return preferred && (this.#wantedSince === null || this.#clock.now() - this.#wantedSince < PREFER_MS);
  }
}
