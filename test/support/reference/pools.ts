// The applications of the reference database: pooled connections with prepared statements, half of them with TLS.

import { once } from 'node:events';
import { Worker } from 'node:worker_threads';
import type { HostPort } from '../cluster.ts';
import type { Size } from './shape.ts';

export type PoolOptions = Readonly<{ size: Size; ports: readonly HostPort[] }>;
export type PoolCommand = Readonly<{ do: 'useAll'; atOnce: number } | { do: 'startTraffic' }>;
/** How many requests have failed with each message. */
export type PoolErrors = Readonly<Record<string, number>>;

/** The connections live in another thread, so that thousands of logins do not delay the caller's measurements. */
export class Pools implements AsyncDisposable {
  readonly #thread: Worker;

  constructor(options: PoolOptions) {
    this.#thread = new Worker(new URL('./pool-thread.ts', import.meta.url), { workerData: options });
  }

  /** Ends the traffic, and makes requests until each connection has served one. Returns the errors of both. */
  useAll(atOnce = 16): Promise<PoolErrors> {
    return this.#ask({ do: 'useAll', atOnce });
  }

  async startTraffic(): Promise<void> {
    await this.#ask({ do: 'startTraffic' });
  }

  async #ask(command: PoolCommand): Promise<PoolErrors> {
    this.#thread.postMessage(command);
    return (await once(this.#thread, 'message'))[0] as PoolErrors;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#thread.terminate();
  }
}
