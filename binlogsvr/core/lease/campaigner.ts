// Decides when this node tries to become the Paxos leader.

import type { Ballot, NodeId } from '../../../base/brands.ts';
import { PhxError } from '../../../base/errors.ts';
import type { Clock, Random } from '../../../base/ports.ts';
import type { Conditions } from '../conditions.ts';
import type { Message } from '../paxos/types.ts';
import type { ReplicatedState } from '../state/state-types.ts';

type NackReason = Extract<Message, { kind: 'nack' }>['reason'];

/** An unanswered campaign is checked again after this long. */
const CAMPAIGN_MS = 1000;
/**
 * A campaign in which nothing is applied for this long is given up for a new one. The time doubles while a majority is
 * connected, because large promises may be on their way, and a new ballot would ask for them again.
 */
const SILENT_CAMPAIGN_MS = { first: 2000, max: 8000 } as const;
/** The most jitter after a lost campaign on a fast network, so that two candidates do not collide for ever. */
const CAMPAIGN_JITTER_MS = 150;
/** A candidate needs about this many round trips from its prepare until it is elected. */
const ELECTION_ROUND_TRIPS = 4;
/** While its lease runs, the master campaigns within this time to become the proposer again. */
const AUTO_CAMPAIGN_JITTER_MS = 50;
/** Once others may take over, the master first waits for an election and this long, plus up to 100% jitter. */
const AUTO_CAMPAIGN_BACKOFF_MS = 300;
/** Another candidate gets this long and two round trips for each step, before this node campaigns against it. */
export const RIVAL_MS = 100;
/** That time doubles with each further campaign in an epoch, up to this, because disks and processors can be slow too. */
const RIVAL_MS_MAX = 1500;

/** The campaign that this node last promised. `campaigns` counts such campaigns in `epoch`. */
type Rival = Readonly<{ node: NodeId; ballot: Ballot; epoch: number; campaigns: number }> & { heardAt: number };

/** What a candidate knows and can do. */
export type CampaignPort = Readonly<{
  self: NodeId;
  clock: Clock;
  random: Random;
  conditions: Conditions;
  state: () => ReplicatedState;
  leading: () => boolean;
  campaigning: () => boolean;
  /** Enough acceptors are connected. */
  quorum: () => boolean;
  /** Why this node may not vote, or null. */
  voteless: () => string | null;
  takeoverInMs: () => number;
  /** The longest round trip to a connected voter. */
  roundTripMs: () => number;
  /** Begins a phase 1. */
  campaign: () => void;
  /** Ends a campaign. A node that already leads keeps leading. */
  giveUp: () => void;
}>;

/** Makes this node the distinguished proposer: when asked, and by itself while it is the master of the open epoch. */
export class Campaigner {
  readonly #p: CampaignPort;
  #autoAt: number | null = null;
  #lastNack: NackReason | null = null;
  /** When the campaign began or last applied something, and the applied index at that time. */
  #campaign: Readonly<{ at: number; appliedIndex: number }> | null = null;
  /** Calls of lead() under way. */
  #wanting = 0;
  #rival: Rival | null = null;
  #silentMsMax: number = SILENT_CAMPAIGN_MS.first;

  constructor(port: CampaignPort) {
    this.#p = port;
  }

