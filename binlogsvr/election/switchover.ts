// Coordinates a switchover in the master's binlogsvr.

import { delay } from '../../base/async.ts';
import { type NodeId, nodeId } from '../../base/brands.ts';
import type { Suspect } from '../../base/check/trust.ts';
import { PhxError } from '../../base/errors.ts';
import type { Clock, Logger } from '../../base/ports.ts';
import { ruleHolds } from '../../base/rules.ts';
import { DRAIN_MS_MAX, NOTICE_MS_MAX, SUCCESSOR_LAG_MS_MAX } from '../../base/timing.ts';
import type { AgentReport, DrainResult, SwitchoverOutcome } from '../../proto/binlogsvr-types.ts';
import { chooseSuccessor, trustObjection } from '../core/lease/successor.ts';
import { isElectable, memberAt, unelectable } from '../core/state/membership.ts';
import type { ReplicatedState } from '../core/state/state-types.ts';
import type { Drainer } from '../drain/drainer.ts';
import { recordEnded } from '../drain/ended-sessions.ts';
import { type Hopes, lateObjection, type ProofPort, ProofWait } from './proof-wait.ts';
import type { Succession } from './succession.ts';

/** Replicas get this long to answer before the successor is chosen from those that did. */
const CHOICE_MS = 500;
/** At most this share of the timeout is spent waiting for the successor to catch up. */
const READY_SHARE = 0.5;
/** At the deadline the order is withdrawn. An agent that has already begun finishes within this time. */
const END_MS = 25_000;
/** Clients wait this long for a successor that is still applying what was committed during the drain. */
const CATCH_UP_MS_MAX = 3000;
/** After idle sessions have left, the successor gets this long to come close again. Writes go on meanwhile. */
const CLOSE_AGAIN_MS = 5000;
/** A drain is called off if the successor has not agreed for this long. */
const DISAGREES_MS_MAX = 2000;
/** A successor's agreement may be older than an XA PREPARE. It gets this long to object, before sessions are ended. */
const SEES_XA_MS = 1000;
/** After this long without a question, a successor takes the next one for a new switchover. */
const FORGETS_MS = 1500;
const NOBODY = { node: 0, mayDiffer: false };
const CANCELLED = 'the command that asked for it was interrupted';
const XA_ADVICE = 'Switch over again, and the successor will first restart its mysqld to take over the XA transactions';

export type SwitchoverTerms = Readonly<{
  /** The limit of the drain. By default it is the configured one, as far as the timeout allows. */
  drainMs?: number | undefined;
  /** Unlogged writes, a full disk and a missing proof are no obstacle, and neither is the data of a named successor. */
  force?: boolean | undefined;
  /** How long it may wait for the proof, on top of the timeout. Without this, it waits for a part of the timeout. */
  proofMs?: number | undefined;
  /** This master cannot serve properly, so a successor is better than none, even if the proof takes too long. */
  isUrgent?: boolean;
  /** Whoever asked has cancelled the call, or is gone. */
  isCancelled?: () => boolean;
}>;

type Attempt = Readonly<{
  epoch: number;
  readyBy: number;
  deadline: number;
  /** The limit of the drain, whose time does not count towards the deadline. */
  drainMs: number;
  /** Called if the sessions that have not finished are about to be ended. */
  onDrained: ((result: DrainResult) => void) | undefined;
}>;

/** The order to the agent of this node, as its view shows it. */
export interface SwitchoverOrders {
  orderSwitchover(to: NodeId, epoch: number, id: number): void;
  withdraw(id: number): void;
}

export type SwitchoverPort = Readonly<{
  self: NodeId;
  clock: Clock;
  log: Logger;
  state: () => ReplicatedState;
  chosenUpTo: () => number;
  /** The instance in which the last large transaction ended. */
  lastLarge: () => number;
  /** The store the log names for that node is connected; how far it said it is. */
  peer: (node: NodeId, storeId: string) => Readonly<{ connected: boolean; chosenUpTo: number }>;
  agent: () => AgentReport | null;
  suspects: () => readonly Suspect[];
  proof: ProofPort;
  /** That node's disk is nearly full, and the master's is not. */
  isFuller: (node: number) => boolean;
  succession: Succession;
  drainer: Drainer;
  orders: SwitchoverOrders;
}>;

