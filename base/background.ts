// Runs the background tasks of a process. It counts them, and knows which keep failing or hang, so that none does in silence.

import { adviceOf } from './errors.ts';
import { nextBeat } from './heartbeat.ts';
import type { Clock, Logger } from './ports.ts';
import { durationText } from './text/wording.ts';

export type TaskTotals = Readonly<{ runs: number; failures: number; ms: number }>;
export type FailingTask = Readonly<{ task: string; reason: string }>;

type TaskFacts = Readonly<{
  /** The label of its metrics. */
  name: string;
  /** Where several kinds of work share a name, the success of one must not hide that another keeps failing. */
  part?: string | undefined;
  /** One run may take any time, so the task has to notice by itself that it hangs. */
  isLong?: true | undefined;
}>;

/** Most tasks need only a name. */
export type TaskName = string | TaskFacts;

/** A task keeps failing if it has failed this often in a row, and for this long. A failover is over sooner. */
const FAILURES_MIN = 3;
const FAILING_MS_MIN = 60_000;
/** A run that takes longer counts as hanging. */
const RUN_MS_MAX = 15 * 60_000;

const NO_RUNS: TaskTotals = { runs: 0, failures: 0, ms: 0 };

/** The failures of a task since its last success. It is no longer being tried once `overAt` has passed. */
type Streak = FailingTask & Readonly<{ count: number; firstAt: number; lastAt: number; overAt: number }>;

const isLasting = ({ count, firstAt, lastAt }: Streak): boolean =>
  count >= FAILURES_MIN && lastAt - firstAt >= FAILING_MS_MIN;

const factsOf = (task: TaskName): TaskFacts => (typeof task === 'string' ? { name: task } : task);

class Tasks {
  readonly totals = new Map<string, TaskTotals>();
  readonly #clock: Clock;
  readonly #streaks = new Map<string, Streak>();
  readonly #running = new Set<Readonly<{ task: string; began: number }>>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Names each task once. */
  get failing(): readonly FailingTask[] {
    const now = this.#clock.now();
    const reasons = new Map<string, string>();
    for (const streak of this.#streaks.values())
      if (isLasting(streak) && now <= streak.overAt) reasons.set(streak.task, streak.reason);
    for (const { task, began } of this.#running)
      if (now - began > RUN_MS_MAX) reasons.set(task, `a run has not ended within ${durationText(RUN_MS_MAX)}`);
    return [...reasons].map(([task, reason]) => ({ task, reason }));
  }

  /** Watches a run until the result is disposed of. */
  running(task: TaskName): Disposable {
    const { name, isLong } = factsOf(task);
    const run = { task: name, began: this.#clock.now() };
    this.totals.getOrInsert(name, NO_RUNS);
    if (!isLong) this.#running.add(run);
    return { [Symbol.dispose]: () => void this.#running.delete(run) };
  }

  /** Counts a run that has just ended. Returns true if it is the failure with which the task begins to keep failing. */
  ran(task: TaskName, costMs: number, reason: string | null = null): boolean {
    const { name, part } = factsOf(task);
    const { runs, failures, ms } = this.totals.get(name) ?? NO_RUNS;
    this.totals.set(name, { runs: runs + 1, failures: failures + Number(reason !== null), ms: ms + costMs });
    const key = part === undefined ? name : `${name} ${part}`;
    if (reason === null) {
      this.#streaks.delete(key);
      return false;
    }
    const now = this.#clock.now();
    const last = this.#streaks.get(key);
    // Two failures show how often the task is tried. After a much longer pause, they are another matter.
    const before = last !== undefined && last.count > 1 && now - costMs > last.overAt ? undefined : last;
    const { count = 0, firstAt = now, lastAt = now } = before ?? {};
    const overAt = now + Math.max(FAILING_MS_MIN, 3 * (now - lastAt));
    const streak = { task: name, reason, count: count + 1, firstAt, lastAt: now, overAt };
    this.#streaks.set(key, streak);
    return isLasting(streak) && (before === undefined || !isLasting(before));
  }
}

/** A process has one clock, also in the simulator. */
const ofProcess = new WeakMap<Clock, Tasks>();

export const tasksOf = (clock: Clock): Tasks => ofProcess.getOrInsertComputed(clock, () => new Tasks(clock));

export type TaskHost = Readonly<{ clock: Clock; log: Logger }>;

/** Runs `work` once as a run of `task`. Returns why it failed, or null. */
export async function runTask({ clock, log }: TaskHost, task: TaskName, work: () => unknown): Promise<string | null> {
  const tasks = tasksOf(clock);
  const began = clock.now();
  using _run = tasks.running(task);
  const reason = await Promise.try(work).then(() => null, adviceOf);
  const keepsFailing = tasks.ran(task, clock.now() - began, reason);
  if (keepsFailing) log.event('node', 'a background task keeps failing', { task: factsOf(task).name, reason });
  else if (reason !== null) log.debug('a background task failed', { task: factsOf(task).name, reason });
  return reason;
}

/** Runs `work` at once, and then at each beat of `everyMs` at which it has ended, until `signal` fires. */
export async function repeatTask(
  host: TaskHost,
  task: TaskName,
  everyMs: number,
  work: () => unknown,
  signal?: AbortSignal,
): Promise<void> {
  while (!signal?.aborted) {
    await runTask(host, task, work);
    await nextBeat(host.clock, everyMs, signal).catch(() => {});
  }
}
