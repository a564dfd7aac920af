/**
 * What a change is worth: two clusters under the same load at the same time, so that what the machine does meanwhile happens to both.
 * One after the other, two runs of the same build have differed by half.
 */
import { readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { measureCell } from './cell.ts';
import { known, positive, positives } from './flags.ts';
import { type Cell, median } from './matrix.ts';
import { startOurs } from './rigs/ours.ts';
import type { RunningRig } from './rigs/rig.ts';
import { prepare, WORKLOADS } from './sysbench.ts';

const USAGE = `usage: node bench/pair.ts [options]

This checkout with its defaults, and beside it another cluster. Without options that is the same, which shows the noise.

  --checkout DIR     the other one is built from there (after npm ci)
  --settings FILE    the other one has these tables in its configuration
  --workloads W,…    of ${WORKLOADS.join(', ')} (default oltp_insert)
  --threads N,…  --rounds N  --seconds N    (default 16, 3, 5)`;

/** Not measured: V8 compiles what is hot. */
const WARM_UP = { threads: 16, seconds: 10 };
const PROCESSES = ['mysqld master', 'mysqld replicas', 'binlogsvr master', 'binlogsvr replicas'];

const { values: flags } = parseArgs({
  options: {
    checkout: { type: 'string' },
    settings: { type: 'string' },
    workloads: { type: 'string', default: 'oltp_insert' },
    threads: { type: 'string', default: '16' },
    rounds: { type: 'string', default: '3' },
    seconds: { type: 'string', default: '5' },
    help: { type: 'boolean', default: false },
  },
});
if (flags.help) {
  console.log(USAGE);
  process.exit(0);
}
const workloads = known('workloads', flags.workloads.split(','), WORKLOADS);
const counts = positives('threads', flags.threads);
const [rounds, seconds] = [positive('rounds', flags.rounds), positive('seconds', flags.seconds)];
const otherwise = {
  ...(flags.checkout === undefined ? {} : { program: resolve(flags.checkout, 'bin', 'phxsql.js') }),
  ...(flags.settings === undefined ? {} : { config: readFileSync(flags.settings, 'utf8') }),
};

const rigs: RunningRig[] = [];
try {
  for (const options of [otherwise, {}]) rigs.push(await startOurs(options));
  await Promise.all(rigs.map(({ endpoint }) => prepare(endpoint)));
  await Promise.all(rigs.map((rig) => measureCell(rig, 'oltp_insert', WARM_UP.threads, WARM_UP.seconds)));
  console.log(`the other cluster over this one: median (least–most) of ${rounds} rounds`);
  for (const workload of workloads) {
    for (const threads of counts) {
      const pairs: Cell[][] = [];
      for (let round = 0; round < rounds; round += 1) {
        pairs.push(await Promise.all(rigs.map((rig) => measureCell(rig, workload, threads, seconds))));
      }
      console.log(`${workload}, ${threads} threads`);
      compare('transactions/s', pairs, ({ result }) => result.tps);
      for (const name of PROCESSES) {
        compare(`CPU per transaction, ${name}`, pairs, ({ cpu, result }) => (cpu[name] ?? 0) / result.transactions);
      }
    }
  }
} finally {
  await Promise.all(rigs.map((rig) => rig.down()));
}
process.exit(0);

function compare(what: string, pairs: readonly (readonly Cell[])[], figure: (cell: Cell) => number): void {
  const ratios = pairs.map(([other, own]) => figure(other as Cell) / figure(own as Cell));
  const [middle, least, most] = [median(ratios), Math.min(...ratios), Math.max(...ratios)].map((n) => n.toFixed(2));
  console.log(`  ${what.padEnd(42)}${middle} (${least}–${most})`);
}
