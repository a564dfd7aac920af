// Decides which sessions of a relayed port must close between transactions, and tells when they have.

import { delay } from '../../base/async.ts';
import type { Clock } from '../../base/ports.ts';
import { BATCH_MAX, type Departure } from '../routing/idle-sweep.ts';
import type { SessionStates } from '../routing/session-states.ts';
import { NO_VIEW, type ProxyDrain, type ProxyView, samePhase } from '../routing/view.ts';
import type { ProxyConnection } from './connection.ts';

export const NODE_STOPS = 'this node is stopping';
/** The pause between two questions about a closed session doubles up to this. */
const ENDED_POLL_MS_MAX = 512;

const switchingOver = ({ from, to }: ProxyDrain): string => `node ${from} is switching over to node ${to}`;

export class PortDrain {
  readonly #connections: ReadonlySet<ProxyConnection>;
  readonly #states: SessionStates;
  readonly #clock: Clock;
  /** A switchover waits only for the sessions on the master, because a reader elsewhere must not hold up writes. */
  readonly #onMaster = new BusySessions();
  readonly #onReplicas = new BusySessions();
  #view: ProxyView = NO_VIEW;
  #stop: Readonly<{ overdue: boolean }> | null = null;

  constructor(connections: ReadonlySet<ProxyConnection>, states: SessionStates, clock: Clock) {
    this.#connections = connections;
    this.#states = states;
    this.#clock = clock;
  }

  get isStopping(): boolean {
    return this.#stop !== null;
  }

  setView(view: ProxyView): void {
    const before = this.#view;
    this.#view = view;
    if (!samePhase(view.drain, before.drain) || view.stopping?.join() !== before.stopping?.join()) this.#setGates();
  }

  /** Returns why the sessions on a node must close and no new one may go there, or ''. */
  whyClosing(node: number): string {
    const { drain, stopping } = this.#view;
    if (this.isStopping) return NODE_STOPS;
    if (node === drain?.from || node === drain?.to) return switchingOver(drain);
    return stopping?.includes(node) ? `mysqld of node ${node} is stopping` : '';
  }

  departures(notice: ProxyDrain, idleSince: number): readonly Departure[] {
    let closed = 0;
    return [...this.#connections].flatMap((connection) => {
      const { node, session } = connection;
      const isAffected = node === notice.from || node === notice.to;
      if (session === null || !isAffected || !connection.looksIdleSince(idleSince)) return [];
      // mysqld's answer stays true for as long as the client sends nothing.
      const state = this.#states.of(node, session.connectionId);
      return async () => {
        const isIdle = (await state) === 'idle' && connection.looksIdleSince(idleSince);
        if (!isIdle || !samePhase(this.#view.drainNotice, notice)) return;
        const options = { clock: this.#clock, ask: () => state, askQuickly: async () => false, setBusy: () => {} };
        connection.closeBetweenTransactions(switchingOver(notice), false, options);
        closed += 1;
        if (closed % BATCH_MAX === 0) await this.#untilEnded(node, session.connectionId);
      };
    });
  }

  /** Closing is much cheaper for the proxy than for mysqld, which commits nothing while a thousand threads end at once. */
  async #untilEnded(node: number, id: number): Promise<void> {
    for (let ms = 1; ms <= ENDED_POLL_MS_MAX; ms *= 2) {
      await delay(this.#clock, ms);
      if ((await this.#states.of(node, id)) === 'unknown') return;
    }
  }

  drained(): Promise<void> {
    return this.#onMaster.none();
  }

  /** Resolves when all sessions are closed or, with `overdue`, when none waits for an answer. */
  async stop(overdue: boolean): Promise<void> {
    this.#stop = { overdue };
    this.#setGates();
    await Promise.all([this.#onMaster.none(), this.#onReplicas.none()]);
  }

  #setGates(): void {
    for (const connection of [...this.#connections]) {
      const { node, guarded, session, target } = connection;
      const reason = this.whyClosing(node);
      if (reason === '') {
        connection.keepOpen();
        continue;
      }
      const isOverdue = this.#stop?.overdue === true || (guarded && this.#view.drain?.overdue === true);
      connection.closeBetweenTransactions(reason, isOverdue, {
        clock: this.#clock,
        ask: async () => (session === null ? 'unknown' : this.#states.of(node, session.connectionId)),
        askQuickly: async () =>
          session && target ? this.#states.openWork.isOpen(target, session.connectionId) : false,
        setBusy: (isBusy) => (guarded ? this.#onMaster : this.#onReplicas).set(connection, isBusy),
      });
    }
  }
}

class BusySessions {
  readonly #busy = new Set<ProxyConnection>();
  readonly #waiting: (() => void)[] = [];

  set(connection: ProxyConnection, isBusy: boolean): void {
    if (isBusy) this.#busy.add(connection);
    else this.#busy.delete(connection);
    if (this.#busy.size === 0) for (const resolve of this.#waiting.splice(0)) resolve();
  }

  async none(): Promise<void> {
    if (this.#busy.size > 0) await new Promise<void>((resolve) => this.#waiting.push(resolve));
  }
}
