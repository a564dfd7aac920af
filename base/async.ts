/** Delays, deadlines and cancellation for promises and streams. */
import { PhxError } from './errors.ts';
import type { Clock } from './ports.ts';

/** Resolves after `ms`, or rejects with CANCELLED when `signal` fires first. */
export function delay(clock: Pick<Clock, 'after'>, ms: number, signal?: AbortSignal): Promise<void> {
  if (signal === undefined) return new Promise((resolve) => void clock.after(ms, resolve));
  return new Promise((resolve, reject) => {
    if (signal.aborted) {
      reject(new PhxError('CANCELLED', 'wait cancelled'));
      return;
    }
    const onAbort = (): void => {
      cancel();
      reject(new PhxError('CANCELLED', 'wait cancelled'));
    };
    const cancel = clock.after(ms, () => {
      signal.removeEventListener('abort', onAbort);
      resolve();
    });
    signal.addEventListener('abort', onAbort, { once: true });
  });
}

/**
 * Settles like `work`, or rejects after `ms` with a TIMEOUT that names `what`. A later failure of `work` is ignored.
 */
export function withDeadline<T>(clock: Clock, ms: number, what: string, work: Promise<T>): Promise<T> {
  return new Promise((resolve, reject) => {
    const cancel = clock.after(ms, () =>
      reject(new PhxError('TIMEOUT', `${what}: no answer within ${Math.round(ms)} ms`)),
    );
    work.then(
      (value) => {
        cancel();
        resolve(value);
      },
      (error: unknown) => {
        cancel();
        reject(error);
      },
    );
  });
}

/** Settles like `work`, or rejects with CANCELLED and the message `why` when `signal` fires. `work` is then ignored. */
export function unlessAborted<T>(signal: AbortSignal, why: string, work: Promise<T>): Promise<T> {
  return new Promise((resolve, reject) => {
    const end = (): void => reject(new PhxError('CANCELLED', why));
    if (signal.aborted) end();
    signal.addEventListener('abort', end, { once: true });
    work.then(resolve, reject).finally(() => signal.removeEventListener('abort', end));
  });
}

/**
 * An abort controller that also fires when `parent` does, until it is disposed. It replaces AbortSignal.any, because
 * Node keeps such a signal and all its listeners alive until it fires.
 */
export class LinkedAbort implements Disposable {
  readonly #controller = new AbortController();
  readonly #parent: AbortSignal;
  readonly #follow = (): void => this.abort();

  constructor(parent: AbortSignal) {
    this.#parent = parent;
    if (parent.aborted) this.abort();
    else parent.addEventListener('abort', this.#follow, { once: true });
  }

  get signal(): AbortSignal {
    return this.#controller.signal;
  }

  abort(): void {
    this.#controller.abort();
  }

  [Symbol.dispose](): void {
    this.#parent.removeEventListener('abort', this.#follow);
  }
}

/**
 * Yields the items of a stream, and aborts the stream when it has been silent for `silentMs` or when `signal` fires.
 * The sender must send something more often than that, even if nothing has changed. This detects a connection that
 * broke unnoticed, which would otherwise stay silent forever.
 */
export async function* untilSilent<T>(
  clock: Clock,
  silentMs: number,
  signal: AbortSignal,
  stream: (signal: AbortSignal) => AsyncIterable<T>,
): AsyncGenerator<T, void, undefined> {
  using abort = new LinkedAbort(signal);
  const listen = (): (() => void) => clock.after(silentMs, () => abort.abort());
  let cancel = listen();
  try {
    for await (const each of stream(abort.signal)) {
      cancel();
      cancel = listen();
      yield each;
    }
  } finally {
    cancel();
  }
}
