import { type RecoveryTerms, recoveryMsMax } from '../../../base/recovery-time.ts';
import type { Harm, HistoryEvent, NodeFacts } from '../../history/event.ts';
import { addedRoundTripMs, talkingVoters } from './majority.ts';

// This file checks that writes resume within the recovery time. Its times are milliseconds since the run began.

/** These are the only reasons for which time without writes is not judged. */
export type Exception =
  | 'no majority could talk'
  | 'no node of the majority had usable data'
  | 'a link was flapping'
  | 'automatic failover was paused';

/** A time without writes in which no exception applied, and no fault began or ended. */
export type JudgedPause = Readonly<{
  fromMs: number;
  toMs: number;
  limitMs: number;
  terms: RecoveryTerms;
  /** The kinds of the faults that were active, or else the kind of the latest one. */
  faults: readonly string[];
}>;

export type RecoveryVerdict = Readonly<{
  /** It is null if no pause of a second or more was judged. */
  longest: JudgedPause | null;
  violations: readonly JudgedPause[];
  exceptedMs: Readonly<Partial<Record<Exception, number>>>;
}>;

type Fault = { kind: string; harm: Harm; beginMs: number; madeMs: number; endMs: number };
type Sample = Readonly<{ atMs: number; paused: boolean; voters: readonly NodeFacts[] }>;
type Span = Readonly<{ fromMs: number; toMs: number }>;
type Excepted = Span & Readonly<{ exception: Exception }>;

const PAUSE_MS_MIN = 1_000;
/** A fault is kept this long beyond the limit, so that a violation is not a matter of milliseconds. */
const BEYOND_LIMIT_MS = 5_000;

const ms = (ns: number): number => Math.round(ns / 1e6);
const lengthOf = ({ fromMs, toMs }: Span): number => toMs - fromMs;

/**
 * A pause is the time between two heartbeat writes. The recovery time starts again whenever a fault begins or ends,
 * because a new fault may strike the node that was about to take over, and healing a link may break its connections.
 */
export class RecoveryChecker {
  /** A history without a lease has no heartbeats either. */
  #leaseMs = 0;
  readonly #faults = new Map<number, Fault>();
  readonly #samples: Sample[] = [];
  readonly #pauses: Span[] = [];
  /** The times that the heartbeats took at each port before the first fault. */
  readonly #quietMs = new Map<string, number[]>();
  #lastWriteMs = 0;
  #lastEventMs = 0;
  #hasEnded = false;

