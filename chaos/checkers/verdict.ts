/** An anomaly that a history shows. */
export type Anomaly = Readonly<{
  /** Its name in the literature if it has one, such as `G0` or `lost-update`. */
  kind: string;
  /** False if the isolation level allows it. It is then reported but does not fail the run. */
  violation: boolean;
  /** A description with the evidence. */
  message: string;
}>;

/** A checker's result. `valid` is null if something was not checked, which does not count as a pass. */
export type Verdict = Readonly<{
  workload: string;
  /** The promise that was checked. */
  checks: string;
  valid: boolean | null;
  /** What could not be checked. */
  unchecked: readonly string[];
  operations: Readonly<{ ok: number; fail: number; info: number }>;
  /** The number of anomalies of each kind. `anomalies` keeps only the first few. */
  counts: Readonly<Record<string, number>>;
  anomalies: readonly Anomaly[];
  /** Statistics, such as the number of keys, edges or states. */
  notes: Readonly<Record<string, number>>;
}>;

const KEPT_PER_KIND = 5;

/** Collects a checker's findings. It counts all of them and keeps a few of each kind. */
export class Findings {
  readonly #counts = new Map<string, number>();
  readonly #kept: Anomaly[] = [];
  #violations = 0;

  add(kind: string, message: () => string, violation = true): void {
    const count = (this.#counts.get(kind) ?? 0) + 1;
    this.#counts.set(kind, count);
    if (violation) this.#violations += 1;
    if (count <= KEPT_PER_KIND) this.#kept.push({ kind, violation, message: message() });
  }

  get violations(): number {
    return this.#violations;
  }

  verdict(
    of: Pick<Verdict, 'workload' | 'checks' | 'operations'> & Partial<Pick<Verdict, 'notes'>>,
    unchecked: readonly string[] = [],
  ): Verdict {
    return {
      workload: of.workload,
      checks: of.checks,
      operations: of.operations,
      valid: this.#violations > 0 ? false : unchecked.length > 0 ? null : true,
      unchecked,
      counts: Object.fromEntries(this.#counts),
      anomalies: this.#kept,
      notes: of.notes ?? {},
    };
  }
}
