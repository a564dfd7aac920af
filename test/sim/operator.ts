// A simulated operator, who changes the membership and asks for switchovers while faults happen.

import { delay } from '../../base/async.ts';
import { PhxError } from '../../base/errors.ts';
import type { Prng } from '../../base/prng.ts';
import type { MemberChange, MemberStatus, NodeStatus } from '../../proto/binlogsvr-types.ts';
import type { Kernel } from './machine/kernel.ts';
import type { SimProcess } from './machine/process.ts';
import type { SimBinlogsvrClient } from './machine/rpc.ts';
import type { SimNode } from './node.ts';
import type { OperatorPlan, SpareKind } from './plans/members-plan.ts';
import type { Tally } from './tally.ts';

const LOOK_MS = 400;
const CALL_MS = 2500;
/** The number of attempts at one change. */
const TRIES = 6;
/** A smaller cluster could not survive the loss of one store, nor that of the one mysqld that a world may ruin. */
const VOTERS_MIN = 3;
export const ELECTABLE_MIN = 2;
const RULES = ['prefer', 'neutral', 'never'] as const;

export type OperatorOptions = Readonly<{
  kernel: Kernel;
  process: SimProcess;
  nodes: readonly SimNode[];
  clientOf: (node: number) => SimBinlogsvrClient;
  /** The role that each spare node can take. The initial members are voters. */
  kinds: ReadonlyMap<number, SpareKind>;
  plan: OperatorPlan;
  random: Prng;
  tally: Tally;
  /** Tells whether the operator must stop making changes. */
  resting: () => boolean;
  /** Returns the nodes that can no longer become master, whatever their election rule is. */
  unfit: () => readonly number[];
}>;

type Seen = Readonly<{ version: number; members: readonly MemberStatus[]; master: number }>;
type Errand = () => Promise<void> | void;

/**
 * Changes the membership while everything else goes on. It polls the status of all nodes and asks the master's node for
 * a change. If a refusal names another node, it asks that one.
 *
 * A spare that is started asks to join and becomes a learner. `add` or `replace` makes it a voter or a witness, and
 * `remove` or `replace` takes it out again. A removed node keeps running or is powered off. Once its disk is wiped, it
 * is a spare again.
 */
export class Operator {
  readonly #o: OperatorOptions;
  #seen: Seen = { version: -1, members: [], master: 0 };
  readonly #seated = new Set<number>();
  readonly #removed = new Set<number>();
  /** The node whose removal was requested with an unknown outcome. No other node is removed meanwhile. */
  #leaving: number | null = null;
  /**
   * The nodes that were asked to replace a member. They may have done so even if they are still reported as learners.
   */
  readonly #heirs = new Set<number>();

  constructor(options: OperatorOptions) {
    this.#o = options;
  }

  /** Runs until `resting` returns true. */
  async run(): Promise<void> {
    const { process, random, plan, resting } = this.#o;
    for (;;) {
      await delay(process.clock, random.below(2 * plan.everyMs));
      if (resting()) return;
      await this.#poll();
      if (resting()) return;
      const errands = this.#errands();
      if (errands.length > 0) await random.pick(errands)();
    }
  }

