// `npm run bench:size` measures an empty cluster and the reference database, and exits with 1 if a limit is missed.

import { parseArgs } from 'node:util';
import { reasonOf } from '../../../base/errors.ts';
import { referenceCluster } from '../../support/reference/copies.ts';
import { SIZES, type Size } from '../../support/reference/shape.ts';
import { setup } from '../../support/run/build.ts';
import { known } from '../flags.ts';
import { whenInterrupted } from '../interrupt.ts';
import { commitNow } from '../machine.ts';
import { STEPS } from './steps.ts';
import { Subject } from './subject.ts';
import { type Figures, judge } from './targets.ts';

const ALL_STEPS = Object.keys(STEPS) as (keyof typeof STEPS)[];

const { values: flags } = parseArgs({
  options: {
    sizes: { type: 'string', default: 'empty,usual,large' },
    steps: { type: 'string', default: ALL_STEPS.join() },
  },
});
const sizes = known('sizes', flags.sizes.split(','), Object.keys(SIZES) as Size[]);
const steps = known('steps', flags.steps.split(','), ALL_STEPS);
const failed: string[] = [];

async function measure(size: Size): Promise<Figures> {
  await using cluster = await referenceCluster(size);
  whenInterrupted(() => cluster.destroy());
  const subject = new Subject(cluster, size);
  await subject.run('cluster', 'start', '--detach');
  await subject.run('config', 'set', 'check.enabled=false');
  const figures: Figures = {};
  for (const step of ALL_STEPS.filter((name) => steps.includes(name))) {
    console.log(`${new Date().toISOString().slice(11, 19)} ${size}: ${step}`);
    try {
      const found = await STEPS[step](subject);
      console.log(`  ${JSON.stringify(found)}`);
      Object.assign(figures, found);
    } catch (error) {
      console.log(`  The step has failed: ${reasonOf(error)}`);
      failed.push(`${step} at the ${size} size`);
      await subject.closePools();
    }
  }
  await subject.closePools();
  return figures;
}

setup();
const results = new Map<Size, Figures>();
for (const size of sizes) results.set(size, await measure(size));
const { table, missed } = judge(results);
console.log(`\n${commitNow()}\n\n${table}\n`);
for (const label of missed) console.log(`Missed: ${label}`);
for (const step of failed) console.log(`Failed: ${step}`);
process.exit(missed.length + failed.length === 0 ? 0 : 1);
