// Lets callers wait for a condition of the replicated log.

import type { MonoMs } from '../../base/brands.ts';
import { PhxError } from '../../base/errors.ts';

/** The most waits that may be pending at once. Further waits are refused. */
export const CONDITIONS_MAX = 1024;

type Waiter = Readonly<{
  holds: () => boolean;
  deadline: number;
  settle: (held: boolean) => void;
  fail: (error: PhxError) => void;
}>;

/** Lets callers wait until a condition holds. The owner calls poke() after every change, and at least every tick. */
export class Conditions {
  readonly #waiting = new Set<Waiter>();
  readonly #onDeadline: () => void;
  #closed = false;

  /** `onDeadline` is called when a wait with a deadline has begun. */
  constructor(onDeadline: () => void = () => {}) {
    this.#onDeadline = onDeadline;
  }

  get hasDeadlines(): boolean {
    return this.#waiting.values().some(({ deadline }) => Number.isFinite(deadline));
  }

  /**
   * Resolves to true once `holds` returns true, or to false at the deadline. Rejects with CANCELLED when `signal`
   * fires, and with UNAVAILABLE on close.
   */
  wait(holds: () => boolean, deadline: number, signal?: AbortSignal): Promise<boolean> {
    if (this.#closed) return Promise.reject(new PhxError('UNAVAILABLE', 'wait: the replicated log is closing'));
    if (signal?.aborted) return Promise.reject(new PhxError('CANCELLED', 'wait cancelled'));
    if (holds()) return Promise.resolve(true);
    if (this.#waiting.size >= CONDITIONS_MAX) {
      return Promise.reject(new PhxError('BUSY', `wait: ${CONDITIONS_MAX} other waits are already pending`));
    }
    return new Promise((resolve, reject) => {
      const onAbort = (): void => waiting.fail(new PhxError('CANCELLED', 'wait cancelled'));
      const done = (): void => {
        this.#waiting.delete(waiting);
        signal?.removeEventListener('abort', onAbort);
      };
      const waiting: Waiter = {
        holds,
        deadline,
        settle: (held) => {
          done();
          resolve(held);
        },
        fail: (error) => {
          done();
          reject(error);
        },
      };
      this.#waiting.add(waiting);
      signal?.addEventListener('abort', onAbort, { once: true });
      if (Number.isFinite(deadline)) this.#onDeadline();
    });
  }

  poke(now: MonoMs): void {
    for (const waiting of this.#waiting) {
      if (waiting.holds()) waiting.settle(true);
      else if (waiting.deadline <= now) waiting.settle(false);
    }
  }

  close(): void {
    this.#closed = true;
    for (const waiting of this.#waiting)
      waiting.fail(new PhxError('UNAVAILABLE', 'wait: the replicated log is closing'));
  }
}
