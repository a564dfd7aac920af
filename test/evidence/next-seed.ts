// Decides from the recorded runs which seed a piece runs next.

/** One run of a piece, as recorded in test/evidence/recorded/PIECE.jsonl. */
export type Line = Readonly<{
  piece: string;
  /** The commit that was checked out when the run began. */
  commit: string;
  seed: number;
  units: number;
  startedAt: string;
  durationMs: number;
  ok: boolean;
  detail: string;
}>;

/** Returns the last passing run of each seed, at any commit. */
export function passedOf(lines: readonly Line[]): readonly Line[] {
  return [...new Map(lines.filter(({ ok }) => ok).map((line) => [line.seed, line])).values()];
}

/** Adds up the units of the seeds that passed, counting each seed once. */
export function unitsDone(lines: readonly Line[]): number {
  return passedOf(lines).reduce((sum, { units }) => sum + units, 0);
}

/**
 * Returns the next seed to run. Seeds that have never passed come first, unless they failed at this very commit. After
 * those comes a new seed between `first` and `last`. Returns null if none is left.
 */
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

/** 'failed' means that the run could not be completed, which says nothing about the product. */
export type Outcome = 'passed' | 'found' | 'failed';
const FAILED_MAX = 3;

/** One run may fail by chance. After several failures in a row, the next run would fail too. */
export const isHopeless = (outcomes: readonly Outcome[]): boolean =>
  outcomes.length >= FAILED_MAX && outcomes.slice(-FAILED_MAX).every((outcome) => outcome === 'failed');
