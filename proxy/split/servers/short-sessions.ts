/**
 * Recognises accounts that log in for a few quick reads at a time, as PHP does. A login at a replica on another host
 * takes about ten round trips, and costs more processor time than all those reads would cost the master.
 */

import { setBounded } from '../../../base/bounded-map.ts';
import type { Clock } from '../../../base/ports.ts';

/** A session is short while it has made at most this many reads, which together took at most this long. */
export const SHORT_READS_MAX = 10;
export const SHORT_READS_MS = 50;
/** So many short sessions in a row, with at most this pause after each, suggest that the next one is short too. */
export const SHORT_SESSIONS_MIN = 5;
export const SHORT_PAUSE_MS = 5000;
const USERS_MAX = 10_000;

/** Remembers for one port how many short sessions each user name has had in a row. */
export class ShortSessions {
  readonly #clock: Clock;
  readonly #runs = new Map<string, Readonly<{ length: number; endedAt: number }>>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  runOf(user: string): number {
    const run = this.#runs.get(user);
    return run !== undefined && this.#clock.now() - run.endedAt <= SHORT_PAUSE_MS ? run.length : 0;
  }

  extendRun(user: string): void {
    setBounded(this.#runs, user, { length: this.runOf(user) + 1, endedAt: this.#clock.now() }, USERS_MAX);
  }

  breakRun(user: string): void {
    this.#runs.delete(user);
  }
}

/** Follows those reads of one session that a replica may run, wherever they do run, until the session is long. */
export class FirstReads {
  readonly #sessions: ShortSessions;
  readonly #user: string;
  #count = 0;
  #ms = 0;
  #stage: 'between reads' | 'reading' | 'long' = 'between reads';

  constructor(sessions: ShortSessions, user: string) {
    this.#sessions = sessions;
    this.#user = user;
  }

  /** `took` has to be called when the present command ends. */
  get isReading(): boolean {
    return this.#stage === 'reading';
  }

  /** Counts a read. Returns true if the session is likely to end while it is still short. */
  begin(): boolean {
    if (this.#stage === 'long') return false;
    this.#stage = 'reading';
    this.#count += 1;
    if (this.#count > SHORT_READS_MAX) this.#turnLong();
    return this.#sessions.runOf(this.#user) >= SHORT_SESSIONS_MIN;
  }

  took(ms: number): void {
    this.#stage = 'between reads';
    this.#ms += ms;
    if (this.#ms > SHORT_READS_MS) this.#turnLong();
  }

  /** A session without reads, such as a health check, says nothing about the next one. */
  end(): void {
    if (this.#stage === 'between reads' && this.#count > 0) this.#sessions.extendRun(this.#user);
    else if (this.#stage === 'reading') this.#turnLong();
  }

  #turnLong(): void {
    this.#stage = 'long';
    this.#sessions.breakRun(this.#user);
  }
}
