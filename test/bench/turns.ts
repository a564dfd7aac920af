// Decides what is measured next, and what is measured again.

import { LATENCY_MS_MAX } from './chart.ts';
import { type Plan, type Results, roundsOf, sameRun, samplesOf, type Task } from './matrix.ts';
import { RUNS_PER_IDLE } from './plans.ts';
import { STOLEN_SHARE_MAX } from './stolen-time.ts';

/** One round of one task, with the rigs in the order in which they are measured. */
export type Turn = Readonly<{ task: Task; round: number; rigs: readonly string[] }>;

/**
 * Returns the turns that lack a sample. The rounds of a task follow each other, because a machine's speed drifts, and
 * each begins with another rig. The write gaps come last, because they restart mysqlds.
 */
export function turnsLeft(results: Results): readonly Turn[] {
  const { runs, rounds } = results.plan;
  const [rows, curve] = [runs.filter((run) => !run.curve), runs.filter((run) => run.curve)];
  const tasks: readonly Task[] = ['idle', ...rows, 'backlog', ...curve, 'gaps'];
  return tasks
    .flatMap((task, place) => {
      const rigs = rigsFor(results, task);
      const rotated = (by: number): string[] => rigs.map((_, i) => rigs[(i + by) % rigs.length]!);
      return Array.from({ length: rounds }, (_, i) => ({ task, round: i + 1, rigs: rotated(place + i) }));
    })
    .filter(({ task, round, rigs }) =>
      rigs.some((rig) => !samplesOf(results, rig, task).some((sample) => sample.round === round)),
    );
}

/** A rig whose line has left the chart in most rounds is not measured at the higher rates. */
function rigsFor(results: Results, task: Task): readonly string[] {
  const { plan } = results;
  if (typeof task === 'string') return plan[task];
  const lower = plan.runs.filter(
    (run) => run.curve && run.rate! < task.rate! && sameRun({ ...run, rate: task.rate! }, task),
  );
  const isOverloaded = (meanMs: readonly number[] = []): boolean =>
    meanMs.filter((ms) => ms > LATENCY_MS_MAX).length > plan.rounds / 2;
  return plan.rigs.filter((rig) => !lower.some((run) => isOverloaded(roundsOf(results, rig, run)?.meanMs)));
}

/** Estimates in seconds: starting and loading the set-ups, what a run takes beyond its own time, and the faults. */
const [UP_SECONDS, RUN_EXTRA_SECONDS, GAPS_SECONDS] = [35, 1, 22];
/** Writing a backlog and working it off takes about as long as this many runs. */
const RUNS_PER_BACKLOG = 4;

export const secondsToStart = ({ warmUpSeconds }: Plan): number => UP_SECONDS + warmUpSeconds;

export function secondsOfTurn({ seconds }: Plan, { task, rigs }: Turn): number {
  if (task === 'idle') return RUNS_PER_IDLE * seconds;
  if (task === 'gaps') return rigs.length * GAPS_SECONDS;
  return rigs.length * (task === 'backlog' ? RUNS_PER_BACKLOG * seconds : seconds + RUN_EXTRA_SECONDS);
}

/** How long the rest of a plan is expected to take, without repeats and if no rig leaves the chart. */
export function expectedSeconds(results: Results): number {
  const times = turnsLeft(results).map((turn) => secondsOfTurn(results.plan, turn));
  return times.length === 0 ? 0 : times.reduce((sum, each) => sum + each, secondsToStart(results.plan));
}

const ATTEMPTS_MAX = 3;

/** Repeats the measurements that the hypervisor disturbed, until the time for repeats is used up. */
export class Repeats {
  #msLeft: number;

  constructor(seconds: number) {
    this.#msLeft = seconds * 1000;
  }

  /** Returns the least disturbed attempt. One that failed gives null, and is repeated even if the time is used up. */
  async best<T extends Readonly<{ stolen: number }>>(attempt: () => Promise<T | null>): Promise<T | null> {
    let best = await attempt();
    for (let made = 1; made < ATTEMPTS_MAX; made += 1) {
      if (best !== null && (best.stolen <= STOLEN_SHARE_MAX || this.#msLeft <= 0)) break;
      const began = performance.now();
      const next = await attempt();
      this.#msLeft -= performance.now() - began;
      if (best === null || (next !== null && next.stolen < best.stolen)) best = next;
    }
    return best;
  }
}
