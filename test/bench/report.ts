// Turns results into Markdown.

import { FAULTS } from './failover.ts';
import { describeMachine } from './machine.ts';
import { millis, table, times, whole } from './markdown.ts';
import {
  type Cell,
  cpuMsOf,
  median,
  type Results,
  type Run,
  roundsOf,
  sameRun,
  samplesOf,
  type Task,
  titleOfRoundTrip,
  titleOfRun,
} from './matrix.ts';
import { isOurBuild, RUNS_PER_IDLE } from './plans.ts';
import { OWN_ROLES, ownPssMiB } from './proc-usage.ts';
import { rigNamed } from './rigs/all.ts';
import { percent, STOLEN_SHARE_MAX } from './stolen-time.ts';
import { turnsLeft } from './turns.ts';

/** The set-up that the published ratios refer to. */
const BASE = 'semi-sync';

const CPU_COLUMNS: Readonly<Record<string, RegExp>> = {
  "CPU µs each: master's mysqld": /^mysqld( master)?$/,
  "replicas' mysqlds": /^mysqld replicas/,
  binlogsvrs: /^binlogsvr/,
  proxies: /^(proxy|haproxy|mysqlrouter)/,
  agents: /^agent/,
  'the rest': /^(supervisor|monitor)/,
};

const SHORT_PARTS = [machineText, stolenTimeText, speedTable, tailTable, cpuTable, medianFaultTable];
const ALL_PARTS = [
  machineText,
  stolenTimeText,
  speedTable,
  cpuTable,
  faultTable,
  detailTable,
  lossTable,
  releaseTables,
];

/** Has one figure in each cell. */
export const shortReport = (results: Results): string => joined(SHORT_PARTS.map((part) => part(results)));

/** Has all figures, and ends with the ratios to the release. */
export const report = (results: Results): string => joined(ALL_PARTS.flatMap((part) => part(results)));

const joined = (parts: readonly string[]): string => parts.filter((part) => part !== '').join('\n\n');
const titleOf = (rig: string): string => rigNamed(rig).title;

function machineText(results: Results): string {
  const { machine, plan, roundTrips } = results;
  const missing = turnsLeft(results).length;
  const idle = plan.idle.length > 0 ? ` (${RUNS_PER_IDLE * plan.seconds} s when idle)` : '';
  const measured = roundTrips.map(([chosenMs, measuredMs]) => `${measuredMs} ms for ${chosenMs}`).join(', ');
  return [
    describeMachine(machine),
    plan.network === 'loopback'
      ? '**Everything ran on loopback, with no delay between the nodes.**'
      : `Network: three namespaces, linked by ${plan.network === 'netem' ? 'netem' : 'a delay line'}. At rest, a round trip took ${measured}.`,
    `Each figure is the median of ${plan.rounds} interleaved ${plan.rounds === 1 ? 'round' : 'rounds'} of ${plan.seconds} s${idle}, after PhxSQL has warmed up for ${plan.warmUpSeconds} s. All nodes and sysbench share the machine.`,
    ...(missing > 0 ? [`**${missing} rounds are missing or incomplete.**`] : []),
    ...(plan.settings === ''
      ? []
      : [`Our nodes had these settings: \`${plan.settings.trim().replaceAll('\n', ' ')}\``]),
  ].join('\n');
}

/** Says for each set-up how many samples lost more than STOLEN_SHARE_MAX. Those still count in the medians. */
function stolenTimeText({ plan, samples }: Results): string {
  const sharesOf = (rig: string): number[] =>
    samples.filter((sample) => sample.rig === rig).map(({ stolen }) => stolen);
  const all = plan.rigs.flatMap(sharesOf);
  if (all.length === 0) return '';
  const most = `The hypervisor took up to ${percent(Math.max(...all))} of the processors' time during a run.`;
  const counts = plan.rigs.flatMap((rig) => {
    const shares = sharesOf(rig);
    const disturbed = shares.filter((share) => share > STOLEN_SHARE_MAX).length;
    return disturbed === 0 ? [] : [`${disturbed} of ${shares.length} for ${titleOf(rig)}`];
  });
  if (counts.length === 0) return most;
  return `${most} **The repeats ran out with some runs still above ${percent(STOLEN_SHARE_MAX)}:** ${counts.join('; ')}.`;
}

