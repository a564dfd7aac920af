import type { HistogramCounts } from '../../base/histogram.ts';
import type { MetricName } from './catalogue.ts';

// This file defines the messages in which a node's processes send their metrics to the monitor.

/** One value or one histogram from a process. It is plain JSON, because it crosses processes. */
export type Sample = Readonly<{ name: MetricName; labels?: Readonly<Record<string, string>> }> &
  Readonly<{ value: number } | { histogram: HistogramCounts }>;

/** The monitor's request for samples. The supervisor passes it to each child, and passes the answers back. */
export type MeasureQuestion = Readonly<{ kind: 'measure'; round: number }>;
export type MeasureAnswer = Readonly<{ kind: 'measures'; process: string; round: number; samples: readonly Sample[] }>;

export const isMeasureQuestion = (message: unknown): message is MeasureQuestion => kindOf(message) === 'measure';
export const isMeasureAnswer = (message: unknown): message is MeasureAnswer =>
  kindOf(message) === 'measures' && Array.isArray((message as { samples?: unknown }).samples);

function kindOf(message: unknown): unknown {
  return typeof message === 'object' && message !== null ? (message as { kind?: unknown }).kind : undefined;
}

export const flag = (is: boolean): number => (is ? 1 : 0);
