// Read barriers, which wait until everything that was chosen anywhere is applied on this node.

import type { MonoMs, NodeId } from '../../base/brands.ts';
import { PhxError } from '../../base/errors.ts';
import type { Clock } from '../../base/ports.ts';
import { ruleHolds } from '../../base/rules.ts';
import type { Conditions } from './conditions.ts';

import type { ReplicatedState } from './state/state-types.ts';

const ASK_AGAIN_MS = 200;

/**
 * Asks a majority of the voters for the highest instance that each has accepted. Any value that was chosen before the
 * query was accepted by at least one of them. The barrier therefore passes once the highest answer has been applied.
 */
export class QuorumQuery {
  readonly id: number;
  readonly #voters: readonly NodeId[];
  readonly #answers = new Map<NodeId, number>();
  #askedAt: number;

  constructor(id: number, voters: readonly NodeId[], now: MonoMs) {
    this.id = id;
    this.#voters = voters;
    this.#askedAt = now;
  }

  /** Records an answer. The caller must pass only answers from the store that the membership names for that voter. */
  answer(from: NodeId, highestAccepted: number): void {
    if (this.#voters.includes(from) && !this.#answers.has(from)) this.#answers.set(from, highestAccepted);
  }

  /** The highest answer, or null until a majority has answered. */
  get reached(): number | null {
    if (this.#answers.size * 2 <= this.#voters.length) return null;
    return Math.max(...this.#answers.values());
  }

  get open(): readonly NodeId[] {
    return this.#voters.filter((voter) => !this.#answers.has(voter));
  }

  askAgain(now: MonoMs): boolean {
    if (now - this.#askedAt < ASK_AGAIN_MS) return false;
    this.#askedAt = now;
    return true;
  }
}

/** The most barriers that may be pending at once. Further barriers are refused. */
export const BARRIERS_MAX = 64;
/** After a barrier has waited this long and two round trips, this node tries to lead and finish the open instances. */
const LEAD_AFTER_MS = 300;

export type BarrierPort = Readonly<{
  self: NodeId;
  clock: Clock;
  conditions: Conditions;
  /** `settled` is true when `nodes` reflects every applied change of the voters. */
  voting: Readonly<{ nodes: readonly NodeId[]; settled: boolean }>;
  /** Returns this node's own answer, or null if it may not vote. */
  ownAnswer: () => number | null;
  ask: (node: NodeId, id: number) => void;
  state: () => ReplicatedState;
  roundTripMs: () => number;
  lead: (timeoutMs: number, isDone: () => boolean) => Promise<void>;
}>;

/** Waits until everything chosen anywhere before the call is applied here, without disturbing a working leader. */
export class ReadBarriers {
  readonly #port: BarrierPort;
  readonly #queries = new Map<number, QuorumQuery>();
  #id: number;

  /** `firstId` is random, so that a late answer to a query of an earlier process matches no query of this one. */
  constructor(port: BarrierPort, firstId: number) {
    this.#port = port;
    this.#id = firstId;
  }

  /** @throws PhxError NO_QUORUM, TIMEOUT, BUSY */
  async pass(timeoutMs: number): Promise<void> {
    const { clock, conditions, voting, state } = this.#port;
    const deadline = clock.now() + timeoutMs;
    for (let since = -1; since !== state().membersSince;) {
      if (!(await conditions.wait(() => voting.settled, deadline))) {
        throw new PhxError('TIMEOUT', `barrier: a change of the voters is not on disk within ${timeoutMs} ms`);
      }
      // Nothing is awaited between here and where #target reads the voters, so they are the voters as of `since`.
      since = state().membersSince;
      await this.#reach(await this.#target(deadline, timeoutMs), deadline, timeoutMs);
      if (!ruleHolds('barrier-asks-present-voters')) return;
    }
  }

  async #reach(target: number, deadline: number, timeoutMs: number): Promise<void> {
    const { clock, conditions, state, roundTripMs } = this.#port;
    const reached = (): boolean => state().appliedIndex >= target;
    if (await conditions.wait(reached, Math.min(deadline, clock.now() + LEAD_AFTER_MS + 2 * roundTripMs()))) return;
    // Perhaps only a minority accepted the instance and its proposer is gone. A new proposer will settle it.
    this.#port.lead(deadline - clock.now(), reached).catch(() => {}); // If this node cannot lead, another one may.
    if (!(await conditions.wait(reached, deadline))) {
      throw new PhxError('TIMEOUT', `a majority did not answer within ${timeoutMs} ms`);
    }
  }

  /** Records an answer. The caller must pass only answers from the store that the membership names for that voter. */
  answer(id: number, from: NodeId, highestAccepted: number): void {
    this.#queries.get(id)?.answer(from, highestAccepted);
  }

  peerUp(): void {
    for (const query of this.#queries.values()) this.#ask(query);
  }

  tick(now: MonoMs): void {
    for (const query of this.#queries.values()) if (query.askAgain(now)) this.#ask(query);
  }

  async #target(deadline: number, timeoutMs: number): Promise<number> {
    if (this.#queries.size >= BARRIERS_MAX)
      throw new PhxError('BUSY', `barrier: ${BARRIERS_MAX} other barriers are already pending`);
    this.#id += 1;
    const query = new QuorumQuery(this.#id, this.#port.voting.nodes, this.#port.clock.now());
    this.#queries.set(query.id, query);
    try {
      const own = this.#port.ownAnswer();
      if (own !== null) query.answer(this.#port.self, own);
      this.#ask(query);
      await this.#port.conditions.wait(() => query.reached !== null, deadline);
    } finally {
      this.#queries.delete(query.id);
    }
    if (query.reached === null) throw new PhxError('NO_QUORUM', `barrier: no majority answered within ${timeoutMs} ms`);
    return query.reached;
  }

  #ask(query: QuorumQuery): void {
    for (const node of query.open) if (node !== this.#port.self) this.#port.ask(node, query.id);
  }
}
