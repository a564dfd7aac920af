import { setTimeout as pause } from 'node:timers/promises';
import { median } from './matrix.ts';
import { ownPssMiB, usageOf } from './proc-usage.ts';
import type { RunningRig } from './rigs/rig.ts';
import { percent, watchStolenTime } from './stolen-time.ts';
import { intervalRates, prepare } from './sysbench.ts';
import { table } from './table.ts';

/** How often the lag is sampled in each interval. */
const LAG_SAMPLES = 12;

/**
 * Runs oltp_insert without a pause and prints a line after each interval. The lag is how long the slower replica
 * needs to execute what the master had executed when the sample began.
 */
export async function soak(rig: RunningRig, threads: number, intervals: number, seconds: number): Promise<void> {
  await prepare(rig.endpoint);
  await rig.catchUp();
  const row = table(
    'after s',
    'inserts/s',
    'lag ms: median',
    'most',
    "PSS MiB: ours on the master's node",
    'on both others',
    'three mysqlds',
    'stolen',
  );
  const lags: number[] = [];
  let over = false;
  const sample = async (): Promise<void> => {
    while (!over) {
      lags.push(await rig.catchUp());
      await pause((seconds * 1000) / LAG_SAMPLES);
    }
  };
  const print = async (): Promise<void> => {
    // One second more, because sysbench does not report an interval that ends together with the run.
    const rates = intervalRates(rig.endpoint, 'oltp_insert', threads, intervals * seconds + 1, seconds);
    const stolenShare = watchStolenTime();
    for await (const { second, tps } of rates) {
      const pss = Object.fromEntries(usageOf(await rig.processes()).pss);
      const mysqlds = (pss['mysqld master'] ?? 0) + (pss['mysqld replicas'] ?? 0);
      const seen = lags.splice(0);
      const lag = seen.length === 0 ? ['none came back', ''] : [median(seen), Math.max(...seen)];
      const memory = [ownPssMiB(pss, 'master'), ownPssMiB(pss, 'replicas'), mysqlds].map(Math.round);
      row(second, Math.round(tps), ...lag, ...memory, percent(stolenShare()));
    }
  };
  await Promise.all([
    sample(),
    print().finally(() => {
      over = true;
    }),
  ]);
}
