// Decides how long the agent's loop sleeps between two steps.

import { atEveryBeat } from '../base/heartbeat.ts';
import type { Clock } from '../base/ports.ts';
import { AGENT_BEAT_MS } from '../base/timing.ts';

/** The first pause after a failure. It doubles up to a limit. */
const RETRY_MS = 250;
const RETRY_MS_MAX = 1_000;
/** The limit for actions that start a process. */
const RETRY_START_MS_MAX = 5_000;

/** Returns the pause after a failed attempt that had `failures` failed attempts before it. */
export function retryMs(failures: number, starts: boolean): number {
  return Math.min(RETRY_MS * 2 ** Math.min(failures, 8), starts ? RETRY_START_MS_MAX : RETRY_MS_MAX);
}

/**
 * Lets the agent's loop sleep until a timeout or a wake-up. After a failure only real news ends the sleep early: an
 * exit, a change of the view, or a stop. Answers to the agent's own probes arrive all the time and do not.
 */
export class LoopTimer {
  readonly #clock: Clock;
  #wake: (() => void) | null = null;
  /** A wake-up has come since the last sleep ended. */
  #woken = false;
  #news = false;
  #onlyNews = false;
  #hasNoTimeout = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  wake(news = false): void {
    this.#woken = true;
    this.#news ||= news;
    if (news || !this.#onlyNews) this.#wake?.();
  }

  /** A view without news ends only a sleep that has no timeout. */
  viewArrived(): void {
    if (this.#hasNoTimeout) this.wake();
  }

  /** Returns at once if a wake-up has come in the meantime. */
  async sleep(ms: number): Promise<void> {
    await this.#until((end) => this.#clock.after(ms, end), this.#woken);
  }

  /** Sleeps until a wake-up, or until a beat at which `maySleep` returns false. */
  async sleepWhile(maySleep: () => boolean): Promise<void> {
    this.#hasNoTimeout = true;
    await this.#until((end) => atEveryBeat(this.#clock, AGENT_BEAT_MS, () => maySleep() || end()), this.#woken);
    this.#hasNoTimeout = false;
  }

  /** Sleeps after a failure. */
  async pause(ms: number): Promise<void> {
    this.#onlyNews = true;
    await this.#until((end) => this.#clock.after(ms, end), this.#news);
    this.#onlyNews = false;
  }

  async #until(startTimer: (end: () => void) => () => void, awake: boolean): Promise<void> {
    if (!awake) {
      await new Promise<void>((resolve) => {
        const wake = (): void => {
          cancel();
          resolve();
        };
        const cancel = startTimer(wake);
        this.#wake = wake;
      });
    }
    this.#woken = false;
    this.#news = false;
    this.#wake = null;
  }
}
