import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { barChart } from './chart.ts';
import { FAULTS } from './failover.ts';
import { median, type Results, type Summary, summarise } from './matrix.ts';
import { RIGS } from './rigs/all.ts';
import type { Workload } from './sysbench.ts';
import { judge, limitsOf, masterPssMiB, OURS, PSS_MIB_MAX, TARGETS } from './targets.ts';

/** What everything else is a ratio of. */
const BASE = 'semi-sync';

/** Markdown: the targets and their limits, who may lose what, throughput with ratios, latency, lag, write gaps, CPU, memory. */
export function report(results: Results): string {
  return [
    machineText(results),
    targetTable(results),
    limitTable(results),
    lossTable(results),
    throughputTable(results),
    sustainedTable(results),
    gapTable(results),
    costTable(results),
    memoryTable(results),
  ]
    .filter((part) => part !== '')
    .join('\n\n');
}

/** results.json, README.md and one chart per workload. */
export function writeReport(results: Results, dir: string): void {
  mkdirSync(dir, { recursive: true });
  writeFileSync(join(dir, 'results.json'), `${JSON.stringify(results, null, 1)}\n`);
  const charts = results.plan.workloads.map((workload) => {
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
  const commits = [...new Set(passes.map(({ commit }) => commit))].join(', ');
  const fsyncs = passes.map(({ fsyncsPerSecond }) => fsyncsPerSecond);
  return [
    `${machine.cores} × ${machine.cpu}, ${machine.memoryGiB} GiB, Linux ${machine.kernel}, ${machine.fileSystem}; MySQL ${machine.mysql}, Node ${machine.node}, ${machine.sysbench}, ${machine.haproxy}.`,
    `Commit ${commits}; ${passes[0]?.at ?? ''} to ${passes.at(-1)?.at ?? ''}. ${Math.min(...fsyncs)} to ${Math.max(...fsyncs)} fdatasyncs of 4 KiB a second before the passes.`,
    `Every mysqld that takes writes has sync_binlog=1 and innodb_flush_log_at_trx_commit=1. Rounds: ${plan.rounds} (${passes.length} of ${plan.rounds * plan.rigs.length} passes are made), ${plan.seconds} s a run; all nodes and sysbench share the machine.`,
  ].join('\n');
}

function targetTable(results: Results): string {
  const pss = masterPssMiB(results);
  if (pss === null) return '';
  const verdict = (met: boolean): string => (met ? 'met' : '**missed**');
  const rows = TARGETS.map((target) => {
    const { workload, threads, peer, measure, ratio } = target;
    const [what, bound] = measure === 'tps' ? ['transactions/s', '≥'] : ['latency', '≤'];
    const found = judge(results, target);
    return [
      `${workload.replace('oltp_', '')} ${threads}: ${what} over ${titleOf(peer)}`,
      `${bound} ${ratio.toFixed(1)}×`,
      ...(found === null ? ['', 'not run'] : [`${found.ratio.toFixed(2)}×`, verdict(found.met)]),
    ];
  });
  const memory = ["PSS of the master's node without mysqld, MiB", `< ${PSS_MIB_MAX}`, round(pss)];
  return table(['target', 'wanted', 'measured', ''], [...rows, [...memory, verdict(pss < PSS_MIB_MAX)]]);
}

function limitTable(results: Results): string {
  const rows = TARGETS.flatMap((target) => {
    const limits = limitsOf(results, target);
    if (limits === null) return [];
    const { wanted, measured, mysqldsAlone, single } = limits;
    const what = `${target.workload.replace('oltp_', '')} ${target.threads} over ${titleOf(target.peer)}`;
    return [[what, ...[wanted, measured, mysqldsAlone].map(round), single === null ? '' : round(single)]];
  });
  const heading = [
    'missed; transactions/s',
    'wanted',
    'measured',
    'if only our three mysqlds took CPU time (computed)',
    'a single server',
  ];
  return rows.length === 0 ? '' : table(heading, rows);
}

function gapTable({ passes }: Results): string {
  const rigs = [...new Set(passes.filter(({ gapsMs }) => gapsMs !== undefined).map(({ rig }) => rig))];
  const rows = Object.entries(FAULTS).map(([kind, title]) => [
    title,
    ...rigs.map((name) => {
      const gaps = passes.filter(({ rig }) => rig === name).flatMap(({ gapsMs }) => gapsMs?.[kind] ?? []);
      const spread = gaps.length > 1 ? ` (${round(Math.min(...gaps))}–${round(Math.max(...gaps))})` : '';
      return `${round(median(gaps))}${spread}`;
    }),
  ]);
  return rigs.length === 0 ? '' : table(['ms without an acknowledged write (least–most)', ...rigs.map(titleOf)], rows);
}

function lossTable(results: Results): string {
  const rows = rigsOf(results).map(({ title, mayLose }) => [title, mayLose]);
  return table(['configuration', 'when all nodes lose their power at once, it may lose'], rows);
}

/** One row per workload and number of threads; each cell: tps (spread), ratio to the base. */
function throughputTable(results: Results): string {
  const rigs = rigsOf(results);
  const rows = results.plan.workloads.flatMap((workload) =>
    results.plan.threads.map((threads) => {
      const base = summarise(results, BASE, workload, threads);
      return [
        `${workload.replace('oltp_', '')} ${threads}`,
        ...rigs.map(({ name }) => throughput(summarise(results, name, workload, threads), base, name)),
      ];
    }),
  );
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

/** Writes only: a replica that is seconds behind makes a failover so much longer, and falls further behind with every second. */
function sustainedTable(results: Results): string {
  const rigs = rigsOf(results);
  const writes = results.plan.workloads.filter((each) => each !== 'oltp_point_select' && each !== 'oltp_read_only');
  const rows = writes.flatMap((workload) =>
    results.plan.threads.map((threads) => {
      const base = summarise(results, BASE, workload, threads);
      const cells = rigs.map(({ name }) => {
        const summary = summarise(results, name, workload, threads);
        if (summary === null) return '';
        const { sustained, catchUpMs } = summary;
        const ratio = base === null || name === BASE ? '' : `; **${(sustained / base.sustained).toFixed(2)}×**`;
        return `${round(sustained)}${ratio}; ${round(catchUpMs)}`;
      });
      return [`${workload.replace('oltp_', '')} ${threads}`, ...cells];
    }),
  );
  const heading = 'transactions/s, counted until the replicas had executed them all; × semi-sync; ms they were behind';
  return rows.length === 0 ? '' : table([heading, ...rigs.map(({ title }) => title)], rows);
}

/** Where the CPU time goes: at the highest common number of threads below 256, where it matters. */
function costTable(results: Results): string {
  const threads = results.plan.threads.filter((each) => each <= 64).at(-1) ?? results.plan.threads[0];
  if (threads === undefined) return '';
  const rows = results.plan.workloads.flatMap((workload) =>
    rigsOf(results).flatMap(({ name, title }) => {
      const summary = summarise(results, name, workload, threads);
      if (summary === null) return [];
      const roles = Object.entries(summary.cpuMs).map(([role, ms]) => `${role} ${ms.toFixed(3)}`);
      const sum = Object.values(summary.cpuMs).reduce((total, ms) => total + ms, 0);
      return [[workload, title, sum.toFixed(3), roles.join(', '), String(Math.round(summary.catchUpMs))]];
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
  const { threads } = results.plan;
  return barChart({
    title: `${workload}: transactions per second`,
    groups: threads.map((each) => `${each} threads`),
    series: rigsOf(results).map(({ name }) => ({
      name: titleOf(name),
      strong: name === OURS,
      values: threads.map((each) => summarise(results, name, workload, each)?.tps ?? null),
    })),
  });
}

function table(heading: readonly string[], rows: readonly (readonly string[])[]): string {
  const line = (cells: readonly string[]): string => `| ${cells.join(' | ')} |`;
  return [line(heading), line(heading.map(() => '---')), ...rows.map(line)].join('\n');
}

const round = (value: number): string => Math.round(value).toLocaleString('en-US');
