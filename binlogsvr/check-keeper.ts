// Stores the state of the background check for the master's monitor, and passes orders for a repair to the agent.

import { type RepairVerdict, repairVerdict } from '../base/check/repair-verdict.ts';
import { PhxError } from '../base/errors.ts';
import { ruleHolds } from '../base/rules.ts';
import type { AgentReport, CheckReport, RepairOrder } from '../proto/binlogsvr-types.ts';
import type { ReplicatedLog } from './core/replicated-log.ts';
import { judgeCheck, loggedCheck } from './core/state/check-rule.ts';
import { pauseAt } from './core/state/pause.ts';
import { Retreat, type RetreatPort } from './retreat.ts';

/** An order that the agent has not taken up by then is dropped, so that it cannot surprise anybody later. */
const ORDER_MS = 10_000;
/** Wrong nodes begin their repairs this far apart, so that each sees whether another has begun. */
const TURN_MS = 3_000;
/** An automatic repair that was refused is tried again after a quarter of the time that it has waited, within these limits. */
const AGAIN_MS = { min: 3_000, max: 60_000 };

export type CheckKeeperPort = RetreatPort &
  Readonly<{
    replicatedLog: Pick<ReplicatedLog, 'self' | 'state' | 'membership' | 'propose'>;
    /** `[check] repair` is "auto" on this node. */
    repairsItself: () => boolean;
    /** This node's view has changed. */
    changed: () => void;
  }>;

export class CheckKeeper {
  /** The time of the mark of unlogged writes that the agent may end, or 0. */
  spreadMark = 0;
  readonly #port: CheckKeeperPort;
  #order: Readonly<{ order: RepairOrder; until: number }> | null = null;
  #lastId = 0;
  /** Since when this node's data has been due for an automatic repair, and when the next attempt is. */
  #automatic: { readonly since: number; due: number } | null = null;
  readonly #retreat: Retreat;

  constructor(port: CheckKeeperPort) {
    this.#port = port;
    this.#retreat = new Retreat(port);
  }

  get report(): CheckReport {
    return { json: this.#port.replicatedLog.state.check.json, repairsItself: this.#port.repairsItself() };
  }

  /** Says what the cluster does about the nodes that differ. Under a pause, or with `repair = "off"`, it does nothing. */
  get verdict(): RepairVerdict {
    const { replicatedLog, clock, repairsItself } = this.#port;
    const { state, membership } = replicatedLog;
    const check = loggedCheck(state);
    if (check.findings.length === 0) return { kind: 'equal' };
    const verdict = repairVerdict(check, { ...state, hasUnlogged: membership.hasUnlogged });
    if (verdict.kind === 'equal' || verdict.kind === 'operator') return verdict;
    const why = repairsItself()
      ? pauseAt(state, clock.wall()) && 'automatic failover is paused'
      : 'check.repair is off';
    return why ? { kind: 'operator', why, hasReturned: false } : verdict;
  }

  /** @throws PhxError WRONG_EPOCH unless this node is the master of `epoch`, or whatever the log answers */
  async write(epoch: number, json: string, timeoutMs: number): Promise<void> {
    const { replicatedLog } = this.#port;
    const { state, self } = replicatedLog;
    if (!state.open || state.epoch !== epoch || state.master !== self.node) {
      throw new PhxError('WRONG_EPOCH', 'store the state of the check: this node is no longer the master');
    }
    const value = { kind: 'setCheck', version: state.check.version, json } as const;
    const verdict = judgeCheck(state, value);
    if ('code' in verdict) throw new PhxError(verdict.code, verdict.reason);
    const { code, reason } = await replicatedLog.propose(value, 'lease', timeoutMs);
    if (code !== null) throw new PhxError(code, reason);
  }

  /** The order that the agent has yet to take up. */
  get order(): RepairOrder | null {
    return this.#order !== null && this.#port.clock.now() < this.#order.until ? this.#order.order : null;
  }

  /** Orders one attempt to replace this node's data with a clone. Returns the id that the agent's report will name. */
  orderRepair(from: number, automatic: boolean): number {
    const { clock, changed } = this.#port;
    this.#lastId = Math.max(this.#lastId + 1, Math.floor(clock.wall()));
    this.#order = { order: { id: this.#lastId, from, automatic }, until: clock.now() + ORDER_MS };
    changed();
    return this.#lastId;
  }

  endUnloggedMark(at: number): void {
    this.spreadMark = at;
    this.#port.changed();
  }

  /** Takes each report of this node's agent. */
  reported(report: AgentReport): void {
    const { reclone, servingReads } = report;
    const { replicatedLog, clock } = this.#port;
    const { state, self } = replicatedLog;
    if (reclone?.orderId === this.#order?.order.id) this.#order = null;
    const { verdict } = this;
    // The findings may be about data that a clone has replaced since.
    const isCurrent = !reclone?.cloneId || reclone.cloneId === loggedCheck(state).clones[self.node];
    if (verdict.kind !== 'repair' || !verdict.wrong.includes(self.node) || !isCurrent || !state.open) {
      this.#automatic = null;
      if (this.#order?.order.automatic) this.#order = null;
      return;
    }
    // A wrong master goes first, because clients use its data.
    this.#retreat.consider(report, 'its data differs from that of the master which wrote it');
    if (!verdict.right.includes(state.master)) return;
    const now = clock.now();
    this.#automatic ??= { since: now, due: now + TURN_MS * verdict.wrong.indexOf(self.node) };
    // A node that does not serve cannot be compared, so it need not wait for that.
    const isUnreviewed =
      loggedCheck(state).proof?.unreviewed?.includes(self.node) && ruleHolds('an-author-is-compared-first');
    const takesOrders = servingReads ? !isUnreviewed : reclone?.waitsFor === 'operator';
    if (!takesOrders || this.order !== null || now < this.#automatic.due) return;
    const pauseMs = Math.min(AGAIN_MS.max, Math.max(AGAIN_MS.min, (now - this.#automatic.since) / 4));
    this.#automatic.due = now + pauseMs + TURN_MS * verdict.wrong.indexOf(self.node);
    this.orderRepair(0, true);
  }
}
