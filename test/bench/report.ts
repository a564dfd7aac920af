// Turns results into Markdown.

import { FAULTS } from './failover.ts';
import { median, type Pass, type Results, type Run, roundsOf, titleOfRoundTrip, titleOfRun } from './matrix.ts';
import { isOurBuild } from './plans.ts';
import { ownPssMiB } from './proc-usage.ts';
import { rigNamed } from './rigs/all.ts';
import { percent, STOLEN_SHARE_MAX } from './stolen-time.ts';

/** The set-up that all ratios refer to. */
const BASE = 'semi-sync';

const CPU_COLUMNS: Readonly<Record<string, RegExp>> = {
  "CPU µs each: master's mysqld": /^mysqld( master)?$/,
  "replicas' mysqlds": /^mysqld replicas/,
  binlogsvrs: /^binlogsvr/,
  proxies: /^(proxy|haproxy|mysqlrouter)/,
  'the rest': /^(agent|supervisor|monitor)/,
};

const SHORT_PARTS = [machineText, stolenTimeText, ratioTable, faultTable];

/** Has one figure for each run and set-up. */
export const shortReport = (results: Results): string => joined(SHORT_PARTS.map((part) => part(results)));

export const report = (results: Results): string =>
  joined([...SHORT_PARTS, detailTable, lossTable].map((part) => part(results)));

const joined = (parts: readonly string[]): string => parts.filter((part) => part !== '').join('\n\n');
const titleOf = (rig: string): string => rigNamed(rig).title;

function machineText({ machine, plan, roundTrips, passes }: Results): string {
  const fsyncs = passes.map(({ fsyncsPerSecond }) => fsyncsPerSecond);
  const wanted = plan.rounds * plan.rigs.length;
  const measured = roundTrips.map(([chosenMs, measuredMs]) => `${measuredMs} ms for ${chosenMs}`).join(', ');
  return [
    `Hardware: ${machine.cores} × ${machine.cpu}, ${machine.memoryGiB} GiB, Linux ${machine.kernel}, ${machine.fileSystem} with ${whole(Math.min(...fsyncs))} to ${whole(Math.max(...fsyncs))} fdatasyncs of 4 KiB a second.`,
    `Software: MySQL ${machine.mysql}, Node ${machine.node}, ${machine.sysbench}.`,
    plan.network === 'loopback'
      ? '**Everything ran on loopback, with no delay between the nodes.**'
      : `Network: three namespaces, linked by ${plan.network === 'netem' ? 'netem' : 'a delay line'}. At rest, a round trip took ${measured}.`,
    `Each figure is the median of ${plan.rounds} interleaved ${plan.rounds === 1 ? 'round' : 'rounds'} of ${plan.seconds} s. All nodes and sysbench share the machine.`,
    ...(passes.length < wanted ? [`**Only ${passes.length} of ${wanted} passes were made.**`] : []),
    ...(plan.settings === ''
      ? []
      : [`Our nodes had these settings: \`${plan.settings.trim().replaceAll('\n', ' ')}\``]),
  ].join('\n');
}

