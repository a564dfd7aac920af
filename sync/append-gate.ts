// Pauses sync's appends for a moment, so that the nodes' data can be compared.

import { PhxError } from '../base/errors.ts';
import type { Clock } from '../base/ports.ts';
import type { AppendStore } from './append-store.ts';

/** The longest time that the gate stays closed. Commits wait meanwhile, and one that waited 3 s would look stuck. */
export const GATE_MS_MAX = 1_000;

/** `held` starts the appends that have arrived meanwhile. */
type Closed = Readonly<{ id: number; held: (() => void)[]; open: () => void }>;

/**
 * Wraps the store so that a comparison can pause sync's appends for a moment. Appends that have already started
 * finish and are acknowledged. The master's MySQL therefore stops at one log position, which the replicas will reach
 * too.
 */
export class AppendGate implements AppendStore {
  readonly #store: AppendStore;
  readonly #clock: Clock;
  #inFlight = new Set<Promise<unknown>>();
  #closed: Closed | null = null;
  #lastId = 0;

  constructor(store: AppendStore, clock: Clock) {
    this.#store = store;
    this.#clock = clock;
  }

  /**
   * Closes the gate for at most `ms`. Resolves to the id of this hold once no append is in flight.
   * @throws PhxError BUSY
   */
  async close(ms: number): Promise<number> {
    if (this.#closed !== null) throw new PhxError('BUSY', 'hold the appends: they are already held by another request');
    const { promise: opened, resolve } = Promise.withResolvers<void>();
    this.#lastId += 1;
    const closed: Closed = {
      id: this.#lastId,
      held: [],
      open: () => {
        if (this.#closed !== closed) return;
        this.#closed = null;
        cancel();
        resolve();
        // They start before any later append can, because the log refuses an append that overtakes another.
        for (const start of closed.held) start();
      },
    };
    const cancel = this.#clock.after(Math.min(ms, GATE_MS_MAX), closed.open);
    this.#closed = closed;
    await Promise.race([Promise.allSettled([...this.#inFlight]), opened]);
    if (this.#closed !== closed)
      throw new PhxError('BUSY', 'hold the appends: the appends in flight did not finish in time');
    return closed.id;
  }

  /** Ends the hold `id`. Returns true if that hold had kept the gate closed until now. */
  open(id: number): boolean {
    if (this.#closed?.id !== id) return false;
    this.#closed.open();
    return true;
  }

  awaitOlderAppends(epoch: number): ReturnType<AppendStore['awaitOlderAppends']> {
    return this.#store.awaitOlderAppends(epoch);
  }

  /** A held append passes through as many promises as any other, so that the results keep their order too. */
  append(...request: Parameters<AppendStore['append']>): ReturnType<AppendStore['append']> {
    return new Promise((resolve, reject) => {
      const start = (): void => {
        const work = this.#store.append(...request);
        this.#inFlight.add(work);
        void work.then(resolve, reject).then(() => this.#inFlight.delete(work));
      };
      if (this.#closed === null) start();
      else this.#closed.held.push(start);
    });
  }
}
