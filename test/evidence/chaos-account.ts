// Summarizes chaos runs and formats the summaries as tables.

import { median } from '../../chaos/report/timeline.ts';
import type { Summary } from '../../chaos/run/summary.ts';
import type { Line } from './next-seed.ts';

type Counts = Readonly<Record<string, number>>;

/** The record of one chaos run: its counts, which can be added up across runs, and its findings. */
export type ChaosAccount = Readonly<{
  target: string;
  ok: boolean;
  minutes: number;
  /** The operation counts, by workload. */
  operations: Readonly<Record<string, Readonly<{ ok: number; fail: number; info: number }>>>;
  /** The anomaly counts by workload and kind, including those that the isolation level allows. */
  anomalies: Readonly<Record<string, Counts>>;
  /** The anomalies that the isolation level does not allow, under keys such as `append: G1a`. */
  violations: Counts;
  /** Descriptions of the other findings and of anything that could not be checked. */
  found: readonly string[];
  acknowledgedWrites: number;
  unknownWrites: number;
  /** The number of times that an operator had to intervene. */
  helped: number;
  /** The number of faults, by kind. */
  injected: Counts;
  /** For each fault, the longest time without an acknowledged write, grouped by kind. */
  gapsMs: Readonly<Record<string, readonly number[]>>;
}>;

export function accountOf(summary: Summary): ChaosAccount {
  const { header, ok, found, verdicts, timeline, injected, help } = summary;
  const { durationMs, acknowledgedWrites, unknownWrites, gapsByKind } = timeline;
  const violations = verdicts.flatMap(({ workload, anomalies, counts }) =>
    anomalies
      .filter(({ violation }) => violation)
      .map(({ kind }) => [`${workload}: ${kind}`, counts[kind] ?? 0] as const),
  );
  const unchecked = verdicts.flatMap((each) => each.unchecked.map((what) => `${each.workload}: not checked: ${what}`));
  return {
    target: header?.target ?? '?',
    ok,
    minutes: Math.round(durationMs / 6_000) / 10,
    operations: Object.fromEntries(verdicts.map((each) => [each.workload, each.operations])),
    anomalies: Object.fromEntries(verdicts.map((each) => [each.workload, each.counts])),
    violations: Object.fromEntries(violations),
    found: [...unchecked, ...found],
    acknowledgedWrites,
    unknownWrites,
    helped: help.length,
    injected,
    gapsMs: Object.fromEntries(gapsByKind.map(({ kind, gapsMs }) => [kind, gapsMs])),
  };
}

/** If a run could not be completed, its `detail` holds the reason instead of an account. */
const hasAccount = ({ detail }: Line): boolean => detail.startsWith('{');

/** Returns the accounts of recorded runs, with or without findings. */
export const accountsOf = (lines: readonly Line[]): readonly ChaosAccount[] =>
  lines.filter(hasAccount).map(({ detail }) => JSON.parse(detail) as ChaosAccount);

/** Selects the comparable runs: for each seed that both sides have run, the last run of each. */
export function paired(ours: readonly Line[], theirs: readonly Line[]): readonly Line[] {
  const lastOf = (lines: readonly Line[]) => new Map(lines.filter(hasAccount).map((line) => [line.seed, line]));
  const others = lastOf(theirs);
  return [...lastOf(ours).values()].flatMap((line) => {
    const other = others.get(line.seed);
    return other === undefined ? [] : [line, other];
  });
}

/** Returns a Markdown table with one column for each list of runs. A column shows the totals of its runs. */
export function chaosTable(columns: ReadonlyMap<string, readonly ChaosAccount[]>): string {
  const all = [...columns.values()];
  const row = (name: string, cell: (runs: readonly ChaosAccount[]) => string): string =>
    `| ${[name, ...all.map(cell)].join(' | ')} |`;
  const kinds = new Set(all.flat().flatMap(({ gapsMs }) => Object.keys(gapsMs)));
  return [
    `| | ${[...columns.keys()].join(' | ')} |`,
    `|---|${'---|'.repeat(columns.size)}`,
    row('runs, minutes', (runs) => `${runs.length}, ${number(sum(runs, ({ minutes }) => minutes))}`),
    row('operations ok / failed / unknown', (runs) =>
      (['ok', 'fail', 'info'] as const)
        .map((outcome) => sum(runs, ({ operations }) => sum(Object.values(operations), (each) => each[outcome])))
        .map(number)
        .join(' / '),
    ),
    row('writes acknowledged / unknown', (runs) =>
      [sum(runs, (run) => run.acknowledgedWrites), sum(runs, (run) => run.unknownWrites)].map(number).join(' / '),
    ),
    row('anomalies', (runs) => anomaliesOf(runs.map(({ violations }) => violations)) || 'none'),
    row('what else was found', (runs) => timesOf(runs.flatMap(({ found }) => found.map(inCell))) || 'nothing'),
    row('an operator had to help', (runs) => number(sum(runs, ({ helped }) => helped))),
    row('faults', (runs) => number(sum(runs, ({ injected }) => sum(Object.values(injected), (n) => n)))),
    row('**without an acknowledged write**', () => '**times: median / worst**'),
    ...[...kinds].sort().map((kind) => row(kind, (runs) => gapsOf(runs.flatMap(({ gapsMs }) => gapsMs[kind] ?? [])))),
  ].join('\n');
}

/** Formats anomaly counts, as in `append: G1a 9 in 2 runs`. */
function anomaliesOf(runs: readonly Counts[]): string {
  const kinds = new Set(runs.flatMap((counts) => Object.keys(counts)));
  const say = (kind: string): string => {
    const having = runs.filter((counts) => kind in counts);
    return `${kind} ${number(sum(having, (counts) => counts[kind] ?? 0))} in ${having.length} run${having.length === 1 ? '' : 's'}`;
  };
  return [...kinds].sort().map(say).join('<br>');
}

/** Lists each text once, with the number of times it occurs. */
function timesOf(texts: readonly string[]): string {
  const times = [...Map.groupBy(texts, (text) => text)];
  return times.map(([text, { length }]) => (length === 1 ? text : `${text} (${length} times)`)).join('<br>');
}

const FOUND_CHARS_MAX = 160;

const inCell = (text: string): string => text.replace(/\s+/g, ' ').replaceAll('|', '/').slice(0, FOUND_CHARS_MAX);
const sum = <T>(list: readonly T[], of: (each: T) => number): number =>
  list.reduce((total, each) => total + of(each), 0);
const number = (n: number): string => (Math.round(n * 10) / 10).toLocaleString('en-US');
const seconds = (ms: number): string => (ms / 1000).toFixed(1);

function gapsOf(gapsMs: readonly number[]): string {
  if (gapsMs.length === 0) return '';
  const sorted = gapsMs.toSorted((a, b) => a - b);
  return `${sorted.length}: ${seconds(median(sorted))} / ${seconds(sorted.at(-1)!)} s`;
}
