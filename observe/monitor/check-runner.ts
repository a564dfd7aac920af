// Runs the background check while this node is master.

import { reasonOf } from '../../base/errors.ts';
import type { ProxyView } from '../../proxy/routing/view.ts';
import type { RunOptions } from '../check/run-check.ts';
import type { StatusCollector } from '../status/status-collector.ts';

export type CheckRunnerOptions = Omit<RunOptions, 'epoch' | 'save'> &
  Readonly<{ collector: StatusCollector; save: (epoch: number, json: string, timeoutMs: number) => Promise<void> }>;

export class CheckRunner {
  readonly #options: CheckRunnerOptions;
  #epoch = 0;
  #stop = new AbortController();

  constructor(options: CheckRunnerOptions) {
    this.#options = options;
  }

  /** Takes each view of the supervisor. */
  seen({ epoch, elected, master }: ProxyView): void {
    const { self, save, log } = this.#options;
    if (this.#epoch !== 0 && (epoch !== this.#epoch || elected !== self)) this.close();
    if (this.#epoch !== 0 || master?.node !== self) return;
    this.#epoch = epoch;
    this.#stop = new AbortController();
    const { signal } = this.#stop;
    // Only a master's monitor loads the check and its MySQL client.
    import('../check/run-check.ts')
      .then(({ runCheck }) => runCheck({ ...this.#options, epoch, save: (json, ms) => save(epoch, json, ms) }, signal))
      .catch((error: unknown) => log.error('the check has stopped', { reason: reasonOf(error) }));
  }

  close(): void {
    this.#epoch = 0;
    this.#stop.abort();
  }
}
