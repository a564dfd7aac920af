// Lets a worker ask a mysqld which of its sessions have open work.

import type { TransactionState } from '../../base/messages/drain.ts';
import type { Clock } from '../../base/ports.ts';
import { OpenWork, type OwnQuery } from './open-work.ts';
import type { StatesQuestion } from './view.ts';

/** The supervisor gives up before this, so the timeout only matters when a message is lost. */
const RESPONSE_MS_MAX = 2000;
/** A busy mysqld may miss the time limit of one question. */
const ATTEMPTS_MAX = 3;

/** A question about a whole pool gets this much more time. If it failed, the pool would leave while writes are paused. */
export const extraMsFor = (sessions: number): number => 3 * (sessions - 1);

type Asker = Readonly<{ id: number; resolve: (state: TransactionState | null) => void }>;

/**
 * A question goes through the supervisor to the binlogsvr next to that mysqld. The sessions that ask in one turn of the
 * event loop share it.
 */
export class SessionStates {
  /** The quick question about a session that `of` has called open. */
  readonly openWork: OpenWork;
  readonly #clock: Clock;
  readonly #send: (question: StatesQuestion) => void;
  readonly #byNode = new Map<number, Asker[]>();
  readonly #byTicket = new Map<number, Readonly<{ askers: readonly Asker[]; cancel: () => void }>>();
  #ticket = 0;
  #isClosed = false;

  constructor(clock: Clock, send: (question: StatesQuestion) => void, query: OwnQuery = async () => null) {
    this.openWork = new OpenWork(query, clock);
    this.#clock = clock;
    this.#send = send;
  }

  /** Never rejects. */
  async of(node: number, id: number): Promise<TransactionState> {
    for (let attempt = 0; attempt < ATTEMPTS_MAX && !this.#isClosed; attempt += 1) {
      const state = await this.#attempt(node, id);
      if (state !== null) return state;
    }
    return 'unknown';
  }

  /** Resolves with null if the node has not answered. */
  #attempt(node: number, id: number): Promise<TransactionState | null> {
    if (this.#byNode.size === 0) this.#clock.soon(() => this.#ask());
    const askers = this.#byNode.get(node) ?? [];
    this.#byNode.set(node, askers);
    return new Promise((resolve) => askers.push({ id, resolve }));
  }

  answered(ticket: number, states: readonly TransactionState[]): void {
    const question = this.#byTicket.get(ticket);
    if (question === undefined) return;
    this.#byTicket.delete(ticket);
    question.cancel();
    for (const [index, { resolve }] of question.askers.entries()) resolve(states[index] ?? null);
  }

  close(): void {
    this.#isClosed = true;
    for (const askers of this.#byNode.values()) for (const { resolve } of askers) resolve(null);
    this.#byNode.clear();
    for (const ticket of this.#byTicket.keys()) this.answered(ticket, []);
  }

  #ask(): void {
    for (const [node, askers] of this.#byNode) {
      this.#ticket += 1;
      const ticket = this.#ticket;
      this.#byTicket.set(ticket, {
        askers,
        cancel: this.#clock.after(RESPONSE_MS_MAX + extraMsFor(askers.length), () => this.answered(ticket, [])),
      });
      this.#send({ kind: 'sessionStates', ticket, node, ids: askers.map(({ id }) => id) });
    }
    this.#byNode.clear();
  }
}
