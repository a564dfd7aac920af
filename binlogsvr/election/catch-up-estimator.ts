import type { Applying } from '../../proto/binlogsvr-types.ts';

/** Estimates are multiplied by this safety margin. */
const MARGIN = 1.25;
/** Two samples that are closer together do not show the pace. */
const APART_MS_MIN = 1_000;
/** The samples kept for one transaction. Beyond this number every second one is forgotten. */
const LOOKS_MAX = 64;

type Point = Readonly<{ gtid: string; rows: number; ms: number }>;

/**
 * Estimates how long a replica needs to catch up. With many small transactions that is its lag. A large transaction
 * shows how many rows are done, and proceeds at an even or a falling pace: without a key the applier reads the table
 * for each row event, past all the rows that it has already deleted.
 *
 * So the model is ms = c + a * rows + b * rows², fitted to three samples. With 500,000 rows on two busy appliers it was
 * never too short (test/unit/binlogsvr/election/catch-up-estimator.test.ts). The transactions that queue behind it are
 * assumed to take as long as they have waited.
 */
export class CatchUpEstimator {
  /** The samples of the current transaction, with growing row counts. */
  #looks: Point[] = [];

  /**
   * `total` is the number of rows in the current transaction, or null. `large` says that a large transaction is still
   * to come. Returns null if the time cannot be estimated yet.
   */
  look(applying: Applying | null, total: number | null, lagMs: number, large: boolean): number | null {
    if (applying === null) {
      this.#looks = [];
      return large ? null : lagMs;
    }
    if (this.#looks[0]?.gtid !== applying.gtid) this.#looks = [];
    const [first] = this.#looks;
    if (applying.rows > (this.#looks.at(-1)?.rows ?? 0)) this.#looks.push(applying);
    if (this.#looks.length > LOOKS_MAX) this.#looks = this.#looks.filter((_, i) => i % 2 === 0);
    if (total === null || first === undefined || applying.rows <= first.rows) return null;
    if (applying.ms - first.ms < APART_MS_MIN) return null;
    const left = Math.max(0, total - applying.rows);
    const { pace, slowing } = paceOf(first, this.#looks, applying);
    return (pace * left + slowing * left * left) * MARGIN + lagMs;
  }
}

/**
 * Returns the milliseconds per row now, and how much that grows with each row. An applier's share of the machine
 * varies, so it takes the slower of two estimates. One uses the time since the transaction began. The other compares
 * the pace before and after half of the rows, and so ignores the time before the first row.
 */
function paceOf(first: Point, looks: readonly Point[], now: Point): Readonly<{ pace: number; slowing: number }> {
  const whole = now.ms / now.rows;
  const sinceFirst = Math.max(0, (whole - first.ms / first.rows) / (now.rows - first.rows));
  const half = (first.rows + now.rows) / 2;
  const nearest = (a: Point, b: Point): Point => (Math.abs(b.rows - half) < Math.abs(a.rows - half) ? b : a);
  const middle = looks.filter(({ rows }) => rows > first.rows && rows < now.rows).reduce(nearest, first);
  const after = (now.ms - middle.ms) / (now.rows - middle.rows);
  const before = middle === first ? after : (middle.ms - first.ms) / (middle.rows - first.rows);
  const sinceHalf = Math.max(0, (after - before) / (now.rows - first.rows));
  return {
    pace: Math.max(whole + sinceFirst * now.rows, after + sinceHalf * (now.rows - middle.rows)),
    slowing: Math.max(sinceFirst, sinceHalf),
  };
}
