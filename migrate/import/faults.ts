/** Collects all that would stop an import or change the dump's meaning, so that it can be reported at once. */
import { PhxError } from '../../base/errors.ts';

/** A list names this many faults for each remedy, and counts the others. */
const NAMED_MAX = 20;

export class Faults {
  readonly #byRemedy = new Map<string, Set<string>>();
  #first: PhxError | null = null;

  add(error: PhxError): void {
    const remedy = error.hint ?? '';
    this.#first ??= error;
    this.#byRemedy.set(remedy, (this.#byRemedy.get(remedy) ?? new Set<string>()).add(error.message));
  }

  /** Records a PhxError, and throws any other error again. */
  readonly caught = (error: unknown): null => {
    if (!(error instanceof PhxError) || error.code === 'UNAVAILABLE') throw error;
    this.add(error);
    return null;
  };

  /** @throws PhxError with every fault and its remedy */
  requireNone(): void {
    const first = this.#first;
    if (first === null) return;
    const count = [...this.#byRemedy.values()].reduce((sum, { size }) => sum + size, 0);
    if (count === 1) throw first;
    const lines = [...this.#byRemedy].flatMap(([remedy, faults]) => [
      ...[...faults].slice(0, NAMED_MAX).map((fault) => `  - ${fault}`),
      ...(faults.size > NAMED_MAX ? [`  - There are ${faults.size - NAMED_MAX} more of this kind.`] : []),
      ...(remedy === '' ? [] : [`    Fix: ${remedy}`]),
    ]);
    throw new PhxError(first.code, [`The dump has ${count} faults:`, ...lines].join('\n'));
  }
}
