import type { Applying } from '../../proto/binlogsvr-types.ts';

/** What is extrapolated gets so much on top. */
const MARGIN = 1.25;
/** Two looks at less distance say nothing about the pace. */
const APART_MS_MIN = 1_000;
/** Looks remembered of one transaction; beyond it every second one is forgotten. */
const LOOKS_MAX = 64;

type Point = Readonly<{ gtid: string; rows: number; ms: number }>;

/**
 * How long a slave still needs, estimated. Many small transactions: as long as it has been behind. A large one shows how many of its
 * rows are done, and changes them at an even pace, or ever more slowly: where a table has no key the applier reads the table for each
 * event of rows, past all those it has deleted before. So ms = c + a * rows + b * rows², by three looks; measured with 500,000 rows on
 * two busy appliers, that was never too short (test/unit/binlogsvr/election/catch-up-estimator.test.ts). What came behind it meanwhile takes as long as
 * it has been waiting. Pure: no clock.
 */
export class CatchUpEstimator {
  /** Of the transaction that is being executed, ever more rows. */
  #looks: Point[] = [];

  /**
   * `total`: rows of the transaction that is being executed; null: not known. `large`: there is a large one among what is left. Returns
   * null where it takes as long as nobody knows yet.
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
 * Ms for each row now, and how much more for each row that comes; two guesses, of which the longer one counts, as appliers get more of
 * the machine now and less then: from the first look on, and by how it went before and after half of the rows (between two looks the
 * pace is a + b * the rows of both), to which what came before the first row does not matter.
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