/** A fixed rate and a lone client are compared by their mean latency, and many clients by their throughput. */
const isLatency = ({ rate, threads }: Run): boolean => rate !== undefined || threads === 1;
const speedOf = (results: Results, rig: string, run: Run): readonly number[] =>
  roundsOf(results, rig, run)?.[isLatency(run) ? 'meanMs' : 'tps'] ?? [];

function speedTable(results: Results): string {
  const { plan } = results;
  const compared = plan.rigs.includes(BASE) ? plan.rigs.filter((rig) => rig !== BASE) : [];
  const speed = (rig: string, run: Run): string => {
    const figure = median(speedOf(results, rig, run));
    if (Number.isNaN(figure)) return '';
    return isLatency(run) ? `${millis(figure)} ms` : `${whole(figure)}/s`;
  };
  const ratio = (rig: string, run: Run): string => {
    const [figure, base] = [median(speedOf(results, rig, run)), median(speedOf(results, BASE, run))];
    return Number.isNaN(figure) || Number.isNaN(base) ? '' : times(figure, base);
  };
  const rows = shownRuns(results).map((run) => [
    titleOfRoundTrip(plan, run.rttMs),
    titleOfTask(run),
    ...plan.rigs.map((rig) => speed(rig, run)),
    ...compared.map((rig) => ratio(rig, run)),
  ]);
  const titles = [...plan.rigs.map(titleOf), ...compared.map((rig) => `${titleOf(rig)} ÷ ${BASE}`)];
  return table(['round trip', 'mean latency or throughput', ...titles], rows);
}

function tailTable(results: Results): string {
  const { plan } = results;
  const p99 = (rig: string, run: Run): string => {
    const figure = median(roundsOf(results, rig, run)?.p99Ms ?? []);
    return Number.isNaN(figure) ? '' : `${millis(figure)} ms`;
  };
  const rows = shownRuns(results).map((run) => [
    titleOfRoundTrip(plan, run.rttMs),
    titleOfTask(run),
    ...plan.rigs.map((rig) => p99(rig, run)),
  ]);
  return table(['round trip', 'p99 latency', ...plan.rigs.map(titleOf)], rows);
}

function cpuTable(results: Results): string {
  const { plan } = results;
  const tasks = shownTasks(results);
  const ours = plan.rigs.filter((rig) => tasks.some((task) => median(cpuMsOf(results, rig, task, OWN_ROLES)) > 0));
  const cellOf = (values: readonly number[]): string => (median(values) > 0 ? millis(median(values)) : '');
  const rows = tasks.map((task) => [
    titleOfRoundTrip(plan, task === 'idle' ? plan.faultRttMs : task.rttMs),
    titleOfTask(task),
    ...plan.rigs.map((rig) => cellOf(cpuMsOf(results, rig, task))),
    ...ours.map((rig) => cellOf(cpuMsOf(results, rig, task, OWN_ROLES))),
  ]);
  const titles = [...plan.rigs.map(titleOf), ...ours.map((rig) => `${titleOf(rig)} without mysqld`)];
  return table(['round trip', 'processor ms per transaction on all nodes', ...titles], rows);
}

/** The title of a figure, and its values for a rig in each round. */
type Line = readonly [title: string, valuesOf: (rig: string) => readonly number[]];

/** The lag, the write gaps, the backlog and our memory. */
function faultLines(results: Results): readonly Line[] {
  const most = (rig: string, figure: (cell: Cell) => number): number[] => {
    const own = results.samples.filter((sample) => sample.rig === rig && sample.cell !== undefined);
    const rounds = [...Map.groupBy(own, ({ round }) => round).values()];
    return rounds.map((samples) => Math.max(...samples.map(({ cell }) => figure(cell!))));
  };
  return [
    ['ms of replica lag, the most of any workload', (rig) => most(rig, ({ catchUpMs }) => catchUpMs)],
    ...Object.entries(FAULTS).map(
      ([kind, title]): Line => [
        `ms without a write: ${title}`,
        (rig) => samplesOf(results, rig, 'gaps').flatMap(({ gapsMs }) => gapsMs?.[kind] ?? []),
      ],
    ),
    [
      'inserts a second of a replica that works off a backlog',
      (rig) => samplesOf(results, rig, 'backlog').flatMap(({ backlogTps }) => backlogTps ?? []),
    ],
    [
      "MiB (PSS) of the master's node without mysqld",
      (rig) => (isOurBuild(rig) ? most(rig, ({ pss }) => ownPssMiB(pss, 'master')) : []),
    ],
  ];
}

