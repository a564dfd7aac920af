// Turns the samples into one Markdown table, with the row first that is furthest above its limit.

import { describeMachine } from '../machine.ts';
import { table, times, whole } from '../markdown.ts';
import { median } from '../matrix.ts';
import { type Outcome, type Results, rowOf, type Sample } from './results.ts';

const HEADING = ['job', 'way', 'size', 'ours', 'peer', "peer's", 'ratio', 'limit'];
const GROWTH_HEADING = ['ratio at a tenth', 'growth', 'added MiB'];

/** The rounds of a row at one size. Its figures are NaN if a round has failed. */
type Summary = Readonly<{ ours: number; peer: number; ratio: number; addedMib: (kind: string) => number }>;
type Line = Readonly<{ cells: readonly string[]; overLimit: number }>;

const valueIn = (outcome: Outcome): number => ('error' in outcome ? Number.NaN : outcome.value);
const addedIn = (outcome: Outcome): Readonly<Record<string, number>> => ('error' in outcome ? {} : outcome.addedMib);
const middle = (values: readonly number[]): number => (values.some(Number.isNaN) ? Number.NaN : median(values));

const summaryOf = (rounds: readonly Sample[]): Summary => ({
  ours: middle(rounds.map(({ ours }) => valueIn(ours))),
  peer: middle(rounds.map(({ peer }) => valueIn(peer))),
  ratio: middle(rounds.map(({ ours, peer }) => valueIn(ours) / valueIn(peer))),
  addedMib: (kind) => median(rounds.map(({ ours }) => addedIn(ours)[kind] ?? 0)),
});

const shown = (value: number, text: (value: number) => string): string =>
  Number.isNaN(value) ? 'failed' : text(value);
const digits = (value: number): string => value.toFixed(value < 10 ? 2 : 1);

/** A row shows its largest size, and compares that with a tenth of it. */
function lineOf(samples: readonly Sample[]): Line {
  const size = Math.max(...samples.map((sample) => sample.size));
  const rounds = samples.filter((sample) => sample.size === size);
  const smaller = samples.filter((sample) => sample.size === Math.ceil(size / 10) && sample.size !== size);
  const { job, way, peerName, units, limit } = rounds[0]!;
  const large = summaryOf(rounds);
  const hasFailed = samples.some(({ ours, peer }) => 'error' in ours || 'error' in peer);
  const withUnit = (value: number): string => `${digits(value)} ${units.value}`;
  const cells = [
    ...[job, way, `${whole(size)} ${units.size}`, shown(large.ours, withUnit), peerName, shown(large.peer, withUnit)],
    shown(large.ratio, (ratio) => (ratio > limit ? `**${digits(ratio)}**` : digits(ratio))),
    String(Number(limit.toFixed(2))),
    ...(smaller.length === 0 ? GROWTH_HEADING.map(() => '') : growthCells(summaryOf(smaller), large, rounds)),
  ];
  return { cells, overLimit: hasFailed ? Number.MAX_VALUE : large.ratio / limit };
}

/** The memory is that of the kind of process which added the most at the large size. */
function growthCells(small: Summary, large: Summary, rounds: readonly Sample[]): readonly string[] {
  const kinds = rounds.flatMap(({ ours }) => Object.keys(addedIn(ours)));
  const [kind] = kinds.toSorted((a, b) => large.addedMib(b) - large.addedMib(a));
  return [
    shown(small.ratio, digits),
    Number.isNaN(small.ours + large.ours) ? '' : times(large.ours, small.ours),
    kind === undefined ? '' : `${kind} ${whole(small.addedMib(kind))} → ${whole(large.addedMib(kind))}`,
  ];
}

const linesOf = (samples: readonly Sample[]): readonly Line[] =>
  [...Map.groupBy(samples, rowOf).values()].map(lineOf).sort((a, b) => b.overLimit - a.overLimit);

/** Counts the rows that have failed or are above their limit. */
export const missesIn = (samples: readonly Sample[]): number =>
  linesOf(samples).filter(({ overLimit }) => overLimit > 1).length;

export function jobsReport({ machine, samples }: Results): string {
  const rounds = [...Map.groupBy(samples, (sample) => `${rowOf(sample)} ${sample.size}`).values()].map(
    ({ length }) => length,
  );
  const [fewest, most] = [Math.min(...rounds), Math.max(...rounds)];
  const commits = [...new Set(samples.map(({ commit }) => commit))].join(', ');
  const lines = linesOf(samples).map(({ cells }) => cells);
  return [
    describeMachine(machine),
    `Commit: ${commits}. Rounds: ${fewest === most ? most : `${fewest} to ${most}`}.`,
    '',
    table([...HEADING, ...GROWTH_HEADING], lines),
  ].join('\n');
}
