import { reasonOf } from '../../base/errors.ts';
import { ruleHolds } from '../../base/rules.ts';
import type { View } from '../../proto/binlogsvr-types.ts';
import type { Confirmation } from './read-confirmer.ts';

/**
 * Which epoch is the newest, by the word of a majority: answers the workers' questions (read-confirmer.ts) by quorum barriers. A
 * question is answered only by a barrier that begins after it; whatever was chosen before a barrier began, an election for
 * one, is applied by the binlogsvr that passed it. So an epoch that is still the newest in its view was so when the question was
 * put, whatever any clock says: what had been read from that epoch's master by then had missed no acknowledged commit.
 *
 *   ask, ask ──► barrier 1        one at a time; who asks while it runs is answered by the next one
 *        ask, ask ───────► barrier 2
 */
export class EpochConfirmer {
  readonly #barrier: () => Promise<View>;
  #running: Promise<Confirmation> | null = null;
  #next: Promise<Confirmation> | null = null;

  /** `barrier`: of any member, rejects when no majority answers in time. */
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
