// `npm run bench:recovery` measures how long faults stop writes, and what slow links cost.

import { join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { reasonOf } from '../../../base/errors.ts';
import { BIN } from '../../support/cluster.ts';
import { known, positive, refuse } from '../flags.ts';
import { networkObstacle } from '../hosts/network.ts';
import { median } from '../matrix.ts';
import { programIn } from '../rigs/other-builds.ts';
import { NEAR, ROWS, type Row, SCHEMA } from './rows.ts';
import { Sites } from './sites.ts';

const USAGE = `usage: npm run bench:recovery -- [--rows ROW,…] [--runs N] [--checkout DIR] [--logs DIR]

  --runs N        Measures each row N times (default 5).
  --checkout DIR  Measures the build in another checkout.
  --logs DIR      Keeps the nodes' logs there.

rows:
${ROWS.map(({ name, title }) => `  ${name.padEnd(18)}${title}`).join('\n')}`;
/** The rows with a CPU limit stand for containers, in which this is what the default does. */
const AS_IN_THE_IMAGE = '[server]\ncpu_priority = "lower"\n';
const NO_RESULT = Number.POSITIVE_INFINITY;

const names = ROWS.map(({ name }) => name);
const { values: flags } = parseArgs({
  options: {
    rows: { type: 'string', default: names.join(',') },
    runs: { type: 'string', default: '5' },
    checkout: { type: 'string' },
    logs: { type: 'string' },
    help: { type: 'boolean' },
  },
});
if (flags.help) {
  console.log(USAGE);
  process.exit(0);
}
const rows = known('rows', flags.rows.split(','), names).map((name) => ROWS[names.indexOf(name)]!);
const runs = positive('runs', flags.runs);
const program = flags.checkout === undefined ? BIN : programIn(resolve(flags.checkout));
const obstacle = networkObstacle();
if (obstacle !== null) refuse(`The benchmark cannot run here: ${obstacle}.`);

const results = new Map<Row, number[]>(rows.map((row) => [row, []]));
const pending = rows.flatMap((row) => Array<Row>(runs).fill(row));
for (let cluster = 1; pending.length > 0; cluster += 1) await measureOnCluster(cluster);

console.log('\n| situation | must | median | runs | |\n|---|---|---|---|---|');
for (const [row, values] of results) {
  const cells = [row.title, `${row.limit} ${row.unit}`, figure(median(values)), values.map(figure).join(', ')];
  console.log(`| ${cells.join(' | ')} | ${isMet(row, values) ? 'met' : 'MISSED'} |`);
}
process.exit([...results].every(([row, values]) => isMet(row, values)) ? 0 : 1);

/** The runs share a cluster, because the limits hold whatever happened before. A run without a result ends it. */
async function measureOnCluster(cluster: number): Promise<void> {
  const logs = flags.logs === undefined ? undefined : join(flags.logs, `cluster-${cluster}`);
  await using sites = await Sites.start({
    program,
    settings: flags.checkout === undefined ? AS_IN_THE_IMAGE : '',
    logs,
  });
  const { master } = await sites.roles();
  for (const statement of SCHEMA) await sites.run(master.rw, statement);
  for (let row = pending.shift(); row !== undefined; row = pending.shift()) {
    const values = results.get(row)!;
    const run = `${new Date().toISOString().slice(11, 19)} ${row.name}, run ${values.length + 1}`;
    try {
      await sites.network.shape(NEAR);
      await sites.cluster.converged();
      const { value, detail } = await row.measure(sites);
      values.push(value);
      console.log(`${run}: ${figure(value)} ${row.unit} (${detail})`);
    } catch (error) {
      values.push(NO_RESULT);
      console.log(`${run} has no result: ${reasonOf(error)}`);
      return;
    }
  }
}

function isMet({ limit }: Row, values: readonly number[]): boolean {
  return !values.includes(NO_RESULT) && median(values) <= limit;
}

function figure(value: number): string {
  return value === NO_RESULT ? 'none' : value.toFixed(2);
}
