import type { MonoMs } from '../../base/brands.ts';
import type { Clock } from '../../base/ports.ts';
import type { ProxyView } from './view.ts';

/**
 * Invariant I5 for one worker: may bytes just read from the master's socket be sent on? Asked AFTER the read, once per
 * chunk, hence plain numbers. A worker that was frozen holds an old view, whose bound has then passed: it forwards nothing.
 */
export class LeaseGuard {
  readonly #clock: Clock;
  #epoch = 0;
  #untilMs = 0;
  #untilWallMs = 0;
  /** When the wall clock was first found beyond its bound. */
  #wallOverAt: MonoMs | null = null;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  setView(view: ProxyView): void {
    const over = view.closedEpoch >= view.epoch;
    this.#epoch = view.epoch;
    this.#untilMs = over ? 0 : view.readUntil;
    this.#untilWallMs = over ? 0 : view.readUntilWall;
  }

  /** `epoch`: the one the session was opened under. */
  mayForward(epoch: number): boolean {
    return epoch === this.#epoch && this.#clock.now() <= this.#untilMs && this.#clock.wall() <= this.#untilWallMs;
  }

  /**
   * For how long the bound has been over; not above 0 while it runs. Only for who is patient, and asks again and again: by the wall clock
   * that counts from when it was first seen, as a clock that was set forward says nothing of how long the holder has been silent.
   */
  pastMs(): number {
    const now = this.#clock.now();
    if (this.#clock.wall() <= this.#untilWallMs) this.#wallOverAt = null;
    else this.#wallOverAt ??= now;
    return Math.max(now - this.#untilMs, now - (this.#wallOverAt ?? now));
  }
}
