// Builds the part of the view that tells the agent whether and when it may campaign.

import type { NodeId } from '../../base/brands.ts';
import { type Suspect, suspicionOf } from '../../base/check/trust.ts';
import type { Clock } from '../../base/ports.ts';
import { ruleHolds } from '../../base/rules.ts';
import { PREFER_MS } from '../../base/timing.ts';
import type { MembershipView } from '../../proto/binlogsvr-types.ts';
import { electionOf, isElectable, kindOf, memberAt, unelectable } from '../core/state/membership.ts';
import { pauseAt } from '../core/state/pause.ts';
import type { ReplicatedState } from '../core/state/state-types.ts';
import type { Member } from '../core/state/values.ts';

/**
 * A suspect node gives the trusted ones this long to campaign. That is enough for one to catch up, or for the master's
 * node to restart.
 */
export const TRUSTED_FIRST_MS = 30_000;
/** An unproved node gives a proved replica this head start. It exceeds the turns of all candidates. */
export const PROVED_FIRST_MS = 300;
/** When a whole cluster starts, the last master gets this long to start its mysqld, before an unproved node campaigns. */
export const LAST_MASTER_FIRST_MS = 15_000;
/** After it has begun a switchover, this node does not campaign for this long. */
const LEAVE_MS = 10_000;

export type TurnFacts = Readonly<{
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
  unproved?: readonly number[];
  /** This node is connected to a majority. */
  quorum: boolean;
  /** Of succession.ts. */
  takesOver?: number;
}>;

/** Tells the agent whether this node may campaign, and how long it must let others campaign first. */
export class ElectionTurn {
  readonly #clock: Clock;
  /** Since when a new master is wanted, by this node's clock. */
  #wantedSince: number | null = null;
  /** Since when any node could have been elected. That takes a majority, and failover must not be paused. */
  #electingSince: number | null = null;
  #switchover: Readonly<{ to: NodeId; epoch: number; id: number; until: number }> | null = null;

  /** A process that starts takes an open epoch's lease to run until then. */
  readonly #assumesLeaseUntil: number;
  #hasSeenMaster = false;

  constructor(clock: Clock, takeoverMs = 0) {
    this.#clock = clock;
    this.#assumesLeaseUntil = clock.now() + takeoverMs + PREFER_MS;
  }

  /** For how long a new master has been wanted, as of the last view; 0: there is one. */
  get wantedMs(): number {
    return this.#wantedSince === null ? 0 : this.#clock.now() - this.#wantedSince;
  }

  view(facts: TurnFacts): MembershipView {
    const { self, state } = facts;
    const now = this.#clock.now();
    const wanted = !state.open || facts.takeoverInMs <= 0;
    this.#wantedSince = wanted ? (this.#wantedSince ?? now) : null;
    this.#hasSeenMaster ||= !wanted && now > this.#assumesLeaseUntil;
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
      standInMs: Math.max(0, this.#headStartMs(facts) - this.wantedMs),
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

  #refusal({ self, state, seriesObjection }: TurnFacts, now: number): string {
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

  /** Returns how long other nodes may campaign first. A switchover to this node is no election, so it need not wait. */
  #headStartMs(facts: TurnFacts): number {
    const { self, state, unproved = [], takesOver, isUp } = facts;
    const membership = memberAt(state, self);
    if (membership === undefined || takesOver) return 0;
    const isProved = (node: number): boolean => !unproved.includes(node) || !ruleHolds('proved-node-goes-first');
    const rivals = trustedRivals(facts).filter(({ node, storeId }) => isUp(node, storeId));
    const proved = rivals.filter(({ node }) => isProved(node));
    const isPreferred = (each: Member): boolean => electionOf(each) === 'prefer';
    const preferMs = !isPreferred(membership) && (isProved(self) ? proved : rivals).some(isPreferred) ? PREFER_MS : 0;
    if (isProved(self)) return preferMs;
    // A failover never waits for the master that has just failed.
    if (!this.#hasSeenMaster && proved.some(({ node }) => node === state.master)) return LAST_MASTER_FIRST_MS;
    return proved.some(({ node }) => node !== state.master) ? preferMs + PROVED_FIRST_MS : preferMs;
  }
}

/** A suspect also waits for a trusted node that is not connected, because that node may only be restarting. */
function yieldsToTrusted(facts: TurnFacts): string {
  const why = suspicionOf(facts.suspects, facts.self);
  if (why === '' || !ruleHolds('suspect-is-elected-last')) return '';
  const trusted = trustedRivals(facts);
  const first = trusted.find(({ node, storeId }) => facts.isUp(node, storeId)) ?? trusted[0];
  return first === undefined ? '' : `${why}, so node ${first.node} goes first, for up to ${TRUSTED_FIRST_MS / 1000} s`;
}

/** The other members that are trusted and may be elected. */
const trustedRivals = ({ self, state, suspects }: TurnFacts): readonly Member[] =>
  state.members.filter((each) => each.node !== self && isElectable(each) && suspicionOf(suspects, each.node) === '');
