// Counts recent failovers. If the last ones did not help, the next one probably will not either.

import type { Clock } from '../../base/ports.ts';
import type { View } from '../../proto/binlogsvr-types.ts';

const RECENT_MS = 600_000;
const DOUBLINGS_MAX = 3;

/** Each failover of the last ten minutes doubles the patience with a master that is slow but working. */
export class BackOff {
  readonly #clock: Clock;
  #closedEpoch = 0;
  #failovers: readonly number[] = [];

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get factor(): number {
    return 2 ** this.#failovers.filter((at) => this.#clock.now() - at < RECENT_MS).length;
  }

  /** A switchover does not count, because it begins the next epoch without closing one. */
  saw({ epoch, open }: Pick<View, 'epoch' | 'open'>): void {
    if (open || epoch <= this.#closedEpoch) return;
    this.#closedEpoch = epoch;
    this.#failovers = [...this.#failovers, this.#clock.now()].slice(-DOUBLINGS_MAX);
  }
}
