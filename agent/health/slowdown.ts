// Notices that the host is overloaded or was paused, so that the agent does not kill a mysqld for being slow.

import { atNextBeat } from '../../base/heartbeat.ts';
import type { Clock } from '../../base/ports.ts';
import { AGENT_BEAT_MS, ALERT_BEAT_MS } from '../../base/timing.ts';

const WINDOW_MS = 5_000;
/** The share of lost time at which an overload begins, and below which it ends. An ordinary busy host stays below it. */
const LOST = { begins: 2 / 3, ends: 1 / 4 } as const;
/** The share swings widely during an overload, so it has to stay low for this long. */
const CALM_MS = 10_000;
/** The agent sleeps most of the time, so its lost time does not show how bad an overload is. The factor is fixed. */
const OVERLOAD_FACTOR = 20;
/** After a pause of at least this length, nothing is judged until mysqld and the disk have had time to answer. */
export const PAUSE_MS_MIN = 1_000;
const AFTER_PAUSE_MS = 1_500;
/** A tick that comes this late shows that the agent did not run. */
const LATE_MS = 200;

/** A time in which the agent did not run. */
export type Absence = Readonly<{ endedAt: number; ms: number }>;

type Tick = Readonly<{ ms: number; lostMs: number }>;

/**
 * Time in which the agent did not run says nothing about mysqld, which probably did not run either. Such time is found
 * in two ways. The kernel counts how long the process has waited for a processor, and a late timer also shows swapping
 * and a paused virtual machine.
 */
export class Slowdown {
  readonly #clock: Clock;
  readonly #waitedMs: () => number;
  readonly #ticks: Tick[] = [];
  #last: Readonly<{ at: number; waitedMs: number }>;
  /** How much calm time has to pass until the overload is over; 0 if there is none. */
  #overloadMs = 0;
  #pause = { ms: 0, until: 0 };
  #lastAbsence: Absence | null = null;
  /** Only a process that wants to run can lose time, so the ticks come more often once some was lost. */
  #tickMs = AGENT_BEAT_MS;
  #cancel: () => void = () => {};

  /** `waitedMs` returns the total time for which the process has waited for a processor. */
  constructor(clock: Clock, waitedMs: () => number) {
    this.#clock = clock;
    this.#waitedMs = waitedMs;
    this.#last = { at: clock.now(), waitedMs: waitedMs() };
    this.#schedule();
  }

  /**
   * The time limits that end in the killing of mysqld are multiplied by this. It never delays a failover. It is exactly 1
   * unless the host is overloaded.
   */
  get factor(): number {
    // After a pause, other timers may fire before this one.
    if (this.#clock.now() - this.#last.at > PAUSE_MS_MIN) this.#measure();
    const afterPause = this.#clock.now() < this.#pause.until ? (this.#pause.ms + AFTER_PAUSE_MS) / PAUSE_MS_MIN : 1;
    return Math.max(this.#overloadMs > 0 ? OVERLOAD_FACTOR : 1, afterPause);
  }

  /** It is the same object until the agent is late again. */
  get lastAbsence(): Absence | null {
    if (this.#clock.now() - this.#last.at > this.#tickMs + LATE_MS) this.#measure();
    return this.#lastAbsence;
  }

  stop(): void {
    this.#cancel();
  }

  #schedule(): void {
    const tick = (): void => {
      this.#measure();
      this.#schedule();
    };
    const ms = this.#tickMs;
    // Lateness is measured from the last tick, which needs a whole interval after a late one.
    this.#cancel = ms === AGENT_BEAT_MS ? atNextBeat(this.#clock, ms, tick) : this.#clock.after(ms, tick);
  }

  #measure(): void {
    const now = { at: this.#clock.now(), waitedMs: this.#waitedMs() };
    const ms = now.at - this.#last.at;
    const lostMs = Math.min(ms, Math.max(0, ms - this.#tickMs, now.waitedMs - this.#last.waitedMs));
    this.#last = now;
    if (ms > this.#tickMs + LATE_MS) this.#lastAbsence = { endedAt: now.at, ms };
    if (lostMs >= PAUSE_MS_MIN) {
      const before = now.at < this.#pause.until ? this.#pause.ms : 0;
      this.#pause = { ms: Math.min(before, WINDOW_MS) + lostMs, until: now.at + AFTER_PAUSE_MS };
    }
    // One long pause is no overload.
    this.#ticks.unshift({ ms: Math.min(ms, PAUSE_MS_MIN), lostMs: Math.min(lostMs, PAUSE_MS_MIN) });
    let [total, lost, count] = [0, 0, 0];
    for (const tick of this.#ticks) {
      if (total >= WINDOW_MS) break;
      total += tick.ms;
      lost += tick.lostMs;
      count += 1;
    }
    this.#ticks.length = count;
    const limit = this.#overloadMs > 0 ? LOST.ends : LOST.begins;
    const isOverloaded = lost / Math.max(total, WINDOW_MS) >= limit;
    this.#overloadMs = isOverloaded ? CALM_MS : Math.max(0, this.#overloadMs - ms);
    const losesTime = this.#overloadMs > 0 || lostMs > ms * LOST.ends || lost > WINDOW_MS * LOST.ends;
    this.#tickMs = losesTime ? ALERT_BEAT_MS : AGENT_BEAT_MS;
  }
}

/** Returns a clock whose timers take `factor` times as long, by the factor at the time when they would fire. */
export function stretched(clock: Clock, factor: () => number): Clock {
  return {
    now: () => clock.now(),
    wall: () => clock.wall(),
    soon: (fire) => clock.soon(fire),
    after(ms, fire) {
      const began = clock.now();
      const recheck = (): void => {
        const times = factor();
        const leftMs = began + ms * times - clock.now();
        if (times === 1 || leftMs <= 0) fire();
        else cancel = clock.after(Math.min(leftMs, ms), recheck);
      };
      let cancel = clock.after(ms, recheck);
      return () => cancel();
    },
  };
}
