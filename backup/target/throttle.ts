/** Limits the bandwidth of all streams that share one throttle. */
import { delay } from '../../base/async.ts';
import type { Clock } from '../../base/ports.ts';

/** A stream may make up for this much time in which it sent nothing. */
const BURST_MS = 100;

export class Throttle {
  readonly #clock: Clock;
  readonly #bytesPerMs: number;
  /** The time at which everything taken so far is paid for. */
  #paidAt: number;

  constructor(clock: Clock, mibPerSecond: number) {
    this.#clock = clock;
    this.#bytesPerMs = (mibPerSecond * 1024 * 1024) / 1000;
    this.#paidAt = clock.now();
  }

  /** Resolves when `bytes` more may be sent. */
  async take(bytes: number, signal?: AbortSignal): Promise<void> {
    const now = this.#clock.now();
    this.#paidAt = Math.max(this.#paidAt, now - BURST_MS) + bytes / this.#bytesPerMs;
    if (this.#paidAt > now) await delay(this.#clock, this.#paidAt - now, signal);
  }
}
