// Measures one set-up in one round.

import { JUMBO_MTU } from './hosts/links.ts';
import { Network } from './hosts/network.ts';
import { type Figures, type Results, type Sample, type Task, titleOfRoundTrip, titleOfRun } from './matrix.ts';
import { OWN_ROLES, totalOf } from './proc-usage.ts';
import { SetUp } from './set-up.ts';
import { SlowFsync } from './slow-fsync.ts';
import { percent, watchStolenTime } from './stolen-time.ts';
import { type Repeats, type Turn, tasksLeft } from './turns.ts';

/** Yields the results so far after each sample. Throws if the set-up does not start, or does not recover from a failure. */
export async function* takeTurn(before: Results, turn: Turn, repeats: Repeats): AsyncGenerator<Results> {
  const { plan } = before;
  console.log(`${elapsed()} Round ${turn.round} of ${turn.rig} begins.`);
  await using network = await Network.start(plan.network, JUMBO_MTU);
  using disk = plan.runs.some((run) => run.slowFsync) ? new SlowFsync(network.hosts[0].dir) : null;
  await using setUp = new SetUp(turn.rig, plan, network, disk);
  await setUp.start();
  let results = before;
  for (const task of tasksLeft(before, turn)) {
    // The set-up may have left the chart meanwhile.
    if (!tasksLeft(results, turn).includes(task)) continue;
    const title = typeof task === 'string' ? task : `${titleOfRoundTrip(plan, task.rttMs)}, ${titleOfRun(task)}`;
    console.log(`${elapsed()} ${title}`);
    const sample = await repeats.best(() => attempt(setUp, turn, task));
    if (sample === null) continue;
    results = { ...results, samples: [...results.samples, sample] };
    yield results;
  }
}

async function attempt(setUp: SetUp, turn: Turn, task: Task): Promise<Sample | null> {
  try {
    await setUp.prepareFor(task);
    const stolenShare = watchStolenTime();
    const sample = { ...turn, task, ...(await setUp.measure(task)), stolen: stolenShare() };
    console.log(`  ${turn.rig} (${percent(sample.stolen)} stolen): ${describe(sample)}`);
    return sample;
  } catch (error) {
    console.error(`  The measurement of ${turn.rig} failed: ${error}`);
    await setUp.refresh();
    return null;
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
