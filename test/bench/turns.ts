// Decides what is measured next, and what is measured again.

import { LATENCY_MS_MAX } from './chart.ts';
import { type Plan, type Results, type Run, sameRun, samplesOf, type Task } from './matrix.ts';
import { isOurBuild, RUNS_PER_IDLE } from './plans.ts';
import { STOLEN_SHARE_MAX } from './stolen-time.ts';

/** In its turn a rig is started, measured and removed. It has the machine to itself meanwhile. */
export type Turn = Readonly<{ rig: string; round: number }>;

/** One slow point of the chart may be chance, so a rig is spared the higher rates only after this many. */
const OVERLOADED_POINTS_MAX = 2;

/** Returns the turns that lack a sample. A machine's speed drifts, so every second round has the opposite order. */
export function turnsLeft(results: Results): readonly Turn[] {
  const { rigs, rounds } = results.plan;
  return Array.from({ length: rounds }, (_, i) => (i % 2 === 0 ? rigs : rigs.toReversed()))
    .flatMap((order, i) => order.map((rig) => ({ rig, round: i + 1 })))
    .filter((turn) => tasksLeft(results, turn).length > 0);
}

/** Returns the tasks of a turn that lack a sample. The write gaps come last, because they restart mysqlds. */
export function tasksLeft(results: Results, { rig, round }: Turn): readonly Task[] {
  const { plan } = results;
  const runs = rig === 'release' ? plan.releaseRuns : plan.runs;
  const [rows, curve] = [runs.filter((run) => !run.curve), runs.filter((run) => run.curve)];
  const sampleOf = (task: Task) => samplesOf(results, rig, task).find((sample) => sample.round === round);
  const overloaded = curve.filter((run) => (sampleOf(run)?.cell?.result.latencyMs.avg ?? 0) > LATENCY_MS_MAX);
  const isOnChart = (point: Run): boolean =>
    overloaded.filter((run) => run.rate! < point.rate! && sameRun({ ...run, rate: point.rate! }, point)).length <
    OVERLOADED_POINTS_MAX;
  const tasks: readonly Task[] = ['idle', ...rows, 'backlog', ...curve.filter(isOnChart), 'gaps'];
  return tasks.filter((task) => (typeof task !== 'string' || plan[task].includes(rig)) && sampleOf(task) === undefined);
}

/** Estimates in seconds: starting and loading a set-up, what a run takes beyond its own time, and the faults. */
const [UP_SECONDS, RUN_EXTRA_SECONDS, GAPS_SECONDS] = [40, 1, 22];
/** Writing a backlog and working it off takes about as long as this many runs. */
const RUNS_PER_BACKLOG = 4;

function secondsOfTask({ seconds }: Plan, task: Task): number {
  if (task === 'idle') return RUNS_PER_IDLE * seconds;
  if (task === 'gaps') return GAPS_SECONDS;
  return task === 'backlog' ? RUNS_PER_BACKLOG * seconds : seconds + RUN_EXTRA_SECONDS;
}

/** How long a turn is expected to take, without repeats and if its rig stays on the chart. */
export function secondsOfTurn(results: Results, turn: Turn): number {
  const { plan } = results;
  const toStart = UP_SECONDS + (isOurBuild(turn.rig) ? plan.warmUpSeconds : 0);
  return tasksLeft(results, turn).reduce((sum, task) => sum + secondsOfTask(plan, task), toStart);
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
