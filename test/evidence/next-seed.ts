/** One run of a piece, as test/evidence/recorded/PIECE.jsonl has it. */
export type Line = Readonly<{
  piece: string;
  /** What was checked out when the run began. */
  commit: string;
  seed: number;
  units: number;
  startedAt: string;
  durationMs: number;
  ok: boolean;
  detail: string;
}>;

/** The last that passed of each seed, at whatever commit. */
export function passedOf(lines: readonly Line[]): readonly Line[] {
  return [...new Map(lines.filter(({ ok }) => ok).map((line) => [line.seed, line])).values()];
}

/** Units of the seeds that passed, each counted once. */
export function unitsDone(lines: readonly Line[]): number {
  return passedOf(lines).reduce((sum, { units }) => sum + units, 0);
}

/** First those that have only ever failed, unless that was at this very commit; then one that is new, of `first` to `last`; null: none is left. */
export function nextSeed(
  lines: readonly Line[],
  commit: string,
  { first = 1, last = Number.POSITIVE_INFINITY }: Readonly<{ first?: number; last?: number | undefined }> = {},
): number | null {
  const settled = new Set(lines.filter((line) => line.ok || line.commit === commit).map(({ seed }) => seed));
  const seeds = lines.map(({ seed }) => seed);
  const again = seeds.filter((seed) => !settled.has(seed));
  if (again.length > 0) return Math.min(...again);
  const next = Math.max(first - 1, ...seeds) + 1;
  return next <= last ? next : null;
}

/** failed: it could not be run, which says nothing of what it tests. */
export type Outcome = 'passed' | 'found' | 'failed';
const FAILED_MAX = 3;

/** A run may fail by chance; when several in a row do, the next one would as well. */
export const isHopeless = (outcomes: readonly Outcome[]): boolean =>
  outcomes.length >= FAILED_MAX && outcomes.slice(-FAILED_MAX).every((outcome) => outcome === 'failed');
