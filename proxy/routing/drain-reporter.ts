// Tells the master when a worker's ports have drained.

import type { DrainPhase } from '../../proto/binlogsvr-types.ts';
import { type ProxyView, samePhase } from './view.ts';

/** A port learns from `ProxyView.drain` when to hold its clients, and when to let them go on. */
export interface DrainablePort {
  /**
   * Called after `setView`, once when a drain begins and once more if it becomes overdue. Resolves when the port has
   * no transaction and no statement left on the master. In an overdue drain only statements count. The promise is
   * ignored once the view shows another phase, so it need not be settled then.
   */
  drained(): Promise<void>;
}

export class DrainReporter {
  readonly #ports: readonly DrainablePort[];
  readonly #report: (phase: DrainPhase) => void;
  #phase: DrainPhase | undefined;

  constructor(ports: readonly DrainablePort[], report: (phase: DrainPhase) => void) {
    this.#ports = ports;
    this.#report = report;
  }

  /** The ports must have the view already. */
  setView({ drain }: ProxyView): void {
    if (samePhase(drain, this.#phase)) return;
    this.#phase = drain;
    if (drain === undefined) return;
    void Promise.all(this.#ports.map((port) => port.drained())).then(() => {
      if (this.#phase === drain) this.#report({ id: drain.id, overdue: drain.overdue });
    });
  }
}
