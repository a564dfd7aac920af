import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { barChart } from './chart.ts';
import { FAULTS } from './failover.ts';
import { cellsOf, median, type Results, type Summary, summarise, titleOfRun, workOf } from './matrix.ts';
import { RIGS } from './rigs/all.ts';
import { percent, STOLEN_SHARE_MAX } from './stolen-time.ts';
import type { Workload } from './sysbench.ts';
import { GAP_MS_MAX, judge, masterPssMiB, OURS, PSS_MIB_MAX, RELEASED, TARGETS } from './targets.ts';

/** The set-up that all ratios refer to. */
const BASE = 'semi-sync';

/** The lines of docs/PERFORMANCE.md between which `writeIntoPage` puts its tables. */
const [BEGIN, END] = ['<!-- npm run bench -- --report writes from here -->', '<!-- to here -->'];

/** Markdown: the targets, the bounds and our own cost. The report of a matrix compares all its set-ups as well. */
export function report(results: Results): string {
  const details =
    results.plan.work === undefined
      ? [lossTable, throughputTable, sustainedTable, gapTable, costTable, memoryTable]
      : [ownCostTable];
  return [machineText, stolenTimeText, targetTable, boundTable, ...details]
    .map((part) => part(results))
    .filter((part) => part !== '')
    .join('\n\n');
}

/**
 * Replaces the measured tables of PERFORMANCE.md in the folder `docs`, and keeps every run in targets.json in the
 * folder `runs`.
 */
export function writeIntoPage(results: Results, docs: string, runs: string): void {
  const file = join(docs, 'PERFORMANCE.md');
  const page = readFileSync(file, 'utf8');
  const [from, to] = [page.indexOf(BEGIN), page.indexOf(END)];
  if (from < 0 || to < from) throw new Error(`${file} lacks the lines ${BEGIN} and ${END}.`);
  writeFileSync(file, `${page.slice(0, from)}${BEGIN}\n\n${report(results)}\n\n${page.slice(to)}`);
  mkdirSync(runs, { recursive: true });
  writeFileSync(join(runs, 'targets.json'), `${JSON.stringify(results)}\n`);
}

/** results.json, README.md and one chart per workload. */
export function writeReport(results: Results, dir: string): void {
  mkdirSync(dir, { recursive: true });
  writeFileSync(join(dir, 'results.json'), `${JSON.stringify(results, null, 1)}\n`);
  const charts = (results.plan.work === undefined ? results.plan.workloads : []).map((workload) => {
    const file = `${workload}.svg`;
    writeFileSync(join(dir, file), chartOf(results, workload));
    return `![${workload}](${file})`;
  });
  const text = [
    '# PhxSQL beside its peers',
    'Written by `npm run bench -- --report`.',
    report(results),
    ...charts,
  ].join('\n\n');
  writeFileSync(join(dir, 'README.md'), `${text}\n`);
}

const rigsOf = ({ plan }: Results): typeof RIGS => RIGS.filter(({ name }) => plan.rigs.includes(name));
const titleOf = (name: string): string => RIGS.find((rig) => rig.name === name)?.title ?? name;

function machineText({ machine, plan, passes }: Results): string {
  const fsyncs = passes.map(({ fsyncsPerSecond }) => fsyncsPerSecond);
  const wanted = plan.rounds * plan.rigs.length;
  return [
    `Hardware: ${machine.cores} × ${machine.cpu}, ${machine.memoryGiB} GiB, Linux ${machine.kernel}, ${machine.fileSystem} with ${round(Math.min(...fsyncs))} to ${round(Math.max(...fsyncs))} fdatasyncs of 4 KiB a second.`,
    `Software: MySQL ${machine.mysql}, Node ${machine.node}, ${machine.sysbench}, ${machine.haproxy?.split(/[-\s]+/, 3).join(' ')}.`,
    `Each figure is the median of ${plan.rounds} interleaved ${plan.rounds === 1 ? 'round' : 'rounds'} of ${plan.seconds} s. All nodes and sysbench share the machine.`,
    ...(passes.length < wanted ? [`**Only ${passes.length} of ${wanted} passes were made.**`] : []),
    ...(plan.settings === undefined
      ? []
      : [`Our nodes had these settings: \`${plan.settings.trim().replaceAll('\n', ' ')}\``]),
  ].join('\n');
}

/** Says for each set-up how many runs lost more than STOLEN_SHARE_MAX. Those runs still count in the medians. */
function stolenTimeText({ plan, passes }: Results): string {
  const sharesOf = (rig: string): number[] =>
    passes.filter((pass) => pass.rig === rig).flatMap(({ cells }) => cells.flatMap(({ stolen }) => stolen ?? []));
  const all = plan.rigs.flatMap(sharesOf);
  if (all.length === 0) return '';
  const most = `The hypervisor took up to ${percent(Math.max(...all))} of the processors' time during a run.`;
  const counts = plan.rigs.flatMap((rig) => {
    const shares = sharesOf(rig);
    const disturbed = shares.filter((share) => share > STOLEN_SHARE_MAX).length;
    return disturbed === 0 ? [] : [`${disturbed} of ${shares.length} for ${titleOf(rig)}`];
  });
  if (counts.length === 0) return most;
  return `${most} **It took more than ${percent(STOLEN_SHARE_MAX)} in some runs:** ${counts.join('; ')}.`;
}

