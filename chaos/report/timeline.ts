import { isWrite } from '../history/effect.ts';
import type { HistoryEvent, Operation } from '../history/event.ts';

// This file computes the timeline of a chaos run: throughput, latency, masters, faults and gaps between writes.

export type FaultBand = Readonly<{ id: number; kind: string; detail: string; beginMs: number; endMs: number }>;
export type MasterSpan = Readonly<{ node: number | null; epoch: number; fromMs: number; toMs: number }>;
export type Gap = Readonly<{ fromMs: number; toMs: number }>;
export type Bucket = Readonly<{
  ok: number;
  fail: number;
  info: number;
  /** The median latency of the successful operations in milliseconds, or null if there were none. */
  p50: number | null;
  max: number | null;
}>;

/**
 * The write gaps of one kind of fault. A fault's gap is the longest time without an acknowledged write that is
 * attributed to it, or 0 if there is none.
 */
export type KindGaps = Readonly<{
  kind: string;
  times: number;
  medianMs: number;
  worstMs: number;
  /** The gap of each fault, shortest first. A median over several runs is computed from these. */
  gapsMs: readonly number[];
}>;

/** Describes a run over time. All times are in milliseconds since the run began. */
export type TimelineSummary = Readonly<{
  durationMs: number;
  bucketMs: number;
  buckets: readonly Bucket[];
  faults: readonly FaultBand[];
  masters: readonly MasterSpan[];
  /** The periods of a second or more without an acknowledged write. */
  gaps: readonly Gap[];
  gapsByKind: readonly KindGaps[];
  acknowledgedWrites: number;
  unknownWrites: number;
}>;

const BUCKETS_MAX = 600;
const GAP_MS_MIN = 1000;
/** A gap can be attributed to a fault until this long after the fault's end, or until the next fault begins. */
const AFTERWARDS_MS = 20_000;
/** A fault that begins within this time after an acknowledged write may be the cause of the gap after that write. */
const CAUSE_MS_MAX = 250;

const ms = (ns: number): number => ns / 1e6;

/** Collects the events and operations of a history, and summarises them over time. */
export class Timeline {
  readonly #operations: { at: number; outcome: Operation['outcome']; tookMs: number }[] = [];
  readonly #acks: number[] = [];
  readonly #bands = new Map<number, { id: number; kind: string; detail: string; beginMs: number; endMs: number }>();
  readonly #masters: { node: number | null; epoch: number; fromMs: number; toMs: number }[] = [];
  #unknownWrites = 0;
  /** The time at which the load ended. */
  #end = 0;
  #last = 0;

  event(event: HistoryEvent): void {
    if (!('time' in event)) return;
    this.#last = Math.max(this.#last, ms(event.time));
    if (event.type === 'end') this.#end = ms(event.time);
    if (event.type === 'fault') {
      const { id, kind, detail } = event;
      const band = this.#bands.get(id);
      if (band !== undefined) band.endMs = ms(event.time);
      else this.#bands.set(id, { id, kind, detail, beginMs: ms(event.time), endMs: Number.POSITIVE_INFINITY });
    } else if (event.type === 'master') {
      const before = this.#masters.at(-1);
      if (before !== undefined) before.toMs = ms(event.time);
      const { node, epoch } = event;
      this.#masters.push({ node, epoch, fromMs: ms(event.time), toMs: Number.POSITIVE_INFINITY });
    }
  }

  operation(operation: Operation): void {
    const { outcome, invoked, noticed } = operation;
    if (!Number.isFinite(noticed)) {
      if (isWrite(operation)) this.#unknownWrites += 1;
      return;
    }
    this.#operations.push({ at: ms(noticed), outcome, tookMs: ms(noticed - invoked) });
    if (!isWrite(operation)) return;
    if (outcome === 'ok') this.#acks.push(ms(noticed));
    if (outcome === 'info') this.#unknownWrites += 1;
  }

