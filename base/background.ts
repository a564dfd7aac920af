// Runs the background tasks of a process. It counts them, and knows which keep failing, so that none fails in silence.

import { adviceOf } from './errors.ts';
import { nextBeat } from './heartbeat.ts';
import type { Clock, Logger } from './ports.ts';

export type TaskTotals = Readonly<{ runs: number; failures: number; ms: number }>;
export type FailingTask = Readonly<{ task: string; reason: string }>;

/** A task keeps failing if it has failed this often in a row, and for this long. A failover is over sooner. */
const FAILURES_MIN = 3;
const FAILING_MS_MIN = 60_000;

/** The failures of a task since its last success. It is no longer being tried once `overAt` has passed. */
type Streak = Readonly<{ count: number; firstAt: number; lastAt: number; overAt: number; reason: string }>;

const isLasting = ({ count, firstAt, lastAt }: Streak): boolean =>
  count >= FAILURES_MIN && lastAt - firstAt >= FAILING_MS_MIN;

class Tasks {
  readonly totals = new Map<string, TaskTotals>();
  readonly #clock: Clock;
  readonly #streaks = new Map<string, Streak>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get failing(): readonly FailingTask[] {
    const now = this.#clock.now();
    return [...this.#streaks]
      .filter(([, streak]) => isLasting(streak) && now <= streak.overAt)
      .map(([task, { reason }]) => ({ task, reason }));
  }

  /** Counts a run that has just ended. Returns true if it is the failure with which the task begins to keep failing. */
  ran(task: string, costMs: number, reason: string | null = null): boolean {
    const { runs = 0, failures = 0, ms = 0 } = this.totals.get(task) ?? {};
    this.totals.set(task, { runs: runs + 1, failures: failures + Number(reason !== null), ms: ms + costMs });
    if (reason === null) {
      this.#streaks.delete(task);
      return false;
    }
    const now = this.#clock.now();
    const before = this.#streaks.get(task);
    const { count = 0, firstAt = now, lastAt = now } = before ?? {};
    const overAt = now + Math.max(FAILING_MS_MIN, 3 * (now - lastAt));
    const streak = { count: count + 1, firstAt, lastAt: now, overAt, reason };
    this.#streaks.set(task, streak);
    return isLasting(streak) && (before === undefined || !isLasting(before));
  }
}

/** A process has one clock, also in the simulator. */
const ofProcess = new WeakMap<Clock, Tasks>();

export const tasksOf = (clock: Clock): Tasks => ofProcess.getOrInsertComputed(clock, () => new Tasks(clock));

type Host = Readonly<{ clock: Clock; log: Logger }>;

/** Runs `work` once as a run of `task`, which is the label of its metrics. Returns why it failed, or null. */
export async function runTask({ clock, log }: Host, task: string, work: () => unknown): Promise<string | null> {
  const began = clock.now();
  const reason = await Promise.try(work).then(() => null, adviceOf);
  const keepsFailing = tasksOf(clock).ran(task, clock.now() - began, reason);
  if (keepsFailing) log.event('node', 'a background task keeps failing', { task, reason });
  else if (reason !== null) log.debug('a background task failed', { task, reason });
  return reason;
}

/** Runs `work` at once, and then at each beat of `everyMs` at which it has ended, until `signal` fires. */
export async function repeatTask(
  host: Host,
  task: string,
  everyMs: number,
  work: () => unknown,
  signal?: AbortSignal,
): Promise<void> {
  while (!signal?.aborted) {
    await runTask(host, task, work);
    await nextBeat(host.clock, everyMs, signal).catch(() => {});
  }
}
