import { atNextBeat } from '../../base/heartbeat.ts';
import type { Clock } from '../../base/ports.ts';

const TICK_MS = 500;
/** The agent reports pauses from a second on, and this process may have woken a little earlier. */
const PAUSE_MS = 900;

/** Notices when this process does not run. If the agent did not run either, the whole machine stood still. */
export class PauseMeter {
  readonly #clock: Clock;
  #tickedAt: number | null = null;
  /** When the last pause ended, by the wall clock. */
  #wokeAt = 0;
  #cancel: () => void = () => {};

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  start(): void {
    this.#cancel();
    this.#measure();
    this.#cancel = atNextBeat(this.#clock, TICK_MS, () => this.start());
  }

  stop(): void {
    this.#cancel();
    this.#tickedAt = null;
  }

  pausedSince(wallMs: number): boolean {
    // After a pause, a message may be handled before the overdue timer.
    if (this.#tickedAt !== null) this.#measure();
    return this.#wokeAt >= wallMs + PAUSE_MS;
  }

  #measure(): void {
    const now = this.#clock.now();
    if (now - (this.#tickedAt ?? now) >= PAUSE_MS) this.#wokeAt = this.#clock.wall();
    this.#tickedAt = now;
  }
}
