// Writes results into the repository, for `npm run bench -- --report`.

import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { latencyChart } from './chart.ts';
import { refuse } from './flags.ts';
import { median, type Results, roundsOf, sameRun, titleOfRoundTrip } from './matrix.ts';
import { report, shortReport } from './report.ts';
import { rigNamed } from './rigs/all.ts';

/** The lines of docs/PERFORMANCE.md between which `writeIntoPage` puts its tables. */
const [BEGIN, END] = ['<!-- npm run bench -- --report writes from here -->', '<!-- to here -->'];

/** Keeps every run in NAME.json, and the whole report in NAME.md. */
export function writeResults(results: Results, dir: string, name: string): void {
  mkdirSync(dir, { recursive: true });
  writeFileSync(join(dir, `${name}.json`), `${JSON.stringify(results)}\n`);
  writeFileSync(join(dir, `${name}.md`), `# PhxSQL beside its peers\n\n${report(results)}\n`);
}

/** Replaces the measured tables of PERFORMANCE.md in the folder `docs`. */
export function writeIntoPage(results: Results, docs: string): void {
  const file = join(docs, 'PERFORMANCE.md');
  const page = readFileSync(file, 'utf8');
  const [from, to] = [page.indexOf(BEGIN), page.indexOf(END)];
  if (from < 0 || to < from) throw new Error(`${file} lacks the lines ${BEGIN} and ${END}.`);
  writeFileSync(file, `${page.slice(0, from)}${BEGIN}\n\n${shortReport(results)}\n\n${page.slice(to)}`);
}

/** Draws the first run with a rate, and all that differ from it only in their rate, into latency.svg. */
export function writeChart(results: Results, dir: string): void {
  const { plan } = results;
  const first = plan.runs.find(({ rate }) => rate !== undefined) ?? refuse('A chart needs runs with a rate.');
  const runs = plan.runs.filter((run) => sameRun({ ...run, rate: 0 }, { ...first, rate: 0 }));
  const series = plan.rigs.map((rig) => ({
    name: rigNamed(rig).title,
    points: runs.flatMap((run) => {
      const rounds = roundsOf(results, rig, run);
      return rounds === null ? [] : [{ rate: run.rate!, meanMs: median(rounds.meanMs), p99Ms: median(rounds.p99Ms) }];
    }),
  }));
  const title = `Latency of ${first.workload} against offered load (round trip: ${titleOfRoundTrip(plan, first.rttMs)})`;
  writeFileSync(join(dir, 'latency.svg'), latencyChart(title, series));
}
