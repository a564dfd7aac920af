// Asks a majority for the newest epoch on behalf of a node's proxy workers.

import { reasonOf } from '../../base/errors.ts';
import { ruleHolds } from '../../base/rules.ts';
import type { View } from '../../proto/binlogsvr-types.ts';
import type { Confirmation } from './read-confirmer.ts';

/**
 * Answers the workers' requests (read-confirmer.ts) for the newest epoch, with quorum barriers. A request is answered
 * only by a barrier that begins after it. The binlogsvr that passes a barrier has applied everything chosen before the
 * barrier began, including any election. So an epoch that is still the newest there was also the newest when the
 * request was made, whatever any clock says. What had been read from that epoch's master by then cannot have missed an
 * acknowledged commit.
 *
 * One barrier runs at a time. All requests that arrive meanwhile share the next one.
 */
export class EpochConfirmer {
  readonly #barrier: () => Promise<View>;
  #running: Promise<Confirmation> | null = null;
  #next: Promise<Confirmation> | null = null;

  /** `barrier` may be passed at any member. It rejects if no majority answers in time. */
  constructor(barrier: () => Promise<View>) {
    this.#barrier = barrier;
  }

  /** Never rejects. */
  ask(): Promise<Confirmation> {
    if (this.#running === null) return this.#run();
    if (!ruleHolds('quorum-read-is-asked-after')) return this.#running;
    this.#next ??= this.#running.then(() => {
      this.#next = null;
      return this.#run();
    });
    return this.#next;
  }

  #run(): Promise<Confirmation> {
    const running = this.#barrier().then(
      ({ epoch, open }) => (open ? { epoch, reason: '' } : { epoch: 0, reason: `epoch ${epoch} is fenced` }),
      (error: unknown) => ({ epoch: 0, reason: reasonOf(error) }),
    );
    this.#running = running;
    void running.then(() => {
      if (this.#running === running) this.#running = null;
    });
    return running;
  }
}
