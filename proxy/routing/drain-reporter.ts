// Tells the master when a worker's ports have drained.

import type { Clock } from '../../base/ports.ts';
import type { DrainPhase } from '../../proto/binlogsvr-types.ts';
import { type SweptPort, sweepIdleSessions } from './idle-sweep.ts';
import { type ProxyView, phaseOf, samePhase } from './view.ts';

/** A port learns from `ProxyView.drain` when to hold its clients, and when to let them go on. */
export interface DrainablePort extends SweptPort {
  /**
   * Called after `setView`, once when a drain begins and once more if it becomes overdue. Resolves when the port has
   * no transaction and no statement left on the master. In an overdue drain only statements count. The promise is
   * ignored once the view shows another phase, so it need not be settled then.
   */
  drained(): Promise<void>;
}

export class DrainReporter {
  readonly #ports: readonly DrainablePort[];
  readonly #clock: Clock;
  readonly #report: (phase: DrainPhase) => void;
  #phase: DrainPhase | undefined;

  constructor(ports: readonly DrainablePort[], clock: Clock, report: (phase: DrainPhase) => void) {
    this.#ports = ports;
    this.#clock = clock;
    this.#report = report;
  }

  /** The ports must have the view already. */
  setView(view: ProxyView): void {
    const phase = phaseOf(view);
    if (samePhase(phase, this.#phase)) return;
    this.#phase = phase;
    if (phase === undefined) return;
    const isCurrent = (): boolean => this.#phase === phase;
    const done =
      view.drain === undefined
        ? sweepIdleSessions(this.#ports, phase, this.#clock, isCurrent)
        : Promise.all(this.#ports.map((port) => port.drained()));
    void done.then(() => {
      if (isCurrent()) this.#report({ id: phase.id, overdue: phase.overdue });
    });
  }
}
