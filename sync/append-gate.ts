import { PhxError } from '../base/errors.ts';
import type { Clock } from '../base/ports.ts';
import type { AppendStore } from './append-store.ts';

/** Clients wait for as long; a commit that waits for 3 s would look like one that does not progress. */
export const GATE_MS_MAX = 1_000;

type Closed = Readonly<{ id: number; opened: Promise<void>; open: () => void }>;

/**
 * The store as sync sees it: for a moment, and only because `phxsql verify` asked, what it appends waits here. What it had appended
 * before goes through and is acked, so that the master's MySQL comes to rest at one place of the log, which the slaves' will reach.
 */
export class AppendGate implements AppendStore {
  readonly #store: AppendStore;
  readonly #clock: Clock;
  #underWay = new Set<Promise<unknown>>();
  #closed: Closed | null = null;
  #ids = 0;

  constructor(store: AppendStore, clock: Clock) {
    this.#store = store;
    this.#clock = clock;
  }

  /** Resolves, to the name of the hold, once nothing is under way any more. @throws PhxError BUSY */
  async close(ms: number): Promise<number> {
    if (this.#closed !== null) throw new PhxError('BUSY', 'hold the appends: another one holds them');
    const { promise: opened, resolve } = Promise.withResolvers<void>();
    this.#ids += 1;
    const closed: Closed = {
      ...{ id: this.#ids, opened },
      open: () => {
        if (this.#closed !== closed) return;
        this.#closed = null;
        cancel();
        resolve();
      },
    };
    const cancel = this.#clock.after(Math.min(ms, GATE_MS_MAX), closed.open);
    this.#closed = closed;
    await Promise.race([Promise.allSettled([...this.#underWay]), opened]);
    if (this.#closed !== closed) throw new PhxError('BUSY', 'hold the appends: what was under way took too long');
    return closed.id;
  }

  /** True: it was closed until now. */
  open(id: number): boolean {
    if (this.#closed?.id !== id) return false;
    this.#closed.open();
    return true;
  }

  settle(epoch: number): ReturnType<AppendStore['settle']> {
    return this.#store.settle(epoch);
  }

  async append(...request: Parameters<AppendStore['append']>): ReturnType<AppendStore['append']> {
    while (this.#closed !== null) await this.#closed.opened;
    const work = this.#store.append(...request);
    this.#underWay.add(work);
    try {
      return await work;
    } finally {
      this.#underWay.delete(work);
    }
  }
}
