// Turns the agent's requests to campaign, renew, fence and transfer into proposals.

import { epochOf, type InstanceId, instanceId, type NodeId, nodeId } from '../../../base/brands.ts';
import { type ErrorCode, PhxError } from '../../../base/errors.ts';
import type { Clock } from '../../../base/ports.ts';
import { ruleHolds } from '../../../base/rules.ts';
import { GtidSet } from '../../../mysql/gtid/gtid-set.ts';
import type { Outcome } from '../../../proto/binlogsvr-types.ts';
import type { ReplicatedLog } from '../replicated-log.ts';
import { LOG_VERSION, logVersionObjection, PEER_LOG_VERSION_MIN } from '../state/log-version.ts';
import { isElectable, memberAt, unelectable } from '../state/membership.ts';
import { pauseAt } from '../state/pause.ts';
import type { Applied } from '../state/state-types.ts';
import type { LogValue } from '../state/values.ts';
import { seriesObjection } from './mysql-series.ts';

/**
 * Handles an agent's requests about the lease and elections. Each method returns an Outcome when the result is certain,
 * and throws when it is unknown (TIMEOUT, UNAVAILABLE).
 */
export class LeaseService {
  readonly #replicatedLog: ReplicatedLog;
  readonly #self: NodeId;
  readonly #clock: Clock;
  readonly #wantedMs: () => number;
  #renewing: Readonly<{ epoch: number; outcome: Promise<Outcome> }> | null = null;

  /** `wantedMs`: for how long a new master has been wanted. */
  constructor(replicatedLog: ReplicatedLog, self: NodeId, clock: Clock, wantedMs: () => number = () => 0) {
    this.#replicatedLog = replicatedLog;
    this.#self = self;
    this.#clock = clock;
    this.#wantedMs = wantedMs;
  }

  baseline(gtidSet: string, timeoutMs: number, source = ''): Promise<Outcome> {
    return this.#decide(timeoutMs, async (left) => {
      const set = GtidSet.parse(gtidSet).toString();
      const replicatedLog = this.#replicatedLog;
      if (replicatedLog.state.baseline !== null)
        throw new PhxError('NOT_SUCCESSOR', 'the log has its baseline already');
      await replicatedLog.lead(left());
      if (replicatedLog.state.baseline !== null)
        throw new PhxError('NOT_SUCCESSOR', 'the log has its baseline already');
      const { founders: members, membership } = replicatedLog;
      const all = logVersionObjection(LOG_VERSION, this.#self, members, membership.connected) === null;
      const more = { logVersion: all ? LOG_VERSION : PEER_LOG_VERSION_MIN, ...(source === '' ? {} : { source }) };
      return { kind: 'baseline', node: this.#self, gtidSet: set, members, ...more };
    });
  }