  event(event: HistoryEvent): void {
    if (event.type === 'history') this.#leaseMs = event.leaseMs ?? 0;
    if (event.type === 'history' || this.#hasEnded) return;
    const atMs = ms(event.time);
    this.#lastEventMs = Math.max(this.#lastEventMs, atMs);
    if (event.type === 'end') this.#hasEnded = true;
    if (event.type === 'voters') this.#samples.push({ atMs, paused: event.paused, voters: event.voters });
    if (event.type === 'heartbeat') this.#heartbeat(atMs, event.port, ms(event.took));
    if (event.type === 'fault') {
      const { id, kind, harm = {}, made = event.time } = event;
      const known = this.#faults.get(id);
      if (known !== undefined) known.endMs = atMs;
      else this.#faults.set(id, { kind, harm, beginMs: atMs, madeMs: ms(made), endMs: Number.POSITIVE_INFINITY });
    }
  }

  /** Tells whether writes have stopped at this time of the history, and waiting will show if they resume in time. */
  isUndecided(time: number): boolean {
    const pause = { fromMs: this.#lastWriteMs, toMs: ms(time) };
    const last = lengthOf(pause) < PAUSE_MS_MIN ? undefined : this.#judge(pause).at(-1);
    return last !== undefined && 'limitMs' in last && lengthOf(last) < last.limitMs + BEYOND_LIMIT_MS;
  }

  /** Returns null for a history that does not record what this check needs. */
  finish(): RecoveryVerdict | null {
    if (this.#leaseMs === 0) return null;
    const pauses = [...this.#pauses, { fromMs: this.#lastWriteMs, toMs: this.#lastEventMs }];
    const parts = pauses.filter((pause) => lengthOf(pause) >= PAUSE_MS_MIN).flatMap((pause) => this.#judge(pause));
    const judged = parts.filter((part) => 'limitMs' in part);
    const exceptedMs: Partial<Record<Exception, number>> = {};
    for (const part of parts) {
      if ('exception' in part) exceptedMs[part.exception] = (exceptedMs[part.exception] ?? 0) + lengthOf(part);
    }
    return {
      longest: judged.toSorted((a, b) => lengthOf(b) - lengthOf(a))[0] ?? null,
      violations: judged.filter((pause) => lengthOf(pause) > pause.limitMs),
      exceptedMs,
    };
  }

  #heartbeat(atMs: number, port: string, tookMs: number): void {
    if (atMs - this.#lastWriteMs >= PAUSE_MS_MIN) this.#pauses.push({ fromMs: this.#lastWriteMs, toMs: atMs });
    this.#lastWriteMs = atMs;
    if (this.#faults.size > 0) return;
    if (!this.#quietMs.has(port)) this.#quietMs.set(port, []);
    this.#quietMs.get(port)!.push(tookMs);
  }

  /** A commit through the most distant node includes the network's own round trip and a synced write. */
  get #quietRoundTripMs(): number {
    const medians = [...this.#quietMs.values()].map((times) => times.toSorted((a, b) => a - b)[times.length >> 1]!);
    return Math.max(0, ...medians);
  }

  #judge(pause: Span): readonly (JudgedPause | Excepted)[] {
    const changes = [...this.#faults.values()].flatMap(({ beginMs, madeMs, endMs }) => [beginMs, madeMs, endMs]);
    return splitAt(pause, changes).flatMap((span) => this.#judgeUnderSameFaults(span));
  }

  #judgeUnderSameFaults(span: Span): readonly (JudgedPause | Excepted)[] {
    const begun = [...this.#faults.values()].filter(({ beginMs }) => beginMs <= span.fromMs);
    const active = begun.filter(({ endMs }) => endMs > span.fromMs);
    const harms = active.map(({ harm }) => harm);
    if (harms.some(({ flaps }) => flaps)) return [{ ...span, exception: 'a link was flapping' }];
    const faults = (active.length > 0 ? active : begun.slice(-1)).map(({ kind }) => kind);
    const parts: (JudgedPause | Excepted)[] = [];
    // A node keeps its data until a fault strikes it. If the cluster discards the data itself, that is no excuse.
    const usable = new Set<number>();
    for (const step of splitAt(
      span,
      this.#samples.map(({ atMs }) => atMs),
    )) {
      const index = this.#samples.findLastIndex(({ atMs }) => atMs <= step.fromMs);
      const sample = this.#samples[index];
      if (sample === undefined) continue;
      const talking = talkingVoters(sample.voters, harms);
      for (const { id, serves } of talking) if (serves && !this.#isStruck(id, sample, begun)) usable.add(id);
      const candidates = talking.filter(({ id }) => usable.has(id));
      const exception = exceptionFor(sample, talking, candidates);
      if (exception !== null) {
        parts.push({ ...step, exception });
        continue;
      }
      const last = parts.at(-1);
      const soFar = last !== undefined && 'terms' in last ? last : undefined;
      const appliedMs = appliesBacklog(candidates, this.#samples[index + 1]) ? lengthOf(step) : 0;
      const terms = {
        leaseMs: this.#leaseMs,
        roundTripMs: this.#quietRoundTripMs + addedRoundTripMs(talking, harms),
        backlogMs: (soFar?.terms.backlogMs ?? 0) + appliedMs,
      };
      if (soFar !== undefined) parts.pop();
      parts.push({ fromMs: (soFar ?? step).fromMs, toMs: step.toMs, limitMs: recoveryMsMax(terms), terms, faults });
    }
    return parts;
  }

  /** After a fault, the status may still show the node's earlier state for about a lease. */
  #isStruck(id: number, { atMs }: Sample, faults: readonly Fault[]): boolean {
    return faults.some(
      ({ harm: { down = [], unusable = [] }, endMs }) =>
        [...down, ...unusable].includes(id) && atMs < endMs + this.#leaseMs,
    );
  }
}

function exceptionFor(
  { paused }: Sample,
  talking: readonly NodeFacts[],
  candidates: readonly NodeFacts[],
): Exception | null {
  if (paused) return 'automatic failover was paused';
  if (talking.length === 0) return 'no majority could talk';
  return candidates.length === 0 ? 'no node of the majority had usable data' : null;
}

/** Time counts as backlog while the best replica is behind and advances. Appliers that stand still earn no time. */
function appliesBacklog(candidates: readonly NodeFacts[], next: Sample | undefined): boolean {
  const [best] = candidates.filter(({ elected }) => !elected).sort((a, b) => b.executedIndex - a.executedIndex);
  if (best === undefined || best.lagMs === 0 || next === undefined) return false;
  return next.voters.some(({ id, executedIndex }) => id === best.id && executedIndex > best.executedIndex);
}

function splitAt({ fromMs, toMs }: Span, times: readonly number[]): readonly Span[] {
  const within = [...new Set(times.filter((atMs) => atMs > fromMs && atMs < toMs))].sort((a, b) => a - b);
  return [fromMs, ...within].map((atMs, i) => ({ fromMs: atMs, toMs: within[i] ?? toMs }));
}