  async #poll(): Promise<void> {
    const { nodes, clientOf } = this.#o;
    const ask = async ({ id }: SimNode): Promise<NodeStatus | null> => {
      try {
        return await clientOf(id).status(LOOK_MS);
      } catch (error) {
        if (error instanceof PhxError) return null;
        throw error;
      }
    };
    const answers = await Promise.all(nodes.filter(({ inUse }) => inUse).map(ask));
    let newest: NodeStatus | null = null;
    let epoch = -1;
    let master = 0;
    for (const answer of answers) {
      if (answer === null || !answer.view.baseline) continue;
      if ((answer.configVersion ?? 0) > (newest?.configVersion ?? -1)) newest = answer;
      if (answer.view.epoch <= epoch) continue;
      epoch = answer.view.epoch;
      master = answer.view.open ? answer.view.master : 0;
    }
    const version = newest?.configVersion ?? -1;
    if (newest === null || version < this.#seen.version) return;
    const members = newest.members ?? [];
    // With a rule switched off, a log can begin without members. Judging that is up to the checkers.
    if (members.length === 0) return;
    this.#seen = { version, members, master };
    for (const { node } of members) this.#seated.add(node);
    // A removed node may be wiped only once a majority knows of its removal. `phxsql member` waits for that too.
    if (!answers.some((answer) => answer?.view.leader && answer.configVersion === version)) return;
    for (const node of this.#seated) if (!members.some((each) => each.node === node)) this.#removed.add(node);
    if (!members.some((each) => each.node === this.#leaving)) this.#leaving = null;
  }

  /** Lists the actions that are possible now. */
  #errands(): Errand[] {
    const { nodes, kinds, unfit } = this.#o;
    const { members, version, master } = this.#seen;
    if (version < 0) return [];
    const voters = members.filter(({ kind }) => kind !== 'learner').length;
    const lost = unfit();
    const mayLead = (each: MemberStatus): boolean => each.kind === 'voter' && each.election !== 'never';
    const electable = members.filter((each) => mayLead(each) && !lost.includes(each.node));
    const errands: Errand[] = master === 0 ? [] : [() => this.#switchOver()];
    for (const node of nodes) {
      const { id } = node;
      const goodFor = kinds.get(id) ?? 'voter';
      const seat = members.find((each) => each.node === id);
      if (!node.inUse || this.#removed.has(id)) {
        errands.push(() => this.#startEmpty(node));
        continue;
      }
      if (seat === undefined || seat.kind === 'learner') {
        errands.push(() =>
          this.#change({ change: 'add', node: id, kind: goodFor, election: this.#o.random.pick(RULES) }),
        );
        const old = members.filter(({ kind }) => kind === goodFor);
        if (old.length > 0) {
          const { node: leaves } = this.#o.random.pick(old);
          errands.push(() => this.#change({ change: 'replace', node: leaves, by: id }));
        }
      }
      if (seat === undefined) continue;
      const needed = electable.length <= ELECTABLE_MIN && electable.includes(seat);
      const mayLeave = this.#leaving === null || this.#leaving === id;
      const spare = seat.kind === 'learner' ? !this.#heirs.has(id) : voters > VOTERS_MIN && !needed;
      if (mayLeave && spare) {
        errands.push(() => this.#change({ change: 'remove', node: id }));
      }
      if (seat.kind === 'voter') {
        const rules = RULES.filter((rule) => rule !== seat.election && !(needed && rule === 'never'));
        errands.push(() => this.#change({ change: 'setElection', node: id, election: this.#o.random.pick(rules) }));
      }
    }
    return errands;
  }

  /** Starts a spare or a removed node. A removed node may return only with an empty disk. */
  #startEmpty(node: SimNode): void {
    this.#o.tally.add('node started to join');
    this.#o.kernel.trace('operator', () => `starts node ${node.id} to join, with an empty disk`);
    node.startEmpty();
    this.#seated.delete(node.id);
    this.#heirs.delete(node.id);
    this.#removed.delete(node.id);
  }

  async #change(change: MemberChange): Promise<void> {
    const { kernel, random, tally, plan, nodes } = this.#o;
    if (!(await this.#ask(change))) return;
    tally.add(`member change: ${change.change}`);
    kernel.trace('operator', () => `done: ${JSON.stringify(change)}`);
    if (change.change !== 'remove' && change.change !== 'replace') return;
    if (change.change === 'remove' && change.node === this.#seen.master) tally.add('master removed');
    this.#removed.add(change.node);
    if (random.below(10) >= plan.offIn10) return;
    const node = nodes.find(({ id }) => id === change.node);
    kernel.trace('operator', () => `takes node ${change.node} out of use`);
    node?.takeOut();
  }

  /** Asks for a switchover, either to a node of the master's choice or to a random member, which may be unsuitable. */
  async #switchOver(): Promise<void> {
    const { kernel, random, clientOf, tally } = this.#o;
    const { master, members } = this.#seen;
    const to = random.chance(1, 2) ? 0 : random.pick(members).node;
    try {
      kernel.trace('operator', () => `asks node ${master} to switch over to ${to === 0 ? 'anybody' : `node ${to}`}`);
      const { accepted, code, reason } = await clientOf(master).switchover(to, CALL_MS);
      kernel.trace('operator', () => (accepted ? 'switched over' : `switchover refused ${code}: ${reason}`));
      tally.add(accepted ? 'switchover' : 'switchover refused');
    } catch (error) {
      if (!(error instanceof PhxError)) throw error;
      kernel.trace('operator', () => `knows not: ${error.message}`);
    }
  }

  /** Returns true if the change was made, and false if it was refused or its outcome is unknown until the next poll. */
  async #ask(change: MemberChange): Promise<boolean> {
    const { kernel, process, random, clientOf, resting, tally } = this.#o;
    const { master, members } = this.#seen;
    const anybody = (): number => random.pick(members).node;
    let target = master === 0 ? anybody() : master;
    let unknown = false;
    if (change.change === 'remove') this.#leaving = change.node;
    const heir = change.change === 'replace' && !this.#heirs.has(change.by) ? change.by : null;
    if (heir !== null) this.#heirs.add(heir);
    for (let i = 0; i < TRIES && !resting(); i += 1) {
      try {
        kernel.trace('operator', () => `asks node ${target}: ${JSON.stringify(change)}`);
        const { accepted, code, reason, ask, configVersion } = await clientOf(target).changeMember(change, CALL_MS);
        if (accepted) {
          // From now on, ignore the status of nodes that have not heard of this change.
          this.#seen = { ...this.#seen, version: Math.max(this.#seen.version, configVersion) };
          return true;
        }
        kernel.trace('operator', () => `refused ${code}: ${reason}`);
        if (code === 'MEMBER_REFUSED' || code === 'NOT_SUCCESSOR') {
          tally.add('member change refused');
          if (change.change === 'remove' && !unknown) this.#leaving = null;
          if (heir !== null && !unknown) this.#heirs.delete(heir);
          return false;
        }
        target = ask === 0 ? anybody() : ask;
      } catch (error) {
        if (!(error instanceof PhxError)) throw error;
        kernel.trace('operator', () => `knows not: ${error.message}`);
        unknown = true;
        target = anybody();
      }
      await delay(process.clock, 30 + random.below(300));
    }
    return false;
  }
}
