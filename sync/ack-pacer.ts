// Delays acks as flow control asks.

import type { FlowPolicy } from '../base/flow-policy.ts';
import type { Clock } from '../base/ports.ts';
import type { BinlogPosition } from './dump-reader.ts';
import { FlowControl, STEP_MS } from './flow-control.ts';

export type FlowOptions = Readonly<{
  policy: FlowPolicy;
  /** Returns the lag that delaying commits should reduce, or null if no replica could be elected. */
  candidateLagMs: () => number | null;
}>;

/**
 * Sends acks with the delay of flow-control.ts between them. An ack is cumulative, so only the newest position is kept
 * while one waits. A waiting ack is dropped only when its stream ends, and the next stream's heartbeat makes up for it.
 */
export class AckPacer {
  readonly #flow: FlowOptions;
  readonly #control: FlowControl;
  readonly #clock: Clock;
  readonly #send: (position: BinlogPosition) => void;
  readonly #changed: (delayMs: number) => void;
  #waiting: BinlogPosition | null = null;
  #sentAt = Number.NEGATIVE_INFINITY;
  #cancelSend: () => void = () => {};
  #cancelStep: () => void = () => {};
  #stepping = false;
  #told = 0;

  constructor(
    options: Readonly<{
      flow: FlowOptions;
      clock: Clock;
      send: (position: BinlogPosition) => void;
      /** Called when the delay changes. */
      changed: (delayMs: number) => void;
    }>,
  ) {
    this.#flow = options.flow;
    this.#clock = options.clock;
    this.#send = options.send;
    this.#changed = options.changed;
    this.#control = new FlowControl(options.flow.policy, this.#clock.now());
  }

  ack(position: BinlogPosition): void {
    if (this.#waiting !== null) {
      this.#waiting = position;
      return;
    }
    const now = this.#clock.now();
    const inMs = this.#sentAt + this.#step(now) - now;
    if (inMs <= 0) {
      this.#leave(position, now);
      return;
    }
    this.#waiting = position;
    this.#cancelSend = this.#clock.after(inMs, () => {
      const last = this.#waiting;
      this.#waiting = null;
      if (last !== null) this.#leave(last, this.#clock.now());
    });
  }

  /** Called when the stream has ended. */
  close(): void {
    this.#waiting = null;
    this.#cancelSend();
    this.#cancelStep();
    if (this.#told !== 0) this.#changed(0);
  }

  #leave(position: BinlogPosition, now: number): void {
    this.#sentAt = now;
    this.#send(position);
  }

  /** Updates the delay. While there is one, a timer keeps updating it, because it must end even if nobody writes. */
  #step(now: number): number {
    const control = this.#control;
    const delayMs = control.isStepDue(now) ? control.step(this.#flow.candidateLagMs(), now) : control.delayMs;
    if (Math.round(delayMs) !== this.#told) {
      this.#told = Math.round(delayMs);
      this.#changed(this.#told);
    }
    if (delayMs > 0 && !this.#stepping) {
      this.#stepping = true;
      this.#cancelStep = this.#clock.after(STEP_MS, () => {
        this.#stepping = false;
        this.#step(this.#clock.now());
      });
    }
    return delayMs;
  }
}