  /** @throws PhxError LEASE_RUNS, NO_QUORUM, TIMEOUT; UNAVAILABLE on close */
  async lead(timeoutMs: number, isDone: () => boolean = () => false): Promise<void> {
    const { clock, leading, quorum, giveUp } = this.#p;
    const deadline = clock.now() + timeoutMs;
    this.#wanting += 1;
    try {
      await this.#lead(timeoutMs, () => leading() || isDone());
    } finally {
      this.#wanting -= 1;
      // A prepare that is repeated for ever could depose a leader long after anybody wanted that. But a campaign that
      // is only slow goes on until #endSilent ends it, so that the caller's next attempt does not begin anew.
      const isSlow = clock.now() >= deadline && quorum() && this.#lastNack === null;
      if (this.#wanting === 0 && !this.#isMaster() && !isSlow) giveUp();
    }
  }

  async #lead(timeoutMs: number, isDone: () => boolean): Promise<void> {
    const { clock, random, conditions, state, campaigning, roundTripMs } = this.#p;
    const deadline = clock.now() + timeoutMs;
    for (;;) {
      const rival = this.#rival;
      if (rival !== null && !isDone() && this.#isAtWork(rival)) {
        // Another node may outbid this rival meanwhile. The wait is limited, so rivals cannot block a campaign.
        const until = Math.min(deadline, clock.now() + ELECTION_ROUND_TRIPS * this.#stepMs(rival));
        const winner = (): Rival => (this.#rival === null || this.#rival.node === rival.node ? rival : this.#rival);
        await conditions.wait(() => isDone() || !this.#isAtWork(winner()), until);
      }
      if (isDone()) return;
      const voteless = this.#p.voteless();
      if (voteless !== null) throw new PhxError('NO_QUORUM', `lead: this node may not vote: ${voteless}`);
      const leaseLeft = this.#leaseOfAnother();
      if (leaseLeft > 0) {
        const { master } = state();
        throw new PhxError('LEASE_RUNS', `lead: the lease of node ${master} runs for up to ${Math.ceil(leaseLeft)} ms`);
      }
      if (clock.now() >= deadline) throw this.#failed(timeoutMs);
      if (!campaigning()) this.#begin();
      await conditions.wait(() => isDone() || !campaigning(), Math.min(deadline, clock.now() + CAMPAIGN_MS));
      if (!isDone() && !campaigning()) {
        // The rival that has won may be one that this node cannot hear.
        const electionMs = this.#lastNack === 'ballot' ? Math.round(ELECTION_ROUND_TRIPS * roundTripMs()) : 0;
        const pause = clock.now() + 10 + random.below(CAMPAIGN_JITTER_MS + electionMs);
        await conditions.wait(isDone, Math.min(deadline, pause));
      }
    }
  }

  /**
   * Records a promise to another node. Unless that is the master, it is about to fence the epoch or to be elected, and a
   * campaign against it would make both begin anew.
   */
  promised(to: NodeId, ballot: Ballot): void {
    const { open, master, epoch } = this.#p.state();
    if ((open && to === master) || this.#rival?.ballot === ballot) return;
    const campaigns = this.#rival?.epoch === epoch ? this.#rival.campaigns + 1 : 1;
    this.#rival = { node: to, ballot, epoch, campaigns, heardAt: this.#p.clock.now() };
  }

  heardAccept(ballot: Ballot): void {
    if (this.#rival?.ballot === ballot) this.#rival.heardAt = this.#p.clock.now();
  }

  #isAtWork(rival: Rival): boolean {
    return rival.epoch === this.#p.state().epoch && this.#p.clock.now() < rival.heardAt + this.#stepMs(rival);
  }

  #stepMs({ campaigns }: Rival): number {
    return Math.min(RIVAL_MS_MAX, (RIVAL_MS + 2 * this.#p.roundTripMs()) * 2 ** (campaigns - 1));
  }

  refused(reason: NackReason): void {
    this.#lastNack = reason;
  }

  /** The master of the open epoch has to be the proposer, or its appends and renewals go nowhere. */
  tick(now: number): void {
    this.#endSilent(now);
    const { self, random, state, leading, campaigning, quorum, voteless, takeoverInMs, roundTripMs } = this.#p;
    const { open, master } = state();
    const wanted = open && master === self && voteless() === null && quorum();
    if (!wanted || leading() || campaigning()) {
      this.#autoAt = null;
      return;
    }
    this.#autoAt ??=
      now +
      (takeoverInMs() > 0
        ? random.below(AUTO_CAMPAIGN_JITTER_MS)
        : ELECTION_ROUND_TRIPS * roundTripMs() + AUTO_CAMPAIGN_BACKOFF_MS + random.below(AUTO_CAMPAIGN_BACKOFF_MS));
    if (now < this.#autoAt) return;
    this.#autoAt = null;
    this.#begin();
  }

  #endSilent(now: number): void {
    const { appliedIndex } = this.#p.state();
    if (this.#p.leading() || !this.#p.quorum() || this.#leaseOfAnother() > 0)
      this.#silentMsMax = SILENT_CAMPAIGN_MS.first;
    if (!this.#p.campaigning()) this.#campaign = null;
    else if (this.#campaign?.appliedIndex !== appliedIndex) this.#campaign = { at: now, appliedIndex };
    else if (now - this.#campaign.at >= this.#silentMsMax) {
      this.#silentMsMax = Math.min(SILENT_CAMPAIGN_MS.max, 2 * this.#silentMsMax);
      this.#campaign = null;
      this.#p.giveUp();
    }
  }

  #isMaster(): boolean {
    const { open, master } = this.#p.state();
    return open && master === this.#p.self;
  }

  #begin(): void {
    this.#lastNack = null;
    this.#p.campaign();
  }

  #leaseOfAnother(): number {
    const { open, master } = this.#p.state();
    return open && master !== this.#p.self ? this.#p.takeoverInMs() : 0;
  }

  #failed(timeoutMs: number): PhxError {
    if (!this.#p.quorum()) return new PhxError('NO_QUORUM', 'lead: no majority of the acceptors is connected');
    if (this.#lastNack === 'lease') return new PhxError('LEASE_RUNS', "lead: by a peer's clock the lease still runs");
    return new PhxError('TIMEOUT', `lead: not the proposer within ${timeoutMs} ms (last refusal: ${this.#lastNack})`);
  }
}
