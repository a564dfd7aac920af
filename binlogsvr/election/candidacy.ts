// Builds the part of the view that tells the agent whether and when it may campaign.

import type { NodeId } from '../../base/brands.ts';
import { type Suspect, suspicionOf } from '../../base/check/trust.ts';
import type { Clock } from '../../base/ports.ts';
import { ruleHolds } from '../../base/rules.ts';
import { PREFER_MS } from '../../base/timing.ts';
import type { MembershipView } from '../../proto/binlogsvr-types.ts';
import { electionOf, isElectable, kindOf, memberAt, unelectable } from '../state/membership.ts';
import { pauseAt } from '../state/pause.ts';
import type { ReplicatedState } from '../state/state-types.ts';
import type { Member } from '../state/values.ts';

/**
 * A suspect node gives the trusted ones this long to campaign. That is enough for one to catch up, or for the master's
 * node to restart.
 */
export const TRUSTED_FIRST_MS = 30_000;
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
  suspects: readonly Suspect[];
  /** This node is connected to a majority. */
  quorum: boolean;
  /** Of succession.ts. */
  takesOver?: number;
}>;

/** Tells the agent whether this node may campaign, and how long it must let others campaign first. */
export class Candidacy {
  readonly #clock: Clock;
  /** Since when a new master is wanted, by this node's clock. */
  #wantedSince: number | null = null;
  /** Since when any node could have been elected. That takes a majority, and failover must not be paused. */
  #electingSince: number | null = null;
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
    const isElecting = wanted && pauseAt(state, this.#clock.wall()) === null;
    this.#electingSince = isElecting && facts.quorum ? (this.#electingSince ?? now) : null;
    const trustedGoFirst = isElecting && now - (this.#electingSince ?? now) < TRUSTED_FIRST_MS;
    const membership = memberAt(state, self);
    const order = this.#switchover;
    const mine = order !== null && order.id !== 0 && state.open && state.master === self && state.epoch === order.epoch;
    return {
      kind: facts.removed ? 'removed' : membership === undefined ? 'none' : kindOf(membership),
      election: membership === undefined ? 'neutral' : electionOf(membership),
      standRefusal: this.#refusal(facts, now) || (trustedGoFirst ? yieldsToTrusted(facts) : ''),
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

  /** A switchover to this node is no election, so it need not wait. */
  #othersPreferred(facts: CandidacyFacts): boolean {
    const membership = memberAt(facts.state, facts.self);
    if (membership === undefined || electionOf(membership) === 'prefer' || facts.takesOver) return false;
    const preferred = trustedRivals(facts).some(
      (each) => electionOf(each) === 'prefer' && facts.isUp(each.node, each.storeId),
    );
    return preferred && (this.#wantedSince === null || this.#clock.now() - this.#wantedSince < PREFER_MS);
  }
}

/** A suspect also waits for a trusted node that is not connected, because that node may only be restarting. */
function yieldsToTrusted(facts: CandidacyFacts): string {
  const why = suspicionOf(facts.suspects, facts.self);
  if (why === '' || !ruleHolds('suspect-is-elected-last')) return '';
  const trusted = trustedRivals(facts);
  const first = trusted.find(({ node, storeId }) => facts.isUp(node, storeId)) ?? trusted[0];
  return first === undefined ? '' : `${why}, so node ${first.node} goes first, for up to ${TRUSTED_FIRST_MS / 1000} s`;
}

/** The other members that are trusted and may be elected. */
const trustedRivals = ({ self, state, suspects }: CandidacyFacts): readonly Member[] =>
  state.members.filter((each) => each.node !== self && isElectable(each) && suspicionOf(suspects, each.node) === '');
