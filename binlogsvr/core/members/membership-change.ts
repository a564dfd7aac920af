// Proposes one change of the voters and waits until a majority of the new voters knows of it.

import { instanceId } from '../../../base/brands.ts';
import { PhxError } from '../../../base/errors.ts';
import { ruleHolds } from '../../../base/rules.ts';
import { judgeMembership, votersOf } from '../state/membership.ts';
import type { Applied, ReplicatedState } from '../state/state-types.ts';
import type { StoreName } from '../state/store-name.ts';
import type { LogValue, Member, MembershipValue } from '../state/values.ts';
import { withoutLost } from './force-quorum.ts';
import { askUntil, type ReplacerPort } from './store-replacer.ts';

/** The limit for each of the two waits during which proposals are held before the change, on a fast network. */
const HOLD_MS = 400;

export type VoterChangePort = Omit<ReplacerPort, 'propose'> &
  Readonly<{
    /** Proposes a value even during a hold. Returns its slot, or null. */
    proposeNow: ReplacerPort['propose'];
    /** Proposes a value even during a hold, and resolves to its outcome. */
    submit: (value: LogValue, deadline: number) => Promise<Applied>;
    /** Returns true while this node is campaigning to lead. */
    campaigning: () => boolean;
    /** Voters that were declared lost and no longer count. */
    lost: readonly StoreName[];
  }>;

/**
 * Makes one change of the voters without stalling appends for long. It first runs the checks that need no hold. Then it
 * holds all new proposals until the change is applied (docs/SCHEDULES.md 5). It proposes the change only when a
 * majority of the new voters has the whole log, so that they can continue at once.
 *
 * The change is complete when a majority of the new voters has recorded on disk that it was chosen. Until then, the
 * only nodes that know may be those that are leaving. If they were switched off and one of the others lost its store,
 * no node could tell that the change was chosen. This node knows that the change is complete when it leads again,
 * because under the new voters a promise counts only if its sender has the change (Proposer.onPromise) on disk
 * (Outbox).
 */
export class VoterChange {
  readonly #port: VoterChangePort;

  constructor(port: VoterChangePort) {
    this.#port = port;
  }

  /**
   * @throws PhxError MEMBER_REFUSED, NOT_SUCCESSOR, NOT_LEADER or BUSY if nothing was changed; TIMEOUT if the outcome
   * is unknown or too few voters know of the change
   */
  async make(build: (state: ReplicatedState) => LogValue, deadline: number): Promise<Applied> {
    const { clock, conditions, leading, chosenUpTo, inFlight, hold } = this.#port;
    const until = (ms: number): number => Math.min(deadline, clock.now() + ms);
    const value = build(this.#port.state());
    const voters = this.#votersAfter(value);
    this.#assertWorking(voters);
    const holdMs = HOLD_MS + 2 * this.#port.roundTripMs(this.#port.state().members.map(({ node }) => node));
    let applied: Applied;
    hold(true);
    try {
      await conditions.wait(() => inFlight() === 0 || !leading(), until(holdMs));
      if (leading() && inFlight() > 0)
        throw new PhxError('BUSY', 'the proposals in flight did not finish in time: try again');
      const upTo = chosenUpTo();
      const lacking = (): readonly Member[] => voters.filter((each) => !this.#holds(each, upTo));
      const holders = (): number => voters.length - lacking().length;
      await askUntil(this.#port, lacking, () => holders() * 2 > voters.length || !leading(), until(holdMs));
      if (!leading()) throw new PhxError('NOT_LEADER', 'this node lost the leadership before the change was proposed');
      if (holders() * 2 <= voters.length) {
        throw new PhxError('BUSY', `only ${holders()} of the ${voters.length} future voters have caught up`);
      }
      applied = await this.#port.submit(value, deadline);
    } finally {
      hold(false);
    }
    if (applied.accepted && ruleHolds('change-known-to-majority')) await this.#waitUntilKnown(deadline);
    return applied;
  }

  async #waitUntilKnown(deadline: number): Promise<void> {
    const { conditions, leading, campaigning } = this.#port;
    await conditions.wait(() => leading() || !campaigning(), deadline);
    if (leading()) return;
    throw new PhxError('TIMEOUT', 'the change is in the log, but a majority of the new voters has not confirmed it', {
      hint: 'repeat the command before you stop any node',
    });
  }

  /** Returns the voters after the change. A change that the state machine would refuse is refused before the hold. */
  #votersAfter(value: LogValue): readonly Member[] {
    const state = this.#port.state();
    const verdict = judgeMembership(state, instanceId(state.appliedIndex + 1), value as MembershipValue);
    if ('code' in verdict) throw new PhxError(verdict.code, verdict.reason);
    return withoutLost(votersOf(verdict.change.members ?? state.members), this.#port.lost);
  }

  #assertWorking(voters: readonly Member[]): void {
    const up = voters.filter((each) => this.#isUp(each));
    if (up.length * 2 > voters.length) return;
    const reason = `only ${up.length} of the ${voters.length} future voters are connected, so there would be no working majority`;
    throw new PhxError('MEMBER_REFUSED', reason);
  }

  #isUp({ node, storeId }: Member): boolean {
    return node === this.#port.self || this.#port.storeOf(node) === storeId;
  }

  #holds(member: Member, upTo: number): boolean {
    return this.#isUp(member) && (member.node === this.#port.self || this.#port.peerChosen(member.node) >= upTo);
  }
}