  campaign(gtidExecuted: string, basedOnEpoch: number, timeoutMs: number): Promise<Outcome> {
    return this.#decide(timeoutMs, async (left) => {
      const executed = GtidSet.parse(gtidExecuted);
      const replicatedLog = this.#replicatedLog;
      const check = (): void => {
        const { baseline, epoch, open, master } = replicatedLog.state;
        if (baseline === null) throw new PhxError('NOT_EXECUTED', 'the log has no baseline yet');
        const membership = memberAt(replicatedLog.state, this.#self);
        if (membership !== undefined && !isElectable(membership)) {
          throw new PhxError('MEMBER_REFUSED', `this node is ${unelectable(membership)}`);
        }
        const { connected } = replicatedLog.membership;
        const newer = seriesObjection(replicatedLog.hello().runs, replicatedLog.state, connected, this.#wantedMs());
        if (newer !== null) throw new PhxError('MEMBER_REFUSED', newer);
        if (epoch !== basedOnEpoch) throw new PhxError('WRONG_EPOCH', 'another master has been elected since');
        if (open) throw new PhxError('WRONG_EPOCH', `node ${master} is still the master`);
        this.#assertNotPaused();
      };
      check();
      await replicatedLog.lead(left());
      check();
      const { gtidSet, appliedIndex: executedUpTo } = replicatedLog.state;
      if (!executed.equals(gtidSet) && ruleHolds('campaign-needs-all-executed')) {
        throw new PhxError('NOT_EXECUTED', `executed ${executed}, the log holds ${gtidSet}`);
      }
      const { incarnation } = replicatedLog;
      return { kind: 'elect', node: this.#self, basedOnEpoch: epochOf(basedOnEpoch), executedUpTo, incarnation };
    });
  }

  /** Renewals asked for while one is under way share its outcome. */
  renew(epoch: number, timeoutMs: number): Promise<Outcome> {
    if (this.#renewing?.epoch === epoch) return this.#renewing.outcome;
    const outcome: Promise<Outcome> = this.#decide(timeoutMs, async (left) => {
      const { state, leading, incarnation } = this.#replicatedLog;
      this.#assertMaster(epoch);
      // A node that became master by a transfer is not the proposer yet, and holds no lease before its first renewal.
      if (!leading && state.renewal === 0) {
        await this.#replicatedLog.lead(left());
        this.#assertMaster(epoch);
      } else if (!leading) throw new PhxError('NOT_LEADER', 'this node is not the proposer at the moment');
      return { kind: 'renew', epoch: state.epoch, renewal: this.#replicatedLog.state.renewal + 1, incarnation };
    }).finally(() => {
      // A renewal of an earlier epoch may end late, while one of the next epoch is under way.
      if (this.#renewing?.outcome === outcome) this.#renewing = null;
    });
    this.#renewing = { epoch, outcome };
    return outcome;
  }

  fence(epoch: number, release: boolean, timeoutMs: number): Promise<Outcome> {
    return this.#decide(timeoutMs, async (left) => {
      const replicatedLog = this.#replicatedLog;
      const check = (): void => {
        const { state } = replicatedLog;
        if (state.epoch !== epoch) throw new PhxError('WRONG_EPOCH', 'another master has been elected since');
        if (!state.open) return;
        if (release) this.#assertMaster(epoch);
        else if (replicatedLog.takeoverInMs > 0) {
          const left = Math.ceil(replicatedLog.takeoverInMs);
          throw new PhxError('LEASE_RUNS', `the lease of node ${state.master} runs for up to ${left} ms`);
        } else this.#assertNotPaused();
      };
      check();
      if (!replicatedLog.state.open) return null;
      // From here on this node states no lease, even if the Fence gets lost: the caller has closed its mysqld.
      if (release) replicatedLog.releaseLease(epoch);
      await replicatedLog.lead(left(), () => !replicatedLog.state.open || replicatedLog.state.epoch !== epoch);
      check();
      const { open, renewal } = replicatedLog.state;
      if (!open) return null;
      return { kind: 'fence', epoch: epochOf(epoch), basedOnRenewal: renewal, by: this.#self, release };
    });
  }

  /**
   * The lease holder makes `to` master, which is known to have executed the log up to the index `executedUpTo`. Every
   * session on the local mysqld must be closed, and no new one possible: once the transfer is proposed, this node
   * claims no lease, whatever the outcome (docs/SCHEDULES.md 7).
   *
   * A refusal is returned only before that point, and means that nothing was done. After it, every failure is thrown,
   * and the epoch can only be released.
   */
  async transfer(epoch: number, to: number, executedUpTo: number, timeoutMs: number): Promise<Outcome> {
    const replicatedLog = this.#replicatedLog;
    let proposed = false;
    const outcome = await this.#decide(timeoutMs, async (left) => {
      const check = (): void => {
        this.#assertMaster(epoch);
        const membership = memberAt(replicatedLog.state, to);
        if (membership === undefined || !isElectable(membership) || to === this.#self) {
          throw new PhxError(
            'MEMBER_REFUSED',
            `node ${to} cannot take over: it is not another member that may be elected`,
          );
        }
        const { lastTransactionIndex } = replicatedLog.state;
        if (executedUpTo < lastTransactionIndex) {
          throw new PhxError('NOT_EXECUTED', `node ${to} has executed ${executedUpTo} of ${lastTransactionIndex}`);
        }
      };
      check();
      await replicatedLog.lead(left());
      check();
      proposed = true;
      replicatedLog.releaseLease(epoch);
      return { kind: 'transfer', epoch: epochOf(epoch), to: nodeId(to), executedUpTo: instanceId(executedUpTo) };
    });
    if (outcome.accepted || !proposed) return outcome;
    throw new PhxError('UNAVAILABLE', `transfer: the lease is given up, and the log refused it: ${outcome.reason}`);
  }

  /** An operator gives up transactions that no replica can apply. The lost master's `epoch` is closed first. */
  async skip(gtids: string, epoch: number, timeoutMs: number): Promise<Outcome> {
    const fenced = await this.fence(epoch, false, timeoutMs / 2);
    if (!fenced.accepted) return fenced;
    return this.#decide(timeoutMs / 2, async (left) => {
      await this.#replicatedLog.lead(left());
      return { kind: 'skip', epoch: epochOf(epoch), gtids: GtidSet.parse(gtids).toString() };
    });
  }

  changeSource(value: Extract<LogValue, { kind: 'changeSource' }>, timeoutMs: number): Promise<Outcome> {
    return this.#decide(timeoutMs, async (left) => {
      const replicatedLog = this.#replicatedLog;
      if (replicatedLog.state.source === '') throw new PhxError('MEMBER_REFUSED', 'the cluster is not a standby');
      this.#assertMaster(replicatedLog.state.epoch);
      await replicatedLog.lead(left());
      return value;
    });
  }

  changeSites(value: Extract<LogValue, { kind: 'demote' | 'setSiteRecord' }>, timeoutMs: number): Promise<Outcome> {
    return this.#decide(timeoutMs, async (left) => {
      this.#assertMaster(this.#replicatedLog.state.epoch);
      await this.#replicatedLog.lead(left());
      return value;
    });
  }

  /** The agent knows of a pause too, but a node that was away learns of it only when it catches up to lead. */
  #assertNotPaused(): void {
    const { state } = this.#replicatedLog;
    if (state.master !== this.#self && pauseAt(state, this.#clock.wall()) !== null) {
      throw new PhxError('MEMBER_REFUSED', 'automatic failover is paused');
    }
  }

  #assertMaster(epoch: number): void {
    const { state } = this.#replicatedLog;
    if (state.epoch !== epoch || state.master !== this.#self || !state.open) {
      throw new PhxError('WRONG_EPOCH', 'this node is no longer the master');
    }
  }

  /** `choose` returns the value to propose, or null if there is nothing left to do. */
  async #decide(timeoutMs: number, choose: (left: () => number) => Promise<LogValue | null>): Promise<Outcome> {
    const until = this.#clock.now() + timeoutMs;
    const left = (): number => Math.max(0, until - this.#clock.now());
    try {
      const value = await choose(left);
      if (value === null) return this.#outcome(true, null, 'already so', this.#replicatedLog.state.appliedIndex);
      return this.appliedOutcome(await this.#replicatedLog.propose(value, 'lease', left()));
    } catch (error) {
      return this.refusal(error);
    }
  }

  appliedOutcome(applied: Applied): Outcome {
    return this.#outcome(applied.accepted, applied.code, applied.reason, applied.instance);
  }

  /** Turns a definite refusal into an Outcome, and rethrows any other error. */
  refusal(error: unknown): Outcome {
    if (!(error instanceof PhxError) || !REFUSALS.has(error.code)) throw error;
    return this.#outcome(false, error.code, error.message, 0 as InstanceId);
  }

  #outcome(accepted: boolean, code: ErrorCode | null, reason: string, instance: InstanceId): Outcome {
    const { epoch, appendSeq } = this.#replicatedLog.state;
    return { accepted, code: accepted ? '' : (code ?? ''), reason, instance, epoch, appendSeq };
  }
}

/** These errors mean that nothing was changed, and nothing will be. */
const REFUSALS: ReadonlySet<ErrorCode> = new Set<ErrorCode>([
  'WRONG_EPOCH',
  'NOT_SUCCESSOR',
  'NOT_EXECUTED',
  'MEMBER_REFUSED',
  'LEASE_RUNS',
  'NOT_LEADER',
  'NO_QUORUM',
  'BUSY',
  'TOO_LARGE',
  'GTID_INVALID',
]);