/**
 * Runs a planned switchover on the master's node. Nothing is closed until the successor has nearly caught up and has
 * agreed. After the drain, the agent closes mysqld and asks for the transfer.
 *
 *   proof ─► choose ─► agreed, close behind ─► notice ─► drain ─► order ──► agent: closes, Transfer ──► another epoch
 *                          └─ refused, late, cancelled: nothing was done            └─ undone: the master goes on
 */
export class Switchover {
  readonly #p: SwitchoverPort;
  #busy = '';
  #lastId = 0;
  /** The successor that was named for the last switchover, or 0. `mayDiffer` means that the operator knew and insisted. */
  #named = NOBODY;
  /** Whether the last switchover needs the proof. One that an earlier process has ordered does. */
  #needsProof = true;
  /** The last switchover may leave unlogged writes behind. */
  #isForced = false;
  /** Whoever asked for the last switchover has cancelled the call, or is gone. */
  #isCancelled = (): boolean => false;

  constructor(port: SwitchoverPort) {
    this.#p = port;
  }

  get isBusy(): boolean {
    return this.#busy !== '';
  }

  /** If `to` is 0, the freshest replica is chosen. @throws PhxError TIMEOUT if the outcome is unknown */
  async switchover(to: number, timeoutMs: number, terms: SwitchoverTerms = {}): Promise<SwitchoverOutcome> {
    const { state, self } = this.#p;
    const { drainMs = this.#drainWithin(timeoutMs) } = terms;
    let drained: Pick<SwitchoverOutcome, 'drain'> = {};
    const onDrained = (drain: DrainResult): void => {
      drained = { drain };
    };
    try {
      const { open, master, epoch } = state();
      if (!open || master !== self) {
        const who = open ? `node ${master} is the master` : 'there is no master';
        throw new PhxError('NOT_LEADER', `${who}: send the request to that node`);
      }
      if (drainMs > DRAIN_MS_MAX) throw refused(`a drain may take at most ${DRAIN_MS_MAX} ms`);
      const what = to === 0 ? 'a switchover' : `a switchover to node ${to}`;
      await this.#alone(what, terms, async (proof) => {
        this.#requireAllLogged();
        const named = to === 0 ? null : this.#takeName(to);
        const { readyBy, deadline } = await this.#awaitProof(proof, named, timeoutMs, terms.proofMs);
        const successor = named ?? (await this.#choose(epoch, readyBy, proof));
        await this.#carryOut(successor, { epoch, readyBy, deadline, drainMs, onDrained }, proof);
      });
      return { ...this.#outcome(true, '', ''), ...drained };
    } catch (error) {
      if (!(error instanceof PhxError) || error.code === 'TIMEOUT' || error.code === 'UNAVAILABLE') throw error;
      return { ...this.#outcome(false, error.code, error.message), ...drained };
    }
  }

  /**
   * Switches over because this node leaves the cluster.
   *
   * @throws PhxError MEMBER_REFUSED or BUSY if it stays master, and TIMEOUT if the outcome is unknown
   */
  async leave(to: NodeId, timeoutMs: number, onDrained?: Attempt['onDrained']): Promise<void> {
    const { epoch } = this.#p.state();
    const drainMs = this.#drainWithin(timeoutMs);
    await this.#alone(`switching over to node ${to}`, {}, async (proof) => {
      const times = await this.#awaitProof(proof, to, timeoutMs);
      await this.#carryOut(to, { epoch, ...times, drainMs, onDrained }, proof);
    });
  }

  /**
   * Since the switchover began, the successor may have become suspect or unproved, and this node may have found unlogged
   * writes. @throws PhxError MEMBER_REFUSED
   */
  requireTrusted(to: number): void {
    this.#requireAllLogged();
    const objection = this.#lateObjection(to);
    if (objection) throw refused(objection);
  }