function medianFaultTable(results: Results): string {
  return faultTable(results, 'median', (values) => (values.length === 0 ? '' : whole(median(values))));
}

function faultTable(results: Results, heading = 'median (least–most)', cellOf = withSpread): string {
  const lines = faultLines(results);
  const rigs = results.plan.rigs.filter((rig) => lines.some(([, valuesOf]) => valuesOf(rig).length > 0));
  const rows = lines
    .filter(([, valuesOf]) => rigs.flatMap(valuesOf).length > 0)
    .map(([title, valuesOf]) => [title, ...rigs.map((rig) => cellOf(valuesOf(rig)))]);
  return table([heading, ...rigs.map(titleOf)], rows);
}

/** Returns a table for each other build of ours that ran beside the release. */
function releaseTables({ samples, ...rest }: Results): readonly string[] {
  const { plan } = rest;
  // The lag and the memory are maxima, so both builds need the same runs.
  const isShared = (task: Task): boolean =>
    typeof task === 'string' || plan.releaseRuns.some((run) => sameRun(run, task));
  const results = { ...rest, samples: samples.filter(({ task }) => isShared(task)) };
  const named = (task: Run | 'idle'): string =>
    task === 'idle' ? titleOfTask(task) : `${titleOfRoundTrip(plan, task.rttMs)}, ${titleOfTask(task)}`;
  const lines: readonly Line[] = [
    ...shownTasks(results).map(
      (task): Line => [`processor ms without mysqld: ${named(task)}`, (rig) => cpuMsOf(results, rig, task, OWN_ROLES)],
    ),
    ...shownRuns(results).map(
      (run): Line => [
        `${isLatency(run) ? 'mean latency in ms' : 'transactions a second'}: ${named(run)}`,
        (rig) => speedOf(results, rig, run),
      ],
    ),
    ...faultLines(results),
  ];
  const shown = (values: readonly number[]): string => withSpread(values, median(values) < 100 ? millis : whole);
  return plan.rigs
    .filter((rig) => isOurBuild(rig) && rig !== 'release')
    .map((rig) => {
      const rows = lines.flatMap(([title, valuesOf]) => {
        const [own, released] = [valuesOf(rig), valuesOf('release')];
        if (own.length === 0 || released.length === 0) return [];
        return [[title, shown(released), shown(own), times(median(own), median(released))]];
      });
      return table(['median (least–most)', titleOf('release'), titleOf(rig), '× the release'], rows);
    });
}

function detailTable(results: Results): string {
  const { plan } = results;
  const rows = shownRuns(results).flatMap((run) =>
    plan.rigs.flatMap((rig) => {
      const rounds = roundsOf(results, rig, run);
      if (rounds === null) return [];
      const { tps, sustained, meanMs, p99Ms, catchUpMs } = rounds;
      const what = [titleOfRoundTrip(plan, run.rttMs), titleOfRun(run), titleOf(rig)];
      const latency = [withSpread(meanMs, millis), millis(median(p99Ms))];
      const cpu = Object.values(CPU_COLUMNS).map((roles) => whole(1000 * median(cpuMsOf(results, rig, run, roles))));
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

/** A run with a slow disk stands below the same run with the fast one. */
function shownRuns({ plan: { runs } }: Results): readonly Run[] {
  const place = (run: Run): number =>
    runs.findIndex((other) => sameRun({ ...other, slowFsync: true }, { ...run, slowFsync: true }));
  const isSlow = (run: Run): number => Number(run.slowFsync ?? false);
  return runs.toSorted((a, b) => a.rttMs - b.rttMs || place(a) - place(b) || isSlow(a) - isSlow(b));
}

const shownTasks = (results: Results): readonly (Run | 'idle')[] =>
  results.plan.idle.length > 0 ? ['idle', ...shownRuns(results)] : shownRuns(results);
const titleOfTask = (task: Run | 'idle'): string => (task === 'idle' ? 'one idle second' : titleOfRun(task));

function withSpread(values: readonly number[], shown: (value: number) => string = whole): string {
  if (values.length === 0) return '';
  const spread = values.length > 1 ? ` (${shown(Math.min(...values))}–${shown(Math.max(...values))})` : '';
  return `${shown(median(values))}${spread}`;
}

/** A table without rows is left out. */
