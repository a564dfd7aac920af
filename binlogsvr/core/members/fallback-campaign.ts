// Lets any voter lead Paxos when a new store waits for its vote and there is no leader.

import { reasonOf } from '../../../base/errors.ts';
import type { Random } from '../../../base/ports.ts';
import { type ReplacerPort, waitingStore } from './store-replacer.ts';

/** Campaign after this long without a leader, plus up to 100% jitter. */
const VACANT_MS = 3000;
const LEAD_MS = 2000;

export type FallbackCampaignPort = Pick<
  ReplacerPort,
  'self' | 'state' | 'storeOf' | 'peerChosen' | 'chosenUpTo' | 'instancesPerTrip' | 'leading' | 'log'
> &
  Readonly<{
    random: Random;
    /** Enough acceptors are connected. */
    quorum: () => boolean;
    /** Why this node may not vote, or null. */
    voteless: () => string | null;
    takeoverInMs: () => number;
    /** @throws PhxError LEASE_RUNS, NO_QUORUM, TIMEOUT */
    lead: (timeoutMs: number) => Promise<void>;
  }>;

/**
 * Makes any voter the proposer when a fresh store waits to be bound and nobody leads. Suppose that the only electable
 * node has lost its store. It can be elected only after the log has bound its new store, which needs a leader, and
 * witnesses and members that are never elected do not lead by themselves.
 *
 *   a fresh store waits, no lease runs, nobody leads ──3 to 6 s──► lead() ──► store-replacer.ts binds the store
 *
 * An existing proposer binds the store sooner than that, so this deposes only one that would not have done it.
 */
export class FallbackCampaign {
  readonly #p: FallbackCampaignPort;
  #due: number | null = null;

  constructor(port: FallbackCampaignPort) {
    this.#p = port;
  }

  tick(now: number): void {
    if (!this.#isVacant()) {
      this.#due = null;
      return;
    }
    const { random, log, lead } = this.#p;
    this.#due ??= now + VACANT_MS + random.below(VACANT_MS);
    if (now < this.#due) return;
    this.#due = null;
    log.info('becoming the leader, because there is none and a new store waits to be bound');
    lead(LEAD_MS).catch((error: unknown) =>
      log.info('this node could not become the leader either', { reason: reasonOf(error) }),
    );
  }

  #isVacant(): boolean {
    const { leading, voteless, takeoverInMs, quorum } = this.#p;
    return !leading() && voteless() === null && takeoverInMs() === 0 && quorum() && waitingStore(this.#p) !== null;
  }
}
