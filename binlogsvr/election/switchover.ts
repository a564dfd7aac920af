// Coordinates a switchover in the master's binlogsvr.

import { type NodeId, nodeId } from '../../base/brands.ts';
import type { Suspect } from '../../base/check/trust.ts';
import { PhxError } from '../../base/errors.ts';
import type { Clock, Logger } from '../../base/ports.ts';
import type { AgentReport, SwitchoverOutcome } from '../../proto/binlogsvr-types.ts';
import { isElectable, memberAt, unelectable } from '../state/membership.ts';
import type { ReplicatedState } from '../state/state-types.ts';
import type { Succession } from './succession.ts';
import { chooseSuccessor, SUCCESSOR_LAG_MS_MAX, trustObjection } from './successor.ts';

/** Replicas get this long to answer before the successor is chosen from those that did. */
const CHOICE_MS = 500;
/** At most this share of the timeout is spent waiting for the successor to catch up. */
const READY_SHARE = 0.5;
/** At the deadline the order is withdrawn. An agent that has already begun finishes within this time. */
const END_MS = 10_000;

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
  /** The store the log names for that node is connected; how far it said it is. */
  peer: (node: NodeId, storeId: string) => Readonly<{ connected: boolean; chosenUpTo: number }>;
  agent: () => AgentReport | null;
  suspects: () => readonly Suspect[];
  succession: Succession;
  orders: SwitchoverOrders;
}>;

/**
 * Runs a planned switchover on the master's node. Nothing is closed until the successor has nearly caught up and has
 * agreed. The agent then closes mysqld and asks for the transfer.
 *
 *   choose ─► agreed, close behind ─► order ──► agent: closes, Transfer ──► another epoch
 *                 └─ refused, late: nothing was done    └─ undone: the master goes on
 */
export class Switchover {
  readonly #p: SwitchoverPort;
  #busy = '';
  #lastId = 0;
  /** The successor that an operator has named for the last switchover, or 0. */
  #namedNode = 0;

  constructor(port: SwitchoverPort) {
    this.#p = port;
  }

  /** If `to` is 0, the freshest replica is chosen. @throws PhxError TIMEOUT if the outcome is unknown */
  async switchover(to: number, timeoutMs: number): Promise<SwitchoverOutcome> {
    const { clock, state, self } = this.#p;
    const deadline = clock.now() + timeoutMs;
    try {
      const { open, master, epoch } = state();
      if (!open || master !== self) {
        const who = open ? `node ${master} is the master` : 'there is no master';
        throw new PhxError('NOT_LEADER', `${who}: send the request to that node`);
      }
      await this.#alone(to === 0 ? 'a switchover' : `a switchover to node ${to}`, async () => {
        this.#namedNode = to;
        const readyBy = clock.now() + timeoutMs * READY_SHARE;
        const successor = to === 0 ? await this.#choose(epoch, readyBy) : this.#named(to);
        await this.#carryOut(successor, epoch, readyBy, deadline);
      });
      return this.#outcome(true, '', '');
    } catch (error) {
      if (!(error instanceof PhxError) || error.code === 'TIMEOUT' || error.code === 'UNAVAILABLE') throw error;
      return this.#outcome(false, error.code, error.message);
    }
  }

  /**
   * Switches over because this node leaves the cluster.
   *
   * @throws PhxError MEMBER_REFUSED or BUSY if it stays master, and TIMEOUT if the outcome is unknown
   */
  async leave(to: NodeId, timeoutMs: number): Promise<void> {
    const now = this.#p.clock.now();
    const { epoch } = this.#p.state();
    await this.#alone(`switching over to node ${to}`, () =>
      this.#carryOut(to, epoch, now + timeoutMs * READY_SHARE, now + timeoutMs),
    );
  }

  /** The successor may have become suspect since it was chosen. @throws PhxError MEMBER_REFUSED */
  requireTrusted(to: number): void {
    const objection = to === this.#namedNode ? '' : trustObjection(this.#p.suspects(), to);
    if (objection !== '') throw refused(objection);
  }

  async #alone(what: string, work: () => Promise<void>): Promise<void> {
    if (this.#busy !== '')
      throw new PhxError('BUSY', `${what}: ${this.#busy} is in progress, and only one can run at a time`);
    this.#busy = what;
    this.#namedNode = 0;
    try {
      await work();
    } finally {
      this.#busy = '';
    }
  }

  #named(to: number): NodeId {
    const { state, self } = this.#p;
    if (to === self) throw refused(`node ${to} is the master already`);
    const membership = memberAt(state(), to);
    if (membership === undefined) throw refused(`node ${to} is not a member of the cluster`);
    if (!isElectable(membership)) throw refused(`node ${to} is ${unelectable(membership)}`);
    return nodeId(to);
  }

  async #choose(epoch: number, readyBy: number): Promise<NodeId> {
    const { clock, state, self, succession, chosenUpTo, peer, suspects } = this.#p;
    const electable = state().members.filter((each) => each.node !== self && isElectable(each));
    const nodes = electable.map(({ node }) => node).filter((node) => trustObjection(suspects(), node) === '');
    const choose = () =>
      chooseSuccessor(
        state(),
        self,
        chosenUpTo(),
        ({ node, storeId }) => ({
          ...peer(node, storeId),
          word: succession.wordOf(node, epoch),
        }),
        suspects(),
      );
    const all = (): boolean => nodes.every((node) => succession.wordOf(node, epoch)?.refusal === '');
    await succession.until(nodes, epoch, all, Math.min(readyBy, clock.now() + CHOICE_MS));
    await succession.until(nodes, epoch, () => nodes.length === 0 || choose().node !== null, readyBy);
    const chosen = choose();
    if (chosen.node === null) throw refused(`nobody can take over: ${chosen.reason}`);
    return chosen.node;
  }

  async #carryOut(to: NodeId, epoch: number, readyBy: number, deadline: number): Promise<void> {
    const { state, self, succession, orders, agent, clock, log } = this.#p;
    if (agent() === null)
      throw refused('the agent of this master does not answer, so its mysqld cannot be made read-only');
    const over = (): boolean => !(state().open && state().master === self && state().epoch === epoch);
    const close = (): boolean => {
      const word = succession.wordOf(to, epoch);
      return word !== null && word.refusal === '' && word.lagMs <= SUCCESSOR_LAG_MS_MAX;
    };
    await succession.until([to], epoch, () => over() || close(), readyBy);
    if (!over() && !close()) {
      const lagMs = Math.round(succession.wordOf(to, epoch)?.lagMs ?? 0);
      const late =
        lagMs > SUCCESSOR_LAG_MS_MAX ? ` (${lagMs} ms behind, at most ${SUCCESSOR_LAG_MS_MAX} are allowed)` : '';
      throw refused(`nothing was done: ${succession.objection(to, epoch)}${late}`);
    }
    const id = this.#freshId();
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
