import { JUMBO_MTU } from './hosts/links.ts';
import { Network } from './hosts/network.ts';
import { type Figures, type Plan, type Sample, type Task, titleOfRoundTrip, titleOfRun } from './matrix.ts';
import { burn, handicapOf, watchNeighbours } from './neighbours.ts';
import { OWN_ROLES, totalOf } from './proc-usage.ts';
import { SetUp } from './set-up.ts';
import { SlowFsync } from './slow-fsync.ts';
import { percent, watchStolenTime } from './stolen-time.ts';
import type { Repeats, Turn } from './turns.ts';

/** Keeps the set-ups of one plan running side by side, and measures them in turns. */
export class Runner implements AsyncDisposable {
  readonly #plan: Plan;
  readonly #repeats: Repeats;
  readonly #running = new AsyncDisposableStack();
  /** A set-up that did not start, or did not recover from a failure, is not among these. */
  readonly #setUps = new Map<string, SetUp>();
  /** What each set-up used when it last had no clients. */
  readonly #restingCores = new Map<string, number>();

  constructor(plan: Plan, repeats: Repeats) {
    this.#plan = plan;
    this.#repeats = repeats;
  }

  /** All start at once, so that builds which are compared have the same age. */
  async start(): Promise<void> {
    const plan = this.#plan;
    console.log(`${elapsed()} Starting and warming up ${plan.rigs.join(', ')}.`);
    for (const [i, name] of plan.rigs.entries()) {
      const network = this.#running.use(await Network.start(plan.network, JUMBO_MTU, i));
      const disk = this.#running.use(
        plan.runs.some((run) => run.slowFsync) ? new SlowFsync(network.hosts[0].dir) : null,
      );
      this.#setUps.set(name, this.#running.use(new SetUp(name, plan, network, disk)));
    }
    await Promise.all(
      [...this.#setUps.values()].map((setUp) => setUp.start().catch((error) => this.#giveUp(setUp, error))),
    );
  }

  /** Returns the samples that could be taken. Idle set-ups are measured at the same time, and all others one by one. */
  async take(turn: Turn): Promise<readonly Sample[]> {
    const { task, round, rigs } = turn;
    const title = typeof task === 'string' ? task : `${titleOfRoundTrip(this.#plan, task.rttMs)}, ${titleOfRun(task)}`;
    console.log(`${elapsed()} ${title}, round ${round}`);
    const samples: Sample[] = [];
    for (const together of task === 'idle' ? [rigs] : rigs.map((rig) => [rig])) {
      samples.push(...((await this.#repeats.best(() => this.#attempt({ ...turn, rigs: together })))?.samples ?? []));
    }
    return samples;
  }

  async #attempt({ task, round, rigs }: Turn): Promise<Readonly<{ stolen: number; samples: Sample[] }> | null> {
    const setUps = rigs.flatMap((rig) => this.#setUps.get(rig) ?? []);
    try {
      for (const setUp of setUps) await setUp.prepareFor(task);
      const stolenShare = watchStolenTime();
      const figures = await Promise.all(setUps.map((setUp) => this.#measure(setUp, task)));
      const stolen = stolenShare();
      const samples = setUps.map(({ name }, i) => ({ rig: name, task, round, stolen, ...figures[i] }));
      for (const sample of samples) console.log(`  ${sample.rig} (${percent(stolen)} stolen): ${describe(sample)}`);
      return { stolen, samples };
    } catch (error) {
      console.error(`  The measurement of ${rigs.join(', ')} failed: ${error}`);
      // The process that has ended may also be a neighbour's.
      for (const setUp of this.#setUps.values()) await setUp.refresh().catch((cause) => this.#giveUp(setUp, cause));
      return null;
    }
  }

  async #measure(setUp: SetUp, task: Task): Promise<Figures> {
    if (typeof task === 'string') return setUp.measure(task);
    const neighbours = watchNeighbours([...this.#setUps.values()].filter((other) => other !== setUp));
    const handicap = handicapOf(setUp.name, this.#restingCores);
    using _burning = handicap > 0 ? burn(handicap) : null;
    const figures = await setUp.measure(task);
    const resting = neighbours();
    for (const [name, cores] of Object.entries(resting)) this.#restingCores.set(name, cores);
    return { ...figures, neighbourCores: totalOf(resting) + handicap };
  }

  #giveUp({ name }: SetUp, error: unknown): void {
    console.error(`The run goes on without ${name}:`, error);
    this.#setUps.delete(name);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#running.disposeAsync();
  }
}

const elapsed = (): string => `[${Math.round(process.uptime())} s]`;

function describe({ cell, idleCores, backlogTps, gapsMs }: Figures): string {
  if (idleCores !== undefined) return `CPU ms a second: ${listed(withTotals(idleCores), 1000, 1)}`;
  if (backlogTps !== undefined) return `${backlogTps} inserts a second`;
  if (gapsMs !== undefined) return `ms without a write: ${listed(gapsMs, 1, 0)}`;
  if (cell === undefined) return 'This set-up has no such figure.';
  const { tps, latencyMs, transactions } = cell.result;
  return [
    `${tps.toFixed(0)} tps, mean ${latencyMs.avg} ms, p99 ${latencyMs.p99} ms, replicas ${cell.catchUpMs} ms behind`,
    `CPU µs each: ${listed(withTotals(cell.cpu), 1e6 / transactions, 0)}`,
    ...(cell.delayedSyncs === undefined
      ? []
      : [`delayed syncs each: ${listed(cell.delayedSyncs, 1 / transactions, 2)}`]),
  ].join('\n      ');
}

const withTotals = (cpu: Readonly<Record<string, number>>): Record<string, number> => ({
  all: totalOf(cpu),
  'without mysqld': totalOf(cpu, OWN_ROLES),
  ...Object.fromEntries(Object.entries(cpu).sort()),
});

const listed = (values: Readonly<Record<string, number>>, factor: number, digits: number): string =>
  Object.entries(values)
    .map(([name, value]) => [name, (value * factor).toFixed(digits)] as const)
    .filter(([, shown]) => Number(shown) > 0)
    .map((pair) => pair.join(' '))
    .join(', ');