const verdict = (met: boolean): string => (met ? 'met' : '**missed**');

/** The targets of which both sides were measured. */
function targetTable(results: Results): string {
  const rows = TARGETS.flatMap((target) => {
    const found = judge(results, target);
    if (found === null) return [];
    const isRate = target.measure === 'tps';
    const figure = (value: number): string => (isRate ? `${round(value)}/s` : `${value.toFixed(2)} ms`);
    const bound = (ratio: number | null, met: boolean | null): string =>
      ratio === null || met === null ? '' : `${isRate ? '≥' : '≤'} ${ratio}× ${verdict(met)}`;
    const bounds = [bound(target.must, found.must), bound(target.aim, found.aim)];
    return [[target.title, figure(found.ours), figure(found.peer), `${found.ratio.toFixed(2)}×`, ...bounds]];
  });
  return rows.length === 0 ? '' : table(['target', 'PhxSQL', 'the other', 'ratio', 'must', 'aim'], rows);
}

/** Our write gaps and our memory must stay within fixed bounds, and within the most that the release had in this run. */
function boundTable(results: Results): string {
  const row = (title: string, ours: readonly number[], most: number, released: readonly number[]): string[][] => {
    if (ours.length === 0) return [];
    const within = (bound: number): string => verdict(median(ours) <= bound);
    const beside = released.length === 0 ? '' : `${withSpread(released)} ${within(Math.max(...released))}`;
    return [[title, withSpread(ours), `${round(most)} ${within(most)}`, beside]];
  };
  const pssOf = (rig: string): number[] => [masterPssMiB(results, rig)].filter((mib) => mib !== null);
  const rows = [
    ...Object.entries(FAULTS).flatMap(([kind, title]) =>
      row(
        `ms without a write: ${title}`,
        gapsOf(results, OURS, kind),
        GAP_MS_MAX[kind]!,
        gapsOf(results, RELEASED, kind),
      ),
    ),
    ...row(
      "MiB (PSS) of the master's node without mysqld, the most of any run",
      pssOf(OURS),
      PSS_MIB_MAX,
      pssOf(RELEASED),
    ),
  ];
  const heading = ['write gaps and memory', 'PhxSQL (least–most)', 'at most', 'release 0.1.0 in this run'];
  return rows.length === 0 ? '' : table(heading, rows);
}

function gapsOf({ passes }: Results, rig: string, fault: string): readonly number[] {
  return passes.filter((pass) => pass.rig === rig).flatMap(({ gapsMs }) => gapsMs?.[fault] ?? []);
}

function withSpread(values: readonly number[]): string {
  const spread = values.length > 1 ? ` (${round(Math.min(...values))}–${round(Math.max(...values))})` : '';
  return `${round(median(values))}${spread}`;
}

/** For each run of ours: how much its rounds differ, its slowest transactions, its replicas' lag and its CPU time. */
function ownCostTable(results: Results): string {
  const rows = workOf(results.plan, OURS).runs.flatMap((run) => {
    const summary = summarise(results, OURS, run);
    if (summary === null) return [];
    const micros = (roles: RegExp): string =>
      round(Object.entries(summary.cpuMs).reduce((sum, [role, ms]) => sum + (roles.test(role) ? ms * 1000 : 0), 0));
    const cpu = [/^mysqld master/, /^mysqld replicas/, /^binlogsvr/, /^proxy/, /^(agent|supervisor|monitor)/].map(
      micros,
    );
    const { tpsMin, tpsMax, p99Ms, catchUpMs } = summary;
    return [[titleOfRun(run), `${round(tpsMin)}–${round(tpsMax)}`, p99Ms.toFixed(1), round(catchUpMs), ...cpu]];
  });
  const heading = ['PhxSQL: workload and threads', 'least–most a second', 'p99 ms', 'replicas behind, ms'];
  const cpu = ["CPU µs each: master's mysqld", "replicas' mysqlds", 'binlogsvrs', 'proxies', 'the rest'];
  return rows.length === 0 ? '' : table([...heading, ...cpu], rows);
}

function gapTable(results: Results): string {
  const rigs = [...new Set(results.passes.filter(({ gapsMs }) => gapsMs !== undefined).map(({ rig }) => rig))];
  const rows = Object.entries(FAULTS).map(([kind, title]) => [
    title,
    ...rigs.map((name) => withSpread(gapsOf(results, name, kind))),
  ]);
  return rigs.length === 0 ? '' : table(['ms without an acknowledged write (least–most)', ...rigs.map(titleOf)], rows);
}

