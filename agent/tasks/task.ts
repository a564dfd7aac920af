// What a background task of the agent is, and the schedule that most of them have.

import type { Clock } from '../../base/ports.ts';
import type { Trouble } from '../../mysqld/troubles.ts';

export type Work = (() => Promise<void>) & Readonly<{ part?: string }>;

/** Names one of several kinds of work that a task does by turns, so that its failures are counted separately. */
export const asPart = (part: string, work: Work): Work => Object.assign(work, { part });

export type Task = Readonly<{
  /** Returns the work that is due now, or null. The caller starts the work that it gets. */
  due(): Work | null;
  /** What the status should show. */
  troubles?: readonly Trouble[];
  /** These become troubles of the kind 'other'. Empty texts are left out. */
  warnings?: readonly string[];
}>;

/** A task, and how the runner treats it. */
export type Duty = Readonly<{
  /** The label of its metrics. */
  name: string;
  task: Task;
  /** A costly task runs less often, but at least this often. Without this, it runs whenever it is due. */
  slowestMs?: number;
  /** The other tasks do not wait for one that has its own connection. */
  hasOwnConnection?: true;
  /** A run may take any time. */
  isLong?: true;
}>;

/** Says when periodic work is due. The first time it is due at once, and the interval counts from each start. */
export class Interval {
  readonly #clock: Clock;
  readonly #ms: number;
  #dueAt = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock, ms: number) {
    this.#clock = clock;
    this.#ms = ms;
  }

  /** Returns `work` if it is due, and then begins the next interval. */
  due(work: Work): Work | null {
    if (this.#clock.now() < this.#dueAt) return null;
    this.nextIn(this.#ms);
    return work;
  }

  nextIn(ms: number): void {
    this.#dueAt = this.#clock.now() + ms;
  }
}