  #lateObjection(to: number): string {
    const { proof, state } = this.#p;
    return this.#trustObjection(to) || (this.#needsProof ? lateObjection(proof, state(), to) : '');
  }

  #trustObjection(to: number): string {
    const { node, mayDiffer } = this.#named;
    const counts = ({ differs }: Suspect): boolean => to !== node || (differs === true && !mayDiffer);
    return trustObjection(this.#suspects().filter(counts), to);
  }

  /** If it is not certain whose data is right, an election may prefer other data than the master's. A switchover may not. */
  #suspects(): readonly Suspect[] {
    const { suspects, proof, self } = this.#p;
    const why = `its data differs from that of node ${self}`;
    const rivals = this.#needsProof ? proof.rivals() : [];
    return [...suspects(), ...rivals.map((node): Suspect => ({ node, why, differs: true }))];
  }

  /** Returns by when the successor has to be close behind, and by when the switchover has to end. */
  async #awaitProof(
    proof: ProofWait,
    named: NodeId | null,
    timeoutMs: number,
    proofMs = 0,
  ): Promise<Pick<Attempt, 'readyBy' | 'deadline'>> {
    const { clock, state, self, succession } = this.#p;
    const { epoch } = state();
    const began = clock.now();
    const hopes = (): Hopes => {
      const electable = state().members.filter((each) => each.node !== self && isElectable(each));
      const nodes = electable.map(({ node }) => node).filter((id) => id === (named ?? id) && this.#isConnected(id));
      const { trusted = [], suspect = [] } = Object.groupBy(nodes, (id) =>
        this.#trustObjection(id) === '' ? 'trusted' : 'suspect',
      );
      return { trusted, suspect };
    };
    const isOver = (): boolean => !state().open || state().epoch !== epoch;
    const readyMs = timeoutMs * READY_SHARE;
    const provedBy = began + (proofMs || readyMs);
    const isOff = (): boolean => isOver() || this.#isCancelled();
    await proof.beforeDrain(hopes, provedBy, isOff);
    // A repaired node is trusted as soon as it has the copy, and its mysqld has yet to start.
    const repaired = proof.hasSeenRepair ? hopes().trusted.map(nodeId) : [];
    const hasStarted = (): boolean => repaired.some((node) => succession.wordOf(node, epoch)?.refusal === '');
    if (repaired.length > 0) await succession.until(repaired, epoch, () => hasStarted() || isOff(), provedBy);
    if (isOver())
      throw new PhxError('UNAVAILABLE', `node ${self} stopped being the master while it waited for the proof`);
    if (this.#isCancelled()) throw refused(`it was called off before the drain: ${CANCELLED}`);
    const deadline = (proofMs > 0 ? clock.now() : began) + timeoutMs;
    // Replicas have been catching up all the while, but they need time to answer.
    return {
      readyBy: Math.max(deadline - timeoutMs + readyMs, clock.now() + Math.min(readyMs, 2 * CHOICE_MS)),
      deadline,
    };
  }

  #requireAllLogged(): void {
    const { agent, self } = this.#p;
    if (!agent()?.unlogged || this.#isForced || !ruleHolds('unlogged-master-stays')) return;
    throw refused(
      `node ${self} may hold writes that no other node has, and clients would no longer see them; ` +
        'phxsql status says how to copy them or give them up, and phxsql switchover NODE --force goes on without them',
    );
  }

  /** A caller that names no limit for the drain has not allowed extra time for it. */
  #drainWithin(timeoutMs: number): number {
    return Math.min(this.#p.drainer.configuredMs, Math.round(timeoutMs * (1 - READY_SHARE)));
  }

  async #alone(what: string, terms: SwitchoverTerms, work: (proof: ProofWait) => Promise<void>): Promise<void> {
    if (this.#busy !== '')
      throw new PhxError('BUSY', `${what}: ${this.#busy} is in progress, and only one can run at a time`);
    const { clock, state, succession } = this.#p;
    const until = (holds: () => boolean, deadline: number): Promise<boolean> =>
      succession.until([], 0, holds, deadline);
    using proof = new ProofWait({ ...this.#p.proof, clock, state, until });
    this.#busy = what;
    this.#named = NOBODY;
    this.#needsProof = !terms.force && !terms.isUrgent;
    this.#isForced = terms.force === true;
    this.#isCancelled = terms.isCancelled ?? (() => false);
    try {
      await work(proof);
    } finally {
      this.#busy = '';
      this.#p.drainer.end();
    }
  }

  #takeName(to: number): NodeId {
    const { state, self } = this.#p;
    if (to === self) throw refused(`node ${to} is the master already`);
    const membership = memberAt(state(), to);
    if (membership === undefined) throw refused(`node ${to} is not a member of the cluster`);
    if (!isElectable(membership)) throw refused(`node ${to} is ${unelectable(membership)}`);
    if (this.#p.isFuller(to) && !this.#isForced)
      throw refused(`node ${to} would refuse writes, because its disk is nearly full; free some space there first`);
    const differs = this.#p.suspects().some((each) => each.node === to && each.differs);
    this.#named = { node: to, mayDiffer: this.#isForced && differs };
    return nodeId(to);
  }

  async #choose(epoch: number, readyBy: number, proof: ProofWait): Promise<NodeId> {
    const { clock, state, self, succession, chosenUpTo, peer } = this.#p;
    const electable = state().members.filter((each) => each.node !== self && isElectable(each));
    const nodes = electable.map(({ node }) => node).filter((node) => trustObjection(this.#suspects(), node) === '');
    const choose = () =>
      chooseSuccessor(
        state(),
        self,
        chosenUpTo(),
        ({ node, storeId }) => ({
          ...peer(node, storeId),
          word: succession.wordOf(node, epoch),
          isFull: this.#p.isFuller(node),
          isUnproved: !proof.isClose(node),
        }),
        this.#suspects(),
      );
    const all = (): boolean => nodes.every((node) => succession.wordOf(node, epoch)?.refusal === '');
    await succession.until(nodes, epoch, all, Math.min(readyBy, clock.now() + CHOICE_MS));
    // A proved node that is still catching up is better than one that would be refused.
    const isGood = (node: NodeId | null): boolean =>
      node !== null && (proof.isClose(node) || !nodes.some((id) => proof.isClose(id) && this.#isConnected(id)));
    await succession.until(
      nodes,
      epoch,
      () => nodes.length === 0 || isGood(choose().node) || this.#isCancelled(),
      readyBy,
    );
    const chosen = choose();
    if (chosen.node === null) throw refused(`nobody can take over: ${chosen.reason}${proof.outlook}`);
    return chosen.node;
  }

  async #carryOut(to: NodeId, attempt: Attempt, proof: ProofWait): Promise<void> {
    const { epoch, readyBy } = attempt;
    const { state, self, succession, orders, agent, clock, log } = this.#p;
    if (agent() === null)
      throw refused('the agent of this master does not answer, so its mysqld cannot be made read-only');
    const over = (): boolean => !(state().open && state().master === self && state().epoch === epoch);
    // Until the agent has its order, no transaction has been ended and mysqld is open, so the master can simply go on.
    const isOff = (): boolean => over() || this.#isCancelled();
    if (this.#trustObjection(to) !== '') throw refused(`${this.#trustObjection(to)}${proof.outlook}`);
    await this.#untilClose(to, epoch, readyBy, isOff, 'nothing was done');
    this.#requireAllLogged();
    const unproved = this.#needsProof && proof.objection(to);
    if (unproved) throw refused(`nothing was done: ${unproved}`);
    const leftMs = attempt.deadline - clock.now();
    if (!this.#isCancelled()) await this.#giveNotice(to, epoch, isOff);
    if (this.#isCancelled()) throw refused(`it was called off before the drain: ${CANCELLED}`);
    const id = this.#freshId();
    const drain = await this.#drain(id, to, attempt, isOff);
    await this.#requireProved(to, epoch, proof, isOff);
    this.#requireWanted(to);
    const deadline = clock.now() + leftMs;
    recordEnded(log, drain);
    attempt.onDrained?.(drain);
    const undone = (): AgentReport | null => (agent()?.undoneId === id ? agent() : null);
    const ended = (): boolean => over() || undone() !== null;
    log.info('a switchover was ordered', { to, epoch, id });
    orders.orderSwitchover(to, epoch, id);
    try {
      await succession.until([to], epoch, ended, deadline);
    } finally {
      orders.withdraw(id);
    }
    await succession.until([to], epoch, ended, clock.now() + END_MS);
    const reason = undone()?.undoneReason;
    if (reason !== undefined) throw refused(`undone, node ${self} goes on as master: ${reason}`);
    if (!over())
      throw new PhxError('TIMEOUT', `the switchover to node ${to} did not finish in time; check phxsql status`);
    // If the transfer failed, the epoch was released instead, and whichever node is elected becomes master.
    await succession.until([], epoch, () => state().epoch > epoch, Math.max(deadline, clock.now() + CHOICE_MS));
    const { master, open } = state();
    if (state().epoch === epoch)
      throw new PhxError(
        'TIMEOUT',
        `the switchover to node ${to} failed: the master stepped down, and no new master has been elected yet`,
      );
    if (master !== to)
      throw refused(`the transfer failed and the master stepped down: node ${master} ${open ? 'is' : 'was'} elected`);
  }

  /** Waits until the successor agrees and has nearly caught up. `harm` begins the refusal if it does not. */
  async #untilClose(to: NodeId, epoch: number, deadline: number, over: () => boolean, harm: string): Promise<void> {
    const { succession } = this.#p;
    // A large transaction that has just committed shows no lag yet, although it may take long to apply.
    const large = this.#p.lastLarge();
    const close = (): boolean => {
      const word = succession.wordOf(to, epoch);
      return word !== null && word.refusal === '' && word.lagMs <= SUCCESSOR_LAG_MS_MAX && word.executed >= large;
    };
    await succession.until([to], epoch, () => over() || close(), deadline);
    if (over() || close()) return;
    const lagMs = Math.round(succession.wordOf(to, epoch)?.lagMs ?? 0);
    const late =
      lagMs > SUCCESSOR_LAG_MS_MAX ? ` (${lagMs} ms behind, at most ${SUCCESSOR_LAG_MS_MAX} are allowed)` : '';
    throw refused(`${harm}: ${succession.objection(to, epoch)}${late}`);
  }

  /** Lets idle sessions leave before the pause. The successor may fall behind meanwhile. */
  async #giveNotice(to: NodeId, epoch: number, over: () => boolean): Promise<void> {
    const { drainer, succession, clock, log } = this.#p;
    const began = clock.now();
    const abort = new AbortController();
    const isDone = this.#settled(
      drainer.giveNotice(this.#freshId(), to, abort.signal).then((sessionsLeft) => {
        const tookMs = Math.round(clock.now() - began);
        if (sessionsLeft !== null) log.info('idle sessions have left before the drain', { tookMs, sessionsLeft });
      }),
    );
    await succession
      .until([to], epoch, () => isDone() || over() || !this.#isConnected(to), began + NOTICE_MS_MAX)
      .finally(() => abort.abort());
    if (drainer.notice !== null) {
      await this.#untilClose(to, epoch, clock.now() + CLOSE_AGAIN_MS, over, 'only idle connections were closed');
    }
  }

  /** Returns a condition for `succession.until`, which holds once `work` has succeeded or failed. */
  #settled(work: Promise<unknown>): () => boolean {
    let isDone = false;
    const done = (): void => {
      isDone = true;
      this.#p.succession.poke();
    };
    work.then(done, done);
    return () => isDone;
  }

  #isConnected(node: NodeId): boolean {
    const { peer, state } = this.#p;
    return peer(node, memberAt(state(), node)?.storeId ?? '').connected;
  }

  /** A large transaction may have committed during the drain. The transfer would fail after sessions were ended. */
  async #requireCaughtUp(to: NodeId, epoch: number, over: () => boolean): Promise<void> {
    const { succession, state, clock } = this.#p;
    const { lastTransactionIndex } = state();
    const hasAll = (): boolean => (succession.wordOf(to, epoch)?.executed ?? 0) >= lastTransactionIndex;
    if (await succession.until([to], epoch, () => over() || hasAll(), clock.now() + CATCH_UP_MS_MAX)) return;
    throw refused(`${this.#calledOff(to, succession.objection(to, epoch))}. Try again when phxsql status shows no lag`);
  }

  /** DDL may have committed since the proof. The transfer would be refused after sessions were ended. */
  async #requireProved(to: NodeId, epoch: number, proof: ProofWait, isOff: () => boolean): Promise<void> {
    const { succession, clock, state } = this.#p;
    const isSettled = (): boolean => isOff() || lateObjection(this.#p.proof, state(), to) === '';
    if (proof.isClose(to) && !isSettled())
      await succession.until([to], epoch, isSettled, clock.now() + CATCH_UP_MS_MAX);
    const objection = this.#lateObjection(to);
    if (objection && !isOff()) throw refused(this.#calledOff(to, objection));
  }

  #requireWanted(to: NodeId): void {
    if (this.#isCancelled()) throw refused(this.#calledOff(to, CANCELLED));
  }

  /** Records the event, and returns the reason for the refusal. */
  #calledOff(to: NodeId, why: string): string {
    this.#p.log.event('session', 'a switchover was called off during its drain', { to, reason: why });
    return `it was called off during the drain, and no transaction was ended: ${why}`;
  }

  /** Keeps asking the successor meanwhile, so that no transaction is ended for a switchover that cannot succeed. */
  async #drain(id: number, to: NodeId, { epoch, drainMs }: Attempt, over: () => boolean): Promise<DrainResult> {
    const { drainer, succession, clock, state, self } = this.#p;
    const abort = new AbortController();
    const draining = drainer.drain(id, to, drainMs, abort.signal);
    const isDone = this.#settled(draining);
    const isConnected = (): boolean => this.#isConnected(to);
    const agrees = (): boolean => succession.wordOf(to, epoch)?.refusal === '';
    const hasPreparedXa = (): boolean => state().xa.prepared.length > 0;
    const { appliedIndex } = state();
    const hasNewXa = (): boolean => state().xa.prepared.some(({ from }) => from > appliedIndex);
    const until = (holds: () => boolean, ms: number): Promise<boolean> =>
      succession.until([to], epoch, () => over() || !isConnected() || holds(), clock.now() + ms);
    try {
      for (let isLastCheck = false; !isLastCheck;) {
        // A successor objects while an XA transaction is prepared, which is open work like any other.
        await until(() => isDone() || (!agrees() && !hasPreparedXa()), 2 * DRAIN_MS_MAX);
        isLastCheck = isDone();
        if (isLastCheck && hasNewXa()) await until(() => !agrees() || !hasNewXa(), SEES_XA_MS);
        const mayGoOn = (): boolean => agrees() || (!isLastCheck && hasPreparedXa());
        if (!mayGoOn()) await until(mayGoOn, DISAGREES_MS_MAX);
        this.#requireWanted(to);
        if (over()) throw new PhxError('UNAVAILABLE', `node ${self} stopped being the master during the drain`);
        if (!isConnected() || !mayGoOn()) {
          const why = isConnected() ? succession.objection(to, epoch) : `node ${to} does not answer`;
          const calledOff = this.#calledOff(to, why);
          if (!isConnected() || !hasPreparedXa()) throw refused(calledOff);
          abort.abort();
          drainer.end();
          await delay(clock, FORGETS_MS);
          throw refused(`${calledOff}. ${XA_ADVICE}`);
        }
      }
      const drain = await draining;
      // After a short drain that ends nothing, the successor catches up while the agent closes mysqld.
      if (drain.ended.length > 0 || drain.tookMs > SUCCESSOR_LAG_MS_MAX) await this.#requireCaughtUp(to, epoch, over);
      return drain;
    } finally {
      abort.abort();
    }
  }

  #freshId(): number {
    this.#lastId = Math.max(this.#lastId + 1, Math.floor(this.#p.clock.wall()));
    return this.#lastId;
  }

  #outcome(accepted: boolean, code: string, reason: string): SwitchoverOutcome {
    const { open, master, epoch } = this.#p.state();
    const ask = code === 'NOT_LEADER' && open && master !== this.#p.self ? master : 0;
    return { accepted, code, reason, ask, master, epoch };
  }
}

const refused = (reason: string): PhxError => new PhxError('MEMBER_REFUSED', reason);