  summary(): TimelineSummary {
    const durationMs = Math.max(1, this.#last);
    const bucketMs = Math.max(1000, Math.ceil(durationMs / BUCKETS_MAX / 1000) * 1000);
    const acks = [...this.#acks].sort((a, b) => a - b);
    const faults = [...this.#bands.values()].map((band) => ({ ...band, endMs: Math.min(band.endMs, durationMs) }));
    const silences = acks.slice(1).map((toMs, i): Gap => ({ fromMs: acks[i] as number, toMs }));
    const lastAck = acks.at(-1) ?? 0;
    if (lastAck < this.#end) silences.push({ fromMs: lastAck, toMs: this.#end });
    return {
      durationMs,
      bucketMs,
      buckets: this.#buckets(durationMs, bucketMs),
      faults,
      masters: this.#masters.map((span) => ({ ...span, toMs: Math.min(span.toMs, durationMs) })),
      gaps: silences.filter(({ fromMs, toMs }) => toMs - fromMs >= GAP_MS_MIN),
      gapsByKind: gapsByKind(faults, silences),
      acknowledgedWrites: acks.length,
      unknownWrites: this.#unknownWrites,
    };
  }

  #buckets(durationMs: number, bucketMs: number): Bucket[] {
    const raw = Array.from({ length: Math.ceil(durationMs / bucketMs) }, () => ({
      ok: 0,
      fail: 0,
      info: 0,
      took: [] as number[],
    }));
    for (const { at, outcome, tookMs } of this.#operations) {
      const bucket = raw[Math.min(raw.length - 1, Math.floor(at / bucketMs))]!;
      bucket[outcome] += 1;
      if (outcome === 'ok') bucket.took.push(tookMs);
    }
    return raw.map(({ took, ...counts }) => {
      took.sort((a, b) => a - b);
      return { ...counts, p50: took[Math.floor(took.length / 2)] ?? null, max: took.at(-1) ?? null };
    });
  }
}

/** Returns the rounded median. For an even count, that is the mean of the two middle values. */
export function median(sorted: readonly number[]): number {
  const middle = sorted.length / 2;
  return Math.round(((sorted[Math.ceil(middle) - 1] ?? 0) + (sorted[Math.floor(middle)] ?? 0)) / 2);
}

/**
 * Attributes write gaps to faults and groups them by kind. `silences` holds the periods between consecutive
 * acknowledged writes, in order. Each period is attributed to one fault: the last one that began before it and is still
 * active or recent enough, or else the first one that begins during it. Any other fault that begins while writes are
 * already stalled is not blamed. This function is pure.
 */
export function gapsByKind(faults: readonly FaultBand[], silences: readonly Gap[]): KindGaps[] {
  const worst = new Map(faults.map((fault) => [fault, 0]));
  const coming = faults.toSorted((a, b) => a.beginMs - b.beginMs);
  let answerable: readonly FaultBand[] = [];
  for (const { fromMs, toMs } of silences) {
    const begun = coming.findIndex(({ beginMs }) => beginMs > fromMs + CAUSE_MS_MAX);
    answerable = [...answerable, ...coming.splice(0, begun < 0 ? coming.length : begun)].filter(
      ({ endMs }) => fromMs < endMs + AFTERWARDS_MS,
    );
    const fault = answerable.at(-1) ?? coming[0];
    if (fault === undefined || fault.beginMs >= toMs) continue;
    worst.set(fault, Math.max(worst.get(fault) ?? 0, toMs - Math.max(fromMs, fault.beginMs)));
  }
  const kinds = new Map<string, number[]>();
  for (const [{ kind }, gapMs] of worst) kinds.set(kind, [...(kinds.get(kind) ?? []), gapMs]);
  return [...kinds]
    .map(([kind, gaps]) => {
      const gapsMs = gaps.map(Math.round).sort((a, b) => a - b);
      return { kind, times: gaps.length, medianMs: median(gapsMs), worstMs: gapsMs.at(-1) ?? 0, gapsMs };
    })
    .sort((a, b) => b.worstMs - a.worstMs);
}
