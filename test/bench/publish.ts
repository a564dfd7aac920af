// Writes results into the repository, for `npm run bench -- --report`.

import { mkdirSync, writeFileSync } from 'node:fs';
import { format, join } from 'node:path';
import { latencyChart } from './chart.ts';
import { refuse } from './flags.ts';
import { replaceInPage } from './markdown.ts';
import { median, type Results, roundsOf, sameRun, type Task, titleOfRoundTrip } from './matrix.ts';
import { report, shortReport } from './report.ts';
import { rigNamed } from './rigs/all.ts';

/**
 * Keeps every sample in NAME.json, and the whole report in NAME.md. The chart and the tables of the default run also go
 * into the docs of the checkout at `root`. With `out`, everything goes into that folder, and the page stays as it is.
 */
export function publish(results: Results, name: string, root: string, out?: string): void {
  const [dir, docs] = [out ?? join(root, 'test', 'bench', 'results'), out ?? join(root, 'docs')];
  const write = (page: string, text: string): void =>
    writeFileSync(format({ dir, name: page, ext: 'md' }), `# PhxSQL beside its peers\n\n${text}\n`);
  mkdirSync(dir, { recursive: true });
  writeFileSync(join(dir, `${name}.json`), `${JSON.stringify(results)}\n`);
  write(name, report(name === 'rows' ? rowsOf(results) : results));
  const withPeers = name === 'rows' ? withoutRelease(results) : results;
  const curve = curveOf(withPeers);
  if (['rows', 'curve'].includes(name) && curve.samples.length > 0) {
    write('curve', report(curve));
    writeChart(curve, docs);
  }
  if (name === 'rows' && out === undefined) writeIntoPage(rowsOf(withPeers), docs);
}

const withoutRelease = ({ plan, ...rest }: Results): Results => ({
  ...rest,
  plan: { ...plan, rigs: plan.rigs.filter((rig) => rig !== 'release') },
});

const isOnCurve = (task: Task): boolean => typeof task !== 'string' && task.curve === true;

const rowsOf = ({ plan, samples, ...rest }: Results): Results => ({
  ...rest,
  plan: { ...plan, runs: plan.runs.filter((run) => !isOnCurve(run)) },
  samples: samples.filter(({ task }) => !isOnCurve(task)),
});

const curveOf = ({ plan, samples, ...rest }: Results): Results => ({
  ...rest,
  plan: { ...plan, runs: plan.runs.filter(isOnCurve), idle: [], backlog: [], gaps: [] },
  samples: samples.filter(({ task }) => isOnCurve(task)),
});

/** Replaces the measured tables of PERFORMANCE.md in the folder `docs`. */
export function writeIntoPage(results: Results, docs: string): void {
  replaceInPage(docs, 'npm run bench -- --report', shortReport(results));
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