/** Says for each set-up how many runs lost more than STOLEN_SHARE_MAX. Those runs still count in the medians. */
function stolenTimeText({ plan, passes }: Results): string {
  const sharesOf = (rig: string): number[] =>
    passes.filter((pass) => pass.rig === rig).flatMap(({ cells }) => cells.map(({ stolen }) => stolen));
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

/** A fixed rate and a lone client are compared by their mean latency, and many clients by their throughput. */
function ratioTable(results: Results): string {
  const { plan } = results;
  const rows = shownRuns(results).map((run) => {
    const isLatency = run.rate !== undefined || run.threads === 1;
    const figureOf = (rig: string): number | null => {
      const rounds = roundsOf(results, rig, run);
      return rounds === null ? null : median(isLatency ? rounds.meanMs : rounds.tps);
    };
    const base = figureOf(BASE);
    const cells = plan.rigs.map((rig) => {
      const figure = figureOf(rig);
      if (figure === null) return '';
      const ratio = base === null || rig === BASE ? '' : ` (${(figure / base).toFixed(2)}×)`;
      return `${isLatency ? `${millis(figure)} ms` : `${whole(figure)}/s`}${ratio}`;
    });
    return [titleOfRoundTrip(plan, run.rttMs), titleOfRun(run), ...cells];
  });
  return table(['round trip', 'mean latency or throughput (× semi-sync)', ...plan.rigs.map(titleOf)], rows);
}

/** The lag, the write gaps, the backlog and our memory, for the set-ups that have any of these. */
function faultTable({ plan, passes }: Results): string {
  const mostMiB = ({ rig, cells }: Pass): number | undefined =>
    isOurBuild(rig) && cells.length > 0 ? Math.max(...cells.map(({ pss }) => ownPssMiB(pss, 'master'))) : undefined;
  const mostLagMs = ({ cells }: Pass): number | undefined =>
    cells.length > 0 ? Math.max(...cells.map(({ catchUpMs }) => catchUpMs)) : undefined;
  const figures: readonly (readonly [string, (pass: Pass) => number | undefined])[] = [
    ['ms of replica lag, the most of any workload', mostLagMs],
    ...Object.entries(FAULTS).map(
      ([kind, title]) => [`ms without a write: ${title}`, ({ gapsMs }: Pass) => gapsMs?.[kind]] as const,
    ),
    ['inserts a second of a replica that works off a backlog', ({ backlogTps }) => backlogTps],
    ["MiB (PSS) of the master's node without mysqld", mostMiB],
  ];
  const cell = (rig: string, figure: (pass: Pass) => number | undefined): string =>
    withSpread(passes.filter((pass) => pass.rig === rig).flatMap((pass) => figure(pass) ?? []));
  const rigs = plan.rigs.filter((rig) => figures.some(([, figure]) => cell(rig, figure) !== ''));
  const rows = figures
    .filter(([, figure]) => rigs.some((rig) => cell(rig, figure) !== ''))
    .map(([title, figure]) => [title, ...rigs.map((rig) => cell(rig, figure))]);
  return table(['median (least–most)', ...rigs.map(titleOf)], rows);
}

function detailTable(results: Results): string {
  const { plan } = results;
  const rows = shownRuns(results).flatMap((run) =>
    plan.rigs.flatMap((rig) => {
      const rounds = roundsOf(results, rig, run);
      if (rounds === null) return [];
      const { tps, sustained, meanMs, p99Ms, catchUpMs, cpuMicros } = rounds;
      const what = [titleOfRoundTrip(plan, run.rttMs), titleOfRun(run), titleOf(rig)];
      const latency = [withSpread(meanMs, millis), millis(median(p99Ms))];
      const cpu = Object.values(CPU_COLUMNS).map((roles) => whole(median(cpuMicros(roles))));
      return [[...what, ...latency, withSpread(tps), whole(median(sustained)), withSpread(catchUpMs), ...cpu]];
    }),
  );
  const what = ['round trip', 'workload', 'set-up'];
  const figures = ['mean ms', 'p99 ms', 'a second', 'until the replicas had them', 'replicas behind, ms'];
  return table([...what, ...figures, ...Object.keys(CPU_COLUMNS)], rows);
}

function lossTable({ plan }: Results): string {
  const rows = plan.rigs.map(rigNamed).map(({ title, mayLose }) => [title, mayLose]);
  return table(['set-up', 'when all nodes lose their power at once, it may lose'], rows);
}

const shownRuns = ({ plan }: Results): readonly Run[] => plan.runs.toSorted((a, b) => a.rttMs - b.rttMs);

function withSpread(values: readonly number[], shown: (value: number) => string = whole): string {
  if (values.length === 0) return '';
  const spread = values.length > 1 ? ` (${shown(Math.min(...values))}–${shown(Math.max(...values))})` : '';
  return `${shown(median(values))}${spread}`;
}

/** A table without rows is left out. */
function table(heading: readonly string[], rows: readonly (readonly string[])[]): string {
  const line = (cells: readonly string[]): string => `| ${cells.join(' | ')} |`;
  return rows.length === 0 ? '' : [line(heading), line(heading.map(() => '---')), ...rows.map(line)].join('\n');
}

const whole = (value: number): string => Math.round(value).toLocaleString('en-US');
const millis = (value: number): string => value.toFixed(value < 10 ? 2 : 1);