function lossTable(results: Results): string {
  const rows = rigsOf(results).map(({ title, mayLose }) => [title, mayLose]);
  return table(['configuration', 'when all nodes lose their power at once, it may lose'], rows);
}

/**
 * Has one row for each workload and number of threads. A cell shows the rate, its spread, and its ratio to the base.
 */
function throughputTable(results: Results): string {
  const rigs = rigsOf(results);
  const rows = cellsOf(results.plan).map((run) => {
    const base = summarise(results, BASE, run);
    return [titleOfRun(run), ...rigs.map(({ name }) => throughput(summarise(results, name, run), base, name))];
  });
  const heading = ['transactions/s (least–most); × semi-sync; ms p99', ...rigs.map(({ title }) => title)];
  return table(heading, rows);
}

function throughput(summary: Summary | null, base: Summary | null, name: string): string {
  if (summary === null) return '';
  const { tps, tpsMin, tpsMax, p99Ms } = summary;
  const spread = summary.runs > 1 ? ` (${round(tpsMin)}–${round(tpsMax)})` : '';
  const ratio = base === null || name === BASE ? '' : `; **${(tps / base.tps).toFixed(2)}×**`;
  return `${round(tps)}${spread}${ratio}; ${p99Ms.toFixed(1)}`;
}

/** Covers only writes. A replica that is seconds behind lengthens a failover by as much, and keeps falling behind. */
function sustainedTable(results: Results): string {
  const rigs = rigsOf(results);
  const writes = cellsOf(results.plan).filter(
    ({ workload }) => workload !== 'oltp_point_select' && workload !== 'oltp_read_only',
  );
  const rows = writes.map((run) => {
    const base = summarise(results, BASE, run);
    const cells = rigs.map(({ name }) => {
      const summary = summarise(results, name, run);
      if (summary === null) return '';
      const { sustained, catchUpMs } = summary;
      const ratio = base === null || name === BASE ? '' : `; **${(sustained / base.sustained).toFixed(2)}×**`;
      return `${round(sustained)}${ratio}; ${round(catchUpMs)}`;
    });
    return [titleOfRun(run), ...cells];
  });
  const heading = 'transactions/s, counted until the replicas had executed them all; × semi-sync; ms they were behind';
  return rows.length === 0 ? '' : table([heading, ...rigs.map(({ title }) => title)], rows);
}

/** Shows where the CPU time goes, at the highest number of threads below 256 that all set-ups ran. */
function costTable(results: Results): string {
  const threads = results.plan.threads.filter((each) => each <= 64).at(-1) ?? results.plan.threads[0];
  if (threads === undefined) return '';
  const rows = cellsOf(results.plan)
    .filter((run) => run.threads === threads)
    .flatMap((run) =>
      rigsOf(results).flatMap(({ name, title }) => {
        const summary = summarise(results, name, run);
        if (summary === null) return [];
        const roles = Object.entries(summary.cpuMs).map(([role, ms]) => `${role} ${ms.toFixed(3)}`);
        const sum = Object.values(summary.cpuMs).reduce((total, ms) => total + ms, 0);
        return [[run.workload, title, sum.toFixed(3), roles.join(', '), String(Math.round(summary.catchUpMs))]];
      }),
    );
  return table(
    [
      `${threads} threads`,
      'configuration',
      'CPU s per 1,000 transactions',
      'by process',
      'replicas behind at the end, ms',
    ],
    rows,
  );
}

/** The most of any run, per role. */
function memoryTable(results: Results): string {
  const rows = rigsOf(results).flatMap(({ name, title }) => {
    const cells = results.passes.filter((pass) => pass.rig === name).flatMap((pass) => pass.cells);
    const roles = [...new Set(cells.flatMap(({ pss }) => Object.keys(pss)))];
    return roles.map((role) => [
      title,
      role,
      round(Math.max(...cells.map(({ rss }) => rss[role] ?? 0))),
      round(Math.max(...cells.map(({ pss }) => pss[role] ?? 0))),
    ]);
  });
  return table(['configuration', 'processes', 'RSS MiB, most', 'PSS MiB, most'], rows);
}

function chartOf(results: Results, workload: Workload): string {
  const runs = cellsOf(results.plan).filter((run) => run.workload === workload);
  return barChart({
    title: `${workload}: transactions per second`,
    groups: runs.map(({ threads }) => `${threads} threads`),
    series: rigsOf(results).map(({ name }) => ({
      name: titleOf(name),
      strong: name === OURS,
      values: runs.map((run) => summarise(results, name, run)?.tps ?? null),
    })),
  });
}

function table(heading: readonly string[], rows: readonly (readonly string[])[]): string {
  const line = (cells: readonly string[]): string => `| ${cells.join(' | ')} |`;
  return [line(heading), line(heading.map(() => '---')), ...rows.map(line)].join('\n');
}

const round = (value: number): string => Math.round(value).toLocaleString('en-US');
